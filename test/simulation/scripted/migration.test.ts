/** What a single migration does to its node and its group, after each request and failure. */
import { describe, expect, test } from 'vitest';

import { minuteMs, openFleet } from './open-fleet.ts';

const { Resuming } = await import('../rollout/resuming.ts');

describe('the lock of a group [AVAIL-1]', () => {
  test('a migration that is abandoned midway keeps the group’s lock, even if its node serves', async () => {
    const fleet = await openFleet();
    fleet.break('probe c1/n1');
    const first = fleet.migrate('c1/n1');
    await fleet.waits(first, 'failed');
    await fleet.request(first, 'abandon');
    expect(await fleet.ends(first)).toBe('abandoned');
    const second = fleet.migrate('c1/n2');
    await fleet.pass(5 * minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1']);
    expect(await fleet.waits(second, 'lease')).toContain('is in transition, in phase probe');

    fleet.repair();
    fleet.migrate('c1/n1');
    expect(await fleet.ends(first)).toBe('abandoned');
    await fleet.nameAbandon(first);
    fleet.migrate('c1/n1');
    await fleet.waits(second, 'soak');
    expect(fleet.did('probe')).toEqual(['c1/n1', 'c1/n2']);
  });

  test('the group’s lock passes to the next migration after a rollback, and its workflow ends once it is idle', async () => {
    const fleet = await openFleet();
    const first = fleet.migrate('c1/n1', { approval: 'manual' });
    const second = fleet.migrate('c1/n2', { approval: 'manual' });
    await fleet.pass(minuteMs);
    const [holder, next] = fleet.node('c1/n1').isStopped ? [first, second] : [second, first];
    await fleet.request(holder, 'rollback');
    await fleet.waits(next, 'approval');
    await fleet.request(next, 'rollback');
    expect([await fleet.ends(first), await fleet.ends(second)]).toEqual([
      'rolled-back',
      'rolled-back',
    ]);
    await fleet.until(() => fleet.server.runningIds().length === 0);
  });

  test('a group’s lock that is held is not granted again after the lock’s workflow is terminated', async () => {
    const fleet = await openFleet();
    fleet.break('probe c1/n1');
    await fleet.waits(fleet.migrate('c1/n1'), 'failed');
    fleet.server.terminate('group/c1');
    const second = fleet.migrate('c1/n2');
    await fleet.pass(30 * minuteMs);
    expect(fleet.did('stop')).toEqual(['c1/n1']);
    expect(await fleet.waits(second, 'lease')).toContain('c1/n1 is being migrated');
  });
});

test('a migration cuts over only on an approval of its current proof, and audits each decision', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { approval: 'manual' });
  await fleet.waits(run, 'approval');
  expect(fleet.status(run)?.actions).toEqual([
    'pause',
    'approve',
    'rollback',
    'throttle',
    'abandon',
  ]);
  const proof = (await fleet.during(fleet.agents.recordOf(fleet.node('c1/n1'))))?.migration?.proof;
  await expect(fleet.request(run, 'approveCutover', { ...proof, digest: '0' })).rejects.toThrow(
    'proof',
  );
  await expect(fleet.request(run, 'complete')).rejects.toThrow('it must be soaking');
  await expect(fleet.request(run, 'cancelRollback')).rejects.toThrow('must be rolling back');
  await expect(fleet.request(run, 'accept', { loss: 'source-lost' })).rejects.toThrow(
    'offers none',
  );
  expect(fleet.did('swap')).toEqual([]);
  await fleet.request(run, 'approveCutover', { ...proof });
  await fleet.waits(run, 'finalize');
  expect(fleet.status(run)?.actions).toEqual([
    'pause',
    'rollback',
    'complete',
    'throttle',
    'abandon',
  ]);
  fleet.break('agent m1');
  await fleet.request(run, 'complete');
  await fleet.waits(run, 'host-unreachable');
  expect(fleet.status(run)).toMatchObject({ requested: 'finalize' });
  fleet.repair();
  expect(await fleet.ends(run)).toBe('finalized');
  expect(fleet.status(run)).toMatchObject({ actions: [], waiting: null, requested: null });
  expect(fleet.audited(run)).toBe('start approve cutover complete finalize end');
});

