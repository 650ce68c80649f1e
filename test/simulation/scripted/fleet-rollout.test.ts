/** Which clusters a fleet's rollout moves, and when, after each request and failure. */
import { describe, expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';

const members = ['c1/n1', 'c1/n2', 'c1/n3'];

describe('a fleet', () => {
  const waves = [{ clusters: 1 }, { clusters: '100%' }];
  const two = { clusters: 2, shape: 'binary', waves } as const;

  test('a fleet waits for the approval of its second wave, even if all its workflows continue as new', async () => {
    const fleet = await openFleet({ ...two, approval: 'per-wave' });
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n2 stop');
    await expect(fleet.request(run, 'complete')).rejects.toThrow('must be soaking');
    await expect(fleet.request(run, 'approve')).rejects.toThrow('must be waiting');
    for (const id of fleet.server.runningIds()) fleet.server.suggestContinueAsNew(id);
    await fleet.waits(run, 'wave-approval');
    expect(fleet.did('stop')).toEqual(members);
    await fleet.until(() => fleet.listed(run) === 'waiting-wave-approval');
    await fleet.request(run, 'approve');
    await fleet.after('c2/n1 stop');
    expect(fleet.status(run)?.stage).toBe('running');
    await fleet.waits(run, 'finalize');
    expect(fleet.status(run)?.stage).toBe('finalizing');
    await fleet.request(run, 'complete');
    expect(await fleet.ends(run)).toBe('finalized');
    expect(fleet.did('finalize')).toHaveLength(6);
    expect(fleet.audited(run)).toMatch(/^start .*approve .*complete .*end$/);
    expect(fleet.notified.filter((line) => line.endsWith('ended'))).toEqual([`${run} ended`]);
  });

  test('an emergency stop works while the store is down, and a fleet’s rollback waits until the stop is lifted', async () => {
    const fleet = await openFleet(two);
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n2 stop');
    await expect(fleet.request(run, 'skip', { cluster: 'c1' })).rejects.toThrow('in progress');
    fleet.control.storeDownUntilMs = fleet.world.nowMs + 3 * minuteMs;
    await fleet.request(run, 'stop');
    await fleet.pass(5 * minuteMs);
    await fleet.request(run, 'rollback');
    await fleet.pass(minuteMs);
    await expect(fleet.request(run, 'rollback')).rejects.toThrow('must not be rolling back');
    expect(fleet.did('rollback-stop')).toEqual([]);
    await fleet.lift(run);
    expect(await fleet.ends(run)).toBe('rolled-back');
    expect(fleet.did('stop')).toEqual(['c1/n1', 'c1/n2']);
    expect(fleet.did('probe-back')).toEqual(['c1/n2', 'c1/n1']);
  });

  test('a fleet begins no further cluster once its failure budget is spent, and a resume retries the failed cluster', async () => {
    const fleet = await openFleet({ ...two, finalize: 'per-cluster' });
    fleet.break('replace c1/n1');
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'budget');
    await expect(fleet.request(run, 'approve')).rejects.toThrow('policy must require approval');
    await expect(fleet.request(run, 'skip', { cluster: 'c9' })).rejects.toThrow('part of');
    await fleet.request(run, 'skip', { cluster: 'c2' });
    await fleet.request(run, 'throttle', { bytesPerSecond: 5_000 });
    fleet.repair();
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('stop')).toEqual(['c1/n1', ...members]);
    expect(fleet.status('replica/c1/n3')).toMatchObject({ bytesPerSecond: 5_000 });
    expect([...fleet.control.results.values()].map(({ outcome }) => outcome).toSorted()).toEqual([
      'finalized',
      'skipped',
    ]);
  });

  test('a fleet skips a cluster that stays blocked, notifies of the skip, and migrates the next cluster [ROLL-7]', async () => {
    const fleet = await openFleet({ ...two, finalize: 'per-wave', skipBlockedAfterSeconds: 60 });
    fleet.break('agent m1');
    expect(await fleet.ends(fleet.rollOut('fleet'))).toBe('partly');
    expect(fleet.did('stop')).toEqual(['c2/n1', 'c2/n2', 'c2/n3']);
    expect(fleet.control.notifications.map(({ text }) => text)).toContainEqual(
      expect.stringMatching(/^c1 was skipped/),
    );
  });

  test('a fleet waits for a cluster that has another rollout, and does not pass its pause on to that rollout', async () => {
    const fleet = await openFleet({ shape: 'binary', approval: 'per-cluster' });
    const input = { ...fleet.rollouts[0], rolloutId: 'other' };
    const args = [{ rollout: { kind: 'given', input }, coordinator: null }];
    void fleet.server.start({ type: 'migrateCluster', workflowId: 'cluster/c1', args });
    const run = fleet.rollOut('fleet');
    await fleet.pass(minuteMs);
    const reason = 'c1 is moved by another rollout, started alone';
    expect(fleet.status(run)).toMatchObject({ clusters: [{ reason }] });
    await fleet.request(run, 'pause');
    await fleet.pass(minuteMs);
    expect(fleet.status('cluster/c1')).toMatchObject({ paused: false });
    await fleet.request('cluster/c1', 'abandon');
    await fleet.request(run, 'resume');
    await fleet.until(() => fleet.server.memoOf('cluster/c1')?.['rolloutId'] === 'r1');
  });

  test('a two-stage fleet rollout migrates every member’s storage before it upgrades any program', async () => {
    const fleet = await openFleet({ shape: 'staged', finalize: 'per-cluster' });
    expect(await fleet.ends(fleet.rollOut('fleet'))).toBe('finalized');
    const changes = fleet.steps.join().match(/swap|replace/g);
    expect(changes?.join(' ')).toBe('swap swap swap replace replace replace');
  });

  test('a fleet waits for its window before it begins, but no longer shows that wait once every cluster soaks', async () => {
    const windows = [{ from: '00:05', to: '00:08' }];
    const fleet = await openFleet({ shape: 'binary', soakSeconds: 3600, windows });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'window');
    await fleet.pass(15 * minuteMs);
    expect([fleet.did('probe'), fleet.status(run)?.waiting?.kind]).toEqual([members, 'soak']);
  });

  test('a fleet that is terminated and started again takes over its running cluster, and can pause and resume it', async () => {
    const fleet = await openFleet({ shape: 'binary', approval: 'per-cluster' });
    const run = fleet.rollOut('fleet');
    await fleet.waits('cluster/c1', 'approval');
    fleet.server.terminate(run);
    fleet.rollOut('fleet');
    await fleet.pass(5_000);
    const found = { cluster: 'c1', waiting: { kind: 'approval' } };
    expect(fleet.status(run)).toMatchObject({ clusters: [found] });
    for (const [request, paused] of [
      ['pause', true],
      ['resume', false],
    ] as const) {
      await fleet.request(run, request);
      await fleet.pass(5_000);
      expect(fleet.status('cluster/c1')).toMatchObject({ paused });
    }
  });

  test('a fleet migrates clusters that share machines one after the other, even after it was terminated and restarted', async () => {
    const fleet = await openFleet({ ...two, machines: 3, waves: [{ clusters: '100%' }] });
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n1 stop');
    fleet.server.terminate(run);
    fleet.rollOut('fleet');
    await fleet.after('c2/n1 stop');
    expect(fleet.did('probe')).toEqual(members);
    await fleet.request(run, 'abandon');
    expect(await fleet.ends(run)).toBe('abandoned');
  });
});
