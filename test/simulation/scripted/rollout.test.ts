/** Which members a rollout moves, and in which order, after each request and failure. */
import { describe, expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';

const members = ['c1/n1', 'c1/n2', 'c1/n3'];

describe('a cluster', () => {
  test('a rollout stops no node before its approval is in the audit log, and stops the leader last', async () => {
    const fleet = await openFleet({ approval: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    await expect(fleet.request(run, 'complete')).rejects.toThrow('must be soaking');
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.request(run, 'approve');
    await fleet.pass(2 * minuteMs);
    expect(fleet.steps).toEqual([]);
    fleet.control.storeDownUntilMs = 0;
    await fleet.after('c1/n1 stop');
    await expect(fleet.request(run, 'skip', { member: 'n1' })).rejects.toThrow('in progress');
    await expect(fleet.request(run, 'skip', { member: 'n9' })).rejects.toThrow('declared');
    await fleet.waits(run, 'finalize');
    expect([fleet.did('stop'), fleet.did('finalize')]).toEqual([members, []]);
    await fleet.request(run, 'complete');
    expect(await fleet.ends(run)).toBe('finalized');
    const move = 'begin stop-member cutover';
    expect(fleet.audited(run)).toBe(
      `start approve ${move} ${move} transfer-leadership ${move} complete end`,
    );
    expect(fleet.notified.at(-1)).toBe(`${run} ended`);
  });

  test('a rollout passes a pause and a throttle on to the member in progress', async () => {
    const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n2 stop');
    await fleet.request(run, 'pause');
    await fleet.request(run, 'throttle', { bytesPerSecond: 5_000 });
    await fleet.pass(5 * minuteMs);
    expect(fleet.status('replica/c1/n1')).toMatchObject({ paused: false, bytesPerSecond: null });
    expect(fleet.status('replica/c1/n2')).toMatchObject({ paused: true, bytesPerSecond: 5_000 });
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2']);
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.status('replica/c1/n3')).toMatchObject({ bytesPerSecond: 5_000 });
  });

  test.each([
    ['hold', []],
    ['rollback-replica', ['c1/n2']],
  ] as const)(
    'after a failed probe, onFailure %s rolls back %j, and a resume finishes the rollout',
    async (onFailure, back) => {
      const fleet = await openFleet({
        shape: 'binary',
        finalize: 'per-cluster',
        onFailure,
        undoFailedStart: false,
      });
      fleet.break('probe c1/n2');
      const run = fleet.rollOut('cluster');
      await fleet.until(() => fleet.did('rollback-stop').length + fleet.notified.length > 0);
      fleet.repair();
      await fleet.pass(5 * minuteMs);
      expect(await fleet.waits(run, 'stopped')).toContain('n2');
      expect([fleet.did('stop'), fleet.did('probe-back')]).toEqual([['c1/n1', 'c1/n2'], back]);
      await fleet.request(run, 'resume');
      expect(await fleet.ends(run)).toBe('finalized');
      expect(fleet.did('finalize').toSorted()).toEqual(members);
    },
  );

  test('after a failed probe, onFailure rollback-cluster rolls back the failed member first, and then the others', async () => {
    const fleet = await openFleet({ shape: 'binary', onFailure: 'rollback-cluster' });
    fleet.break('probe c1/n2');
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n2 rollback-stop');
    fleet.repair();
    expect(await fleet.ends(run)).toBe('rolled-back');
    expect(fleet.did('probe-back')).toEqual(['c1/n2', 'c1/n1']);
    expect(fleet.control.notifications.at(-1)?.text).toMatch(/has ended: rolled-back \(.*n2/);
  });

  test('a rollout waits for a member that another migration owns, until that member is skipped', async () => {
    const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    const run = fleet.rollOut('cluster');
    await fleet.pass(10_000);
    expect(fleet.status(run)?.waiting?.reason).toContain('migration of-n1 owns n1');
    await fleet.request(run, 'skip', { member: 'n1' });
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('finalize').toSorted()).toEqual(['c1/n2', 'c1/n3']);
  });

  test('a blocked rollout is not skipped while one of its machines has its migration open [ROLL-7]', async () => {
    const fleet = await openFleet({ shape: 'binary', skipBlockedAfterSeconds: 60 });
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 probe');
    for (const id of fleet.server.runningIds()) fleet.server.terminate(id);
    fleet.control.auditLog.clear();
    fleet.break('agent m3');
    fleet.rollOut('cluster');
    await fleet.pass(10 * minuteMs);
    expect(fleet.status(run)).toMatchObject({ outcome: null });
  });

  test('a restarted rollout stops waiting for an unreachable machine once its member is given up', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'soak');
    fleet.server.terminate(run);
    fleet.break('agent m2');
    Object.assign(fleet.node('c1/n2'), { downUntilMs: Infinity, listedAs: 'n4' });
    await fleet.waits(fleet.rollOut('cluster'), 'host-unreachable');
    await fleet.request(run, 'skip', { member: 'n2', departed: true });
    await fleet.pass(5 * minuteMs);
    const stages = ['soaking', 'skipped', 'soaking'].map((stage) => ({ stage }));
    expect(fleet.status(run)).toMatchObject({ members: stages, waiting: { kind: 'finalize' } });
  });

  test('a rollout waits for a member that is down even after it is skipped, and then migrates only the others [AVAIL-2]', async () => {
    const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
    fleet.node('c1/n2').downUntilMs = Infinity;
    const run = fleet.rollOut('cluster');
    expect(await fleet.waits(run, 'health')).toContain('n2');
    const roles = ['follower', 'unreachable', 'leader'].map((role) => ({ standing: { role } }));
    expect(fleet.status(run)).toMatchObject({ members: roles });
    await fleet.request(run, 'skip', { member: 'n2' });
    await fleet.pass(2 * minuteMs);
    fleet.node('c1/n2').downUntilMs = 0;
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n3']);
  });

  test('if the leader does not step down, the rollout leaves it running and waits for a resume', async () => {
    const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
    fleet.group('c1').futileStepDowns = 2;
    const run = fleet.rollOut('cluster');
    expect(await fleet.waits(run, 'failed')).toContain('n3');
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2']);
    fleet.group('c1').unansweredStepDowns = 0;
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a rollout whose leader does not step down still waits for a resume in the next window [AVAIL-7]', async () => {
    const windows = [
      { from: '00:00', to: '00:05' },
      { from: '00:10', to: '23:00' },
    ];
    const fleet = await openFleet({ finalize: 'per-cluster', atWindowEnd: 'detach', windows });
    const group = fleet.group('c1');
    group.futileStepDowns = 2;
    const run = fleet.rollOut('cluster');
    await fleet.until(() => fleet.server.runOf('replica/c1/n1') !== undefined);
    while (group.leader?.member !== 'n1') group.elect();
    const reason = await fleet.waits(run, 'failed');
    expect(reason).toContain('n1 has stepped down twice');
    expect(await fleet.ends('replica/c1/n1')).toBe('rolled-back');
    await fleet.pass(15 * minuteMs);
    expect(fleet.status(run)?.waiting).toMatchObject({ kind: 'failed', reason });
    expect(fleet.did('stop')).toEqual([]);
    expect(fleet.notified).toEqual(['cluster/c1 failed']);
    group.unansweredStepDowns = 0;
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a rollout retries a failed leadership transfer, even if stopLeader would let it stop the leader', async () => {
    const fleet = await openFleet({ shape: 'binary', stopLeader: true });
    fleet.group('c1').refusesTransfers = true;
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n2 probe');
    await fleet.pass(minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2']);
    expect(fleet.status(run)?.waiting?.remedy).toContain('the transfer is retried');
    fleet.group('c1').refusesTransfers = false;
    await fleet.after('c1/n3 stop');
  });

  test('a rollout finalizes no member while one member fails its probe [CUT-19]', async () => {
    const fleet = await openFleet({ finalize: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'soak');
    fleet.break('probe c1/n3');
    await fleet.pass(10 * minuteMs);
    expect(fleet.status(run)?.waiting?.reason).toContain('n3');
    expect(fleet.did('finalize')).toEqual([]);
    fleet.repair();
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a rollout with an unhealthy member is finalized only if an operator allows unhealthy-node', async () => {
    const fleet = await openFleet();
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    fleet.break('probe c1/n3');
    await fleet.request(run, 'complete');
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('finalize')).toEqual([]);
    await fleet.request(run, 'allow', { allow: ['unhealthy-node'] });
    await fleet.request(run, 'complete');
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a rollout shows and notifies of one member’s pause, and resuming the rollout does not lift it', async () => {
    const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    await fleet.request('replica/c1/n1', 'pause');
    await fleet.pass(6 * minuteMs);
    expect([fleet.listed(run), fleet.notified]).toEqual(['waiting-paused', [`${run} waiting`]]);
    await fleet.request(run, 'resume');
    await fleet.pass(minuteMs);
    expect(fleet.listed(run)).toBe('waiting-paused');
    await fleet.request('replica/c1/n1', 'resume');
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.listed(run)).toBe('ended');
  });

  test('a rollout detects a reverted machine, even if the member’s workflow was terminated [CUT-20]', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    await fleet.during(fleet.agents.revert(fleet.node('c1/n1')));
    fleet.server.terminate('replica/c1/n1');
    await fleet.pass(10 * minuteMs);
    expect(fleet.status('replica/c1/n1')?.waiting).toMatchObject({ code: 'record.reverted' });
    expect(fleet.did('stop')).toEqual(members);
  });

  test('an operator can give up a server that was rebuilt during the soak, and the rollout finalizes only the others', async () => {
    const fleet = await openFleet({ shape: 'binary', replica: {} });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'soak');
    await fleet.during(fleet.agents.rebuild(fleet.node('c1/n2'), true));
    await fleet.pass(10 * minuteMs);
    expect(fleet.control.notifications.at(-1)?.text).toContain('--departed');
    await fleet.request(run, 'skip', { member: 'n2', departed: true });
    await fleet.waits(run, 'finalize');
    const skip = { kind: 'skipped', subject: 'replica/c1/n2', by: 'operator' };
    expect(fleet.status(run)?.accounts?.[0]?.decided).toMatchObject([skip]);
    await fleet.request(run, 'complete');
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('finalize').toSorted()).toEqual(['c1/n1', 'c1/n3']);
  });

  test('a rollout stops no node before its maintenance window opens', async () => {
    const fleet = await openFleet({ shape: 'binary', windows: [{ from: '01:00', to: '02:00' }] });
    await fleet.waits(fleet.rollOut('cluster'), 'window');
    await fleet.after('c1/n1 stop');
    expect(Math.floor(fleet.world.elapsedMs / minuteMs)).toBe(60);
  });

  test.each(['cluster/c1', 'replica/c1/n2'])(
    'a rollout stops no member twice after %s was terminated',
    async (lost) => {
      const fleet = await openFleet({ shape: 'binary', finalize: 'per-cluster' });
      const run = fleet.rollOut('cluster');
      await fleet.after('c1/n2 stop');
      fleet.server.terminate(lost);
      if (lost === run) fleet.rollOut('cluster');
      expect(await fleet.ends(run)).toBe('finalized');
      expect(fleet.did('stop')).toEqual(members);
    },
  );

  test('after a rollout is abandoned, its member in progress continues alone, and no other member begins', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    await fleet.request(run, 'abandon');
    expect(await fleet.ends(run)).toBe('abandoned');
    await fleet.waits('replica/c1/n1', 'finalize');
    expect(fleet.status('replica/c1/n1')).toMatchObject({ coordinator: null });
    expect(fleet.did('stop')).toEqual(['c1/n1']);
  });

  test('skip --departed is refused until the member has left the Raft configuration', async () => {
    const fleet = await openFleet({ shape: 'binary', replica: {} });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    const giveUp = () => fleet.request(run, 'skip', { member: 'n2', departed: true });
    await expect(giveUp()).rejects.toThrow('must have left the Raft configuration');
    fleet.break('agent m2');
    Object.assign(fleet.node('c1/n2'), { downUntilMs: Infinity, listedAs: null });
    await fleet.until(() =>
      fleet.control.notifications.some(({ text }) => text.includes('--departed')),
    );
    await giveUp();
    await fleet.request(run, 'complete');
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('finalize').toSorted()).toEqual(['c1/n1', 'c1/n3']);
    expect(await fleet.ends('replica/c1/n2')).toBe('abandoned');
  });
});