test('a pause blocks a migration’s next step, and one notification reports the stopped node [OPS-18]', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.after('c1/n1 fence');
  await fleet.request(run, 'pause');
  await fleet.pass(30 * minuteMs);
  expect(fleet.did('copy')).toEqual([]);
  expect(fleet.status(run)?.actions).toEqual(['resume', 'rollback', 'throttle', 'abandon']);
  expect(fleet.control.notifications.map(({ text }) => text)).toEqual([
    expect.stringMatching(
      /^c1\/n1 is down since 00:00 UTC\. .*paused.*"quorumshift resume c1\/n1 --lift \w{8}"/,
    ),
  ]);
  await fleet.request(run, 'resume');
  expect(await fleet.ends(run)).toBe('finalized');
});

test('no node stops while another is down, neither to migrate nor to roll back [AVAIL-2]', async () => {
  const fleet = await openFleet();
  const other = fleet.node('c1/n2');
  other.downUntilMs = Infinity;
  const run = fleet.migrate('c1/n1');
  expect(await fleet.waits(run, 'lease')).toContain('n2 is not healthy');
  other.downUntilMs = 0;
  await fleet.waits(run, 'finalize');
  other.downUntilMs = Infinity;
  await fleet.request(run, 'rollback');
  expect(await fleet.waits(run, 'lease')).toContain('n2 is not healthy');
  expect(fleet.status(run)).toMatchObject({ requested: 'rollback' });
  await fleet.request(run, 'cancelRollback');
  other.downUntilMs = 0;
  await fleet.waits(run, 'finalize');
  expect(fleet.did('rollback-stop')).toEqual([]);
});

test('a cancelled rollback starts the node on the target again', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1');
  await fleet.waits(run, 'soak');
  await fleet.request(run, 'rollback');
  await expect(fleet.request(run, 'rollback')).rejects.toThrow('already rolling back');
  await fleet.after('c1/n1 rollback-stop');
  await fleet.request(run, 'cancelRollback');
  await fleet.waits(run, 'finalize');
  expect([fleet.did('start'), fleet.did('start-back')]).toEqual([['c1/n1', 'c1/n1'], []]);
});

test('probes that fail in the soak roll the node back, and nothing is finalized', async () => {
  const fleet = await openFleet();
  const policy = { finalize: 'auto', probeEverySeconds: 30, probeFailures: 2 } as const;
  const run = fleet.migrate('c1/n1', policy);
  await fleet.waits(run, 'soak');
  fleet.break('probe c1/n1');
  await fleet.after('c1/n1 rollback-stop');
  fleet.repair();
  expect(await fleet.ends(run)).toBe('rolled-back');
  expect(fleet.status(run)).toMatchObject({ reason: expect.stringContaining('probe') });
});

test('a migration waits for an absent agent, notifies that, and continues by itself', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.after('c1/n1 copy');
  fleet.break('agent m1');
  expect(await fleet.waits(run, 'host-unreachable')).toContain('machine m1');
  await fleet.pass(20 * minuteMs);
  expect(fleet.notified).toEqual([`${run} waiting`]);
  fleet.repair();
  expect(await fleet.ends(run)).toBe('finalized');
});

test('a migration that ends while the store is down still records and notifies its end', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.after('c1/n1 finalize');
  fleet.control.storeDownUntilMs = fleet.world.nowMs + 10_000;
  await fleet.ends(run);
  expect(fleet.audited(run)).toMatch(/finalize end$/);
  expect(fleet.notified).toEqual([`${run} ended`]);
});

test('a migration whose machine has lost its record waits until an operator allows reverted-machine [CUT-20]', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.waits(run, 'soak');
  await fleet.during(fleet.agents.revert(fleet.node('c1/n1')));
  expect(await fleet.waits(run, 'failed')).toContain('no such migration open');
  await expect(fleet.request(run, 'complete')).rejects.toThrow('must be soaking');
  await fleet.request(run, 'resume');
  await fleet.pass(5 * minuteMs);
  expect(fleet.status(run)?.actions).toEqual(['resume --allow reverted-machine', 'abandon']);
  expect(fleet.listed(run)).toBe('waiting-failed');
  expect(fleet.steps.at(-1)).toBe('c1/n1 probe');
  await fleet.request(run, 'allow', { allow: ['reverted-machine'] });
  expect(await fleet.ends(run)).toBe('finalized');
  expect(fleet.did('copy')).toHaveLength(2);
});

