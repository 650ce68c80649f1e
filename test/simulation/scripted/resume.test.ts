/** What a rollout still knows after its workflow is gone, and what its id does not adopt. */
import { describe, expect, test, vi } from 'vitest';

import { requireNotAbandoned } from '../../../client/resume/abandoned-run.ts';
import type { ClusterStatus } from '../../../workflows/messages.ts';
import { Resuming } from '../rollout/resuming.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const members = ['c1/n1', 'c1/n2', 'c1/n3'];
const quick = { shape: 'binary', finalize: 'per-cluster' } as const;

const interruptions = {
  terminated: async (fleet: ScriptedFleet, run: string) => fleet.server.terminate(run),
  lost: async (fleet: ScriptedFleet) => fleet.server.loseAll(),
  abandoned: async (fleet: ScriptedFleet, run: string) => {
    await fleet.request(run, 'abandon');
    await fleet.ends(run);
  },
};

describe('an interrupted cluster [OPS-16]', () => {
  test('a paused rollout that is lost and continued does not retry a rollback’s failed stop until the pause is lifted', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    fleet.break('stop c1/n1');
    await fleet.request(run, 'rollback', { member: 'n1' });
    await fleet.waits(run, 'failed');
    await fleet.request(run, 'pause');
    fleet.repair();
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.pass(10 * minuteMs);
    expect(fleet.node('c1/n1').isStopped || fleet.did('probe-back').length > 0).toBe(false);
    await fleet.request(run, 'resume');
    await fleet.after('c1/n1 probe-back');
  });

  test.each([
    ['terminated', 'resume'],
    ['lost', 'resume'],
    ['abandoned', 'resume'],
    ['lost', 'start'],
  ] as const)('a paused rollout that was %s is still paused after a %s', async (cause, way) => {
    const fleet = await openFleet(quick);
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 probe');
    await fleet.request(run, 'pause', { by: 'ann', reason: 'an incident' });
    await fleet.pass(minuteMs);
    await interruptions[cause](fleet, run);
    const hold = { kind: 'paused', by: 'ann', reason: 'an incident' };
    const form = cause === 'abandoned' ? '--lift \\w{8}' : '--if-interrupted';
    const next: unknown = expect.stringMatching(`^quorumshift cluster resume c1 ${form}$`);
    expect(await fleet.interruption(run)).toEqual({ cause, down: [], unchecked: [], hold, next });
    const stopped = fleet.did('stop');
    if (way === 'start') fleet.rollOut('cluster');
    else await fleet.resume(run, 'first');
    await fleet.pass(minuteMs);
    if (way === 'resume') await fleet.request(run, 'resume', { operationId: 'first' });
    await fleet.pass(10 * minuteMs);
    expect(fleet.status(run)).toMatchObject({ paused: true, heldBy: hold });
    expect(fleet.did('stop')).toEqual(stopped);
    await fleet.lift(run);
    expect(await fleet.ends(run)).toBe('finalized');
    expect(await fleet.interruption(run)).toBeNull();
    fleet.server.loseAll();
    expect(await fleet.resume(run)).toBeNull();
  });

  test.each(['cluster/c1', 'replica/c1/n1'])(
    'after an abandon of %s, the rollout continues only by a resume that names the abandon',
    async (abandoned) => {
      const fleet = await openFleet({ shape: 'binary' });
      const run = fleet.rollOut('cluster');
      await fleet.waits(run, 'finalize');
      await fleet.request(abandoned, 'abandon', { by: 'eve', reason: 'wrong target' });
      await fleet.ends(abandoned);
      await fleet.pass(minuteMs);
      if (abandoned !== run) fleet.server.terminate(run);
      const client = new Resuming(fleet.server, fleet.control);
      const id = (await client.sources.latest(run))?.id ?? '';
      const start = (given = id) =>
        fleet.during(requireNotAbandoned(client.sources, { workflowId: run, id: given }));
      const { lift = [], command = '' } = (await fleet.during(client.situation(run)))?.next ?? {};
      await expect(start()).rejects.toThrow(new RegExp(`eve abandoned .*wrong target.*${command}`));
      await start('another');
      for (const form of [{}, { ifInterrupted: true }, { lift: [] }, { lift: ['other'] }])
        await expect(fleet.during(client.send(run, form))).rejects.toMatchObject({
          code: 'run.abandoned',
        });
      expect(fleet.server.isRunning(run)).toBe(false);
      const { resumed } = await fleet.during(client.send(run, { lift }));
      expect(resumed).toMatchObject({
        did: 'continued',
        lifted: [{ kind: 'abandoned', by: 'eve' }],
      });
      await fleet.pass(minuteMs);
      await start();
    },
  );

  test('a resumed rollout keeps its throttle, its standing overrides, its skips and an unused approval', async () => {
    const fleet = await openFleet({ ...quick, approval: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    await fleet.request(run, 'pause');
    await fleet.request(run, 'approve');
    await fleet.request(run, 'allow', { allow: ['low-space', 'unhealthy-node'] });
    await fleet.request(run, 'throttle', { bytesPerSecond: 5_000 });
    await fleet.request(run, 'skip', { member: 'n1' });
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.pass(1_000);
    await fleet.request(run, 'resume');
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('stop')).toEqual(['c1/n2', 'c1/n3']);
    expect(fleet.status('replica/c1/n2')).toMatchObject({ bytesPerSecond: 5_000 });
    const [start] = fleet.server.runOf('replica/c1/n2')?.received ?? [];
    expect(start).toMatchObject({ site: { allow: ['low-space'] } });
  });

  test('a resumed rollout cuts its stopped member over without a second approval [AVAIL-5]', async () => {
    const fleet = await openFleet({ approval: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    await fleet.request(run, 'approve');
    await fleet.after('c1/n1 copy');
    fleet.server.loseAll();
    const down = { cause: 'lost', down: ['c1/n1'] };
    expect(await fleet.interruption(run)).toMatchObject(down);
    expect(await fleet.interruption('replica/c1/n1')).toMatchObject(down);
    expect(await fleet.resume('replica/c1/n1')).toBe(run);
    await fleet.waits(run, 'finalize');
    expect([fleet.did('probe'), fleet.did('stop')]).toEqual([members, members]);
  });

  test.each([
    [null, members.toReversed(), 'rolled-back'],
    ['n1', ['c1/n1'], undefined],
  ])('a resumed rollout finishes a paused rollback (member: %s)', async (member, back, outcome) => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    fleet.node('c1/n2').lagsUntilMs = Infinity;
    await fleet.request(run, 'rollback', { member });
    await fleet.request(run, 'pause');
    fleet.server.loseAll();
    fleet.node('c1/n2').lagsUntilMs = 0;
    await fleet.resume(run);
    await fleet.pass(5 * minuteMs);
    expect(fleet.did('rollback-stop')).toEqual([]);
    await fleet.request(run, 'resume');
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('probe-back').toSorted()).toEqual(back.toSorted());
    expect(fleet.status(run)?.outcome ?? undefined).toBe(outcome);
    expect(fleet.did('stop')).toEqual(members);
  });

  test('a rollout obeys a pause and an abandon while the store is down, and stores them when it is back', async () => {
    const fleet = await openFleet(quick);
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.request(run, 'pause');
    expect(fleet.status(run)).toMatchObject({ paused: true });
    await fleet.request(run, 'abandon');
    await fleet.pass(minuteMs);
    expect(fleet.status('replica/c1/n1')).toMatchObject({ coordinator: null });
    fleet.control.storeDownUntilMs = 0;
    await fleet.ends(run);
    fleet.server.loseAll();
    expect(await fleet.interruption(run)).toMatchObject({
      cause: 'abandoned',
      hold: { kind: 'paused' },
    });
  });

  test('a resumed rollout keeps its amended list of members', async () => {
    const fleet = await openFleet({ ...quick, approval: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    await fleet.request(run, 'amend', { members: fleet.rollouts[0]?.members.slice(1) });
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.pass(minuteMs);
    expect((fleet.status(run) as ClusterStatus).members.map(({ member }) => member)).toEqual([
      'n2',
      'n3',
    ]);
  });
});

describe('an interrupted fleet [OPS-16]', () => {
  const waves = [{ clusters: 1 }, { clusters: 2 }, { clusters: '100%' }];

  test('a stopped fleet that is lost and continued keeps its skip, and stays stopped until a resume names the stop', async () => {
    const fleet = await openFleet({ ...quick, clusters: 3, concurrency: { clusters: 1 } });
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n1 stop');
    await fleet.request(run, 'skip', { cluster: 'c3' });
    await fleet.request(run, 'stop', { by: 'ann', reason: 'errors' });
    await fleet.pass(minuteMs);
    fleet.server.loseAll();
    expect(await fleet.resume('cluster/c1')).toBe(run);
    expect(await fleet.waits(run, 'stopped')).toBe('ann stopped it: errors');
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1']);
    await fleet.lift(run);
    expect(await fleet.ends(run)).toBe('partly');
    expect(fleet.did('finalize')).toHaveLength(6);
  });

  test('a resumed fleet restarts the stopped node of its second wave at once, and asks for approval only for the third wave', async () => {
    const given = {
      clusters: 3,
      approval: 'per-wave',
      soakSeconds: 3_600,
    } as const;
    const fleet = await openFleet({ ...given, waves });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'wave-approval');
    await fleet.request(run, 'approve');
    await fleet.after('c2/n1 copy');
    fleet.server.loseAll();
    expect(await fleet.interruption(run)).toMatchObject({ down: ['c2/n1'] });
    await fleet.resume(run);
    await fleet.pass(2 * minuteMs);
    expect(fleet.did('probe')).toContain('c2/n1');
    expect(await fleet.waits(run, 'wave-approval')).toContain('wave-3');
  });

  test('a fleet that is lost during its rollback finishes it in every cluster after a resume', async () => {
    const fleet = await openFleet({ shape: 'binary', clusters: 2, concurrency: { clusters: 1 } });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'finalize');
    await fleet.request(run, 'rollback');
    await fleet.until(() => fleet.did('rollback-stop').length > 0);
    fleet.server.loseAll();
    await fleet.resume(run);
    expect(await fleet.ends(run)).toBe('rolled-back');
    expect([fleet.did('probe-back').length, fleet.did('stop').length]).toEqual([6, 6]);
  });

  test('a resumed fleet does not continue its rollback in a cluster that an operator has paused', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'finalize');
    await fleet.request(run, 'rollback');
    await fleet.until(() => fleet.did('rollback-stop').length > 0);
    await fleet.request('cluster/c1', 'pause', { by: 'ann' });
    await fleet.pass(2 * minuteMs);
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('rollback-stop')).toHaveLength(1);
    await fleet.lift('cluster/c1');
    expect(await fleet.ends(run)).toBe('rolled-back');
  });

  test('a resumed fleet keeps the skip of a member that had joined one of its clusters', async () => {
    const fleet = await openFleet({ ...quick, approval: 'per-cluster' });
    const [run, { members: all = [] } = {}] = ['fleet/prod', fleet.rollouts[0]];
    const joined = all
      .slice(-1)
      .map((one) => Object.assign({}, one, { member: 'n4', raftId: 'n4' }));
    fleet.rollOut('fleet');
    await fleet.waits('cluster/c1', 'approval');
    await fleet.request('cluster/c1', 'pause');
    await fleet.request('cluster/c1', 'amend', { members: [...all, ...joined] });
    await fleet.pass(minuteMs);
    await fleet.request('cluster/c1', 'skip', { member: 'n4' });
    await fleet.pass(minuteMs);
    fleet.server.loseAll();
    await fleet.resume(run);
    await fleet.pass(minuteMs);
    expect(fleet.status('cluster/c1')).toMatchObject({
      members: [{}, {}, {}, { member: 'n4', stage: 'skipped' }],
    });
  });

  test('resuming a cluster of an abandoned fleet continues only that cluster', async () => {
    const fleet = await openFleet({ shape: 'binary', clusters: 2, waves });
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n1 stop');
    await interruptions.abandoned(fleet, run);
    fleet.server.terminate('cluster/c1');
    expect(await fleet.resume('cluster/c1')).toBe('cluster/c1');
    await fleet.waits('cluster/c1', 'finalize');
    expect(fleet.did('stop')).toEqual(members);
  });
});