test('if a revert leaves a rollback nothing to undo, the migration ends, no resume is advised, and a new one can begin [CUT-20]', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1');
  await fleet.waits(run, 'soak');
  await fleet.during(fleet.agents.revert(fleet.node('c1/n1')));
  await fleet.request(run, 'rollback');
  await fleet.waits(run, 'failed');
  const steps = [...fleet.steps];
  await fleet.request(run, 'allow', { allow: ['reverted-machine'] });
  expect(await fleet.ends(run)).toBe('abandoned');
  expect(fleet.steps).toEqual(steps);
  Object.assign(fleet.server.memoOf(run) ?? {}, { migrationId: 'of-n1' });
  expect(await fleet.during(new Resuming(fleet.server, fleet.control).status(run))).toBeNull();
  fleet.migrate('c1/n1', { finalize: 'auto' }, 'second');
  expect(await fleet.ends(run)).toBe('finalized');
});

test('a rollout’s late order does not repeat a rollback that was cancelled', async () => {
  const fleet = await openFleet();
  const run = 'replica/c1/n1';
  await fleet.waits(fleet.rollOut('cluster'), 'finalize');
  await fleet.request(run, 'rollback');
  await fleet.after('c1/n1 rollback-stop');
  await fleet.request(run, 'cancelRollback');
  await fleet.waits(run, 'finalize');
  await fleet.request(run, 'memberOrder', { order: 'rollback', cancelledMs: 0 });
  await fleet.pass(minuteMs);
  expect(fleet.did('rollback-stop')).toEqual(['c1/n1']);
});

test('a rollout’s late order does not finalize a member that waits to roll back', async () => {
  const fleet = await openFleet({ shape: 'binary' });
  const run = 'replica/c1/n1';
  const order = (given: object) => fleet.request(run, 'memberOrder', given);
  const rollout = fleet.rollOut('cluster');
  await fleet.after('c1/n1 stop');
  await order({ order: 'resume', keepsFailuresFromMs: 0 });
  await fleet.waits(rollout, 'finalize');
  await order({ order: 'abandon', migrationId: 'another' });
  await order({ order: 'pause' });
  await order({ order: 'resume', keepsFailuresFromMs: 0 });
  fleet.node('c1/n2').downUntilMs = Infinity;
  await fleet.request(run, 'rollback');
  await fleet.waits(run, 'lease');
  await order({ order: 'complete' });
  fleet.node('c1/n2').downUntilMs = 0;
  expect(await fleet.ends(run)).toBe('rolled-back');
});

test('a probe reports a low disk at once, and only a new measurement clears it [SPACE-6]', async () => {
  const fleet = await openFleet();
  // The fleet's storage has no disks, so the results are given directly.
  const watch = await import('../../../workflows/replica/space-watch.ts');
  const { ReplicaState } = await import('../../../workflows/replica/state.ts');
  const { view } = await import('../../workflows/situations.ts');
  const state = new ReplicaState({ input: fleet.inputOf('c1/n1'), inputDigest: '' }, 0);
  state.view = view('soak');
  const notices = [{ lowSpace: '9 MiB are free' }, {}, { lowSpace: null }].map((info) => {
    watch.noteFreeSpaceOfStep(state, {
      step: 4,
      did: 'probe',
      next: 'soak',
      outcome: 'done',
      info,
    });
    return watch.spaceEvent(state)?.text.includes('9 MiB are free') ?? false;
  });
  expect(notices).toEqual([true, true, false]);
});

test('a request that is retried after the run has continued as new is not refused', async () => {
  const fleet = await openFleet();
  const run = fleet.migrate('c1/n1', { approval: 'manual' });
  await fleet.waits(run, 'approval');
  const first = fleet.server.runOf(run);
  fleet.server.suggestContinueAsNew(run);
  await fleet.request(run, 'rollback', { operationId: 'once' });
  await fleet.until(() => fleet.server.runOf(run) !== first);

  await fleet.request(run, 'rollback', { operationId: 'once' });
  await expect(fleet.request(run, 'rollback')).rejects.toThrow('already rolling back');
  expect(await fleet.ends(run)).toBe('rolled-back');
});