describe('a run with a matching id [OPS-17]', () => {
  test.each([
    ['the store', { soakSeconds: 60 }, 'policy.soakSeconds was 120, and is now 60'],
    ['the store', { finalize: 'per-cluster' }, 'policy.finalize was "manual", and is now'],
    ['the records', { soakSeconds: 60 }, ', policy.soakSeconds was 120, and is now 60'],
  ] as const)('a check against %s refuses a restart with %j', async (source, changed, said) => {
    const fleet = await openFleet({ shape: 'binary' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'soak');
    fleet.server.loseAll();
    if (source === 'the records') fleet.control.empty();
    fleet.rollOut('cluster', changed);
    expect(await fleet.ends(run)).toBe('failed');
    expect(fleet.server.runOf(run)?.closing).toMatchObject({
      error: { message: expect.stringContaining(said) },
    });
    expect(fleet.server.runningIds()).toEqual([]);
    if (source === 'the store') await fleet.resume(run);
    else fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    expect(fleet.did('finalize')).toEqual([]);
  });

  test('a fleet does not take over a cluster’s rollout that has the same id but another input', async () => {
    const fleet = await openFleet({ ...quick, clusters: 2, approval: 'per-wave' });
    const [, input] = fleet.rollouts;
    const replica = { ...input?.policy.replica, deleteSource: true };
    const own = { ...input, policy: { ...input?.policy, replica } };
    const args = [{ rollout: { kind: 'given', input: own }, coordinator: null }];
    const memo = { rolloutId: 'r1', inputDigest: 'its own' };
    void fleet.server.start({ type: 'migrateCluster', workflowId: 'cluster/c2', args, memo });
    await fleet.waits('cluster/c2', 'approval');
    const run = fleet.rollOut('fleet');
    await fleet.waits(run, 'wave-approval');
    await fleet.request(run, 'approve');
    await fleet.pass(10 * minuteMs);
    expect(fleet.did('stop')).toEqual(members);
    expect(fleet.status(run)).toMatchObject({
      clusters: [{ reason: expect.stringContaining('r1 with another input') }],
    });
  });

  test('a rollout neither steers nor adopts a single migration that has the id it would give that member', async () => {
    const fleet = await openFleet({ approval: 'per-cluster' });
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'approval');
    const single = fleet.migrate('c1/n1', { approval: 'manual' }, 'r1-s1');
    await fleet.waits(single, 'approval');
    await fleet.request(run, 'approve');
    await fleet.pass(20 * minuteMs);
    expect(fleet.status(single)).toMatchObject({ coordinator: null, phase: 'swap' });
    expect(fleet.did('swap')).toEqual([]);
  });

  const windows = [
    { from: '00:00', to: '00:02' },
    { from: '00:30', to: '23:00' },
  ];

  test('a late duplicate start of a member’s ended migration does not keep the rollout from finishing', async () => {
    const fleet = await openFleet({ finalize: 'per-cluster', windows });
    const [run, member] = [fleet.rollOut('cluster'), 'replica/c1/n1'];
    const start = vi.spyOn(fleet.server, 'start');
    await fleet.after('c1/n1 stop');
    const [first] = start.mock.calls.find(([{ workflowId }]) => workflowId === member) ?? [];
    if (first === undefined) throw new Error('the member was not started');
    fleet.break('agent m1');
    await fleet.pass(3 * minuteMs);
    fleet.repair();
    expect(await fleet.ends(member)).toBe('rolled-back');
    await fleet.pass(minuteMs);
    void fleet.server.start(first);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a member that was rolled back at a window’s end begins again after its rollout was lost', async () => {
    const fleet = await openFleet({ finalize: 'per-cluster', windows });
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 stop');
    fleet.break('agent m1');
    await fleet.pass(3 * minuteMs);
    fleet.repair();
    await fleet.until(() => fleet.steps.some((step) => /discard|-back|unfence/.test(step)));
    fleet.server.terminate(run);
    await fleet.resume(run);
    expect(await fleet.ends(run)).toBe('finalized');
  });

  test('a rollback of a migration that still waits for its group’s lock ends it without touching the machine', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1', { approval: 'manual' }), 'approval');
    const second = fleet.migrate('c1/n2');
    await fleet.waits(second, 'lease');
    expect(fleet.status(second)?.actions).toContain('rollback');
    await fleet.request(second, 'rollback');
    expect(await fleet.ends(second)).toBe('rolled-back');
    expect(await fleet.during(fleet.agents.recordOf(fleet.node('c1/n2')))).toBeNull();
  });
});

test('a rollout answers a skip before it continues as new', async () => {
  const fleet = await openFleet({ shape: 'binary', replica: {} });
  const run = fleet.rollOut('cluster');
  await fleet.waits(run, 'finalize');
  fleet.break('agent m2');
  Object.assign(fleet.node('c1/n2'), { downUntilMs: Infinity, listedAs: null });
  fleet.world.after(1, () => fleet.server.suggestContinueAsNew(run));
  await fleet.request(run, 'skip', { member: 'n2', departed: true });
  await fleet.pass(minuteMs);
  expect(fleet.world.reached).toContain('continue-as-new');
  expect(fleet.status(run)).toMatchObject({ members: [{}, { stage: 'skipped' }, {}] });
});
