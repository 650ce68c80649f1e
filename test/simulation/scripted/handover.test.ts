/** An upgrade from this release to itself keeps what each kind of run had (OPS-24). */
import { describe, expect, test } from 'vitest';

import type { MigrationStatus } from '../../../workflows/messages.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { successorOf } = await import('../../../worker/control/handover/successor.ts');
const { handOver, historyOf } = await import('../temporal/hand-over.ts');

const member = 'replica/c1/n1';
const day = { soakSeconds: 86_400 };

describe.each([
  ['in its first workflow', false],
  ['after a continue-as-new', true],
])('a run that is handed over %s [OPS-24]', (_when, isContinued) => {
  /** Hands the runs over while the store is down, so that only their histories have them. */
  async function upgrade(fleet: ScriptedFleet, downMs = minuteMs): Promise<void> {
    const { server, control } = fleet;
    for (const id of isContinued ? server.runningIds() : []) server.suggestContinueAsNew(id);
    await fleet.pass(10_000);
    control.storeDownUntilMs = fleet.world.nowMs + downMs;
    await fleet.during(handOver(server, () => {}));
    await fleet.pass(downMs + 4 * minuteMs);
  }

  test('a handover keeps a migration’s pause, throttle and finalize request that have not reached its machine', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1', day), 'soak');
    fleet.break('agent m1');
    await fleet.request(member, 'pause', { by: 'ann' });
    await fleet.request(member, 'throttle', { bytesPerSecond: 5_000 });
    await fleet.request(member, 'complete');
    const { accounts } = fleet.status(member) as MigrationStatus;
    fleet.control.empty();
    await upgrade(fleet);
    fleet.repair();
    await fleet.waits(member, 'paused');
    expect(fleet.status(member)).toMatchObject({
      accounts: [{ holds: accounts?.[0]?.holds }],
      bytesPerSecond: 5_000,
      requested: 'finalize',
    });
  });

  test('a handover keeps a soak’s elapsed time up to the last probe', async () => {
    const fleet = await openFleet();
    const policy = { ...day, probeEverySeconds: 600 };
    await fleet.waits(fleet.migrate('c1/n1', policy), 'soak');
    await fleet.pass(55 * minuteMs);
    const endOf = (): number => fleet.status(member)?.waiting?.endsMs ?? NaN;
    const beforeMs = endOf();
    await upgrade(fleet);
    expect(endOf() - beforeMs).toBeLessThan(10 * minuteMs);
  });

  test('after a handover, a failed rollout neither retries the failed step nor begins another member', async () => {
    const fleet = await openFleet();
    fleet.break('stop c1/n1');
    const run = fleet.rollOut('cluster', { onFailure: 'hold' });
    await fleet.waits(run, 'stopped');
    fleet.repair();
    const steps = [...fleet.steps];
    await upgrade(fleet);
    expect([fleet.status(run)?.waiting?.kind, fleet.steps]).toEqual(['stopped', steps]);
  });

  test.for([
    ['resume', {}, 'finalized'],
    ['rollback', {}, 'rolled-back'],
    ['skip', { member: 'n2' }, 'partly'],
  ] as const)('a failed rollout accepts a %s after a handover', async ([name, more, end]) => {
    const fleet = await openFleet({ finalize: 'per-cluster' });
    fleet.server.onStart = ({ workflowId }) => {
      if (workflowId === 'replica/c1/n2') fleet.break('disk c1/n2');
    };
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'stopped');
    fleet.server.onStart = () => {};
    fleet.repair();
    await upgrade(fleet);
    expect([fleet.status(run)?.waiting?.kind, fleet.did('stop')]).toEqual(['stopped', ['c1/n1']]);
    await fleet.request(run, name, more);
    expect(await fleet.ends(run)).toBe(end);
  });

  test('a handover keeps a fleet’s emergency stop, and the fleet continues once the stop is lifted', async () => {
    const fleet = await openFleet({ clusters: 2 });
    const run = fleet.rollOut('fleet');
    await fleet.after('c1/n1 probe');
    await fleet.request(run, 'stop', { by: 'ann' });
    await fleet.pass(minuteMs);
    const holds = fleet.status(run)?.accounts?.[0]?.holds;
    const steps = [...fleet.steps];
    await upgrade(fleet);
    expect([fleet.status(run)?.accounts?.[0]?.holds, fleet.steps]).toEqual([holds, steps]);
    const advice = fleet.control.notifications.map(({ text }) => /--lift \w+/.exec(text)?.[0]);
    expect(new Set(advice)).toEqual(new Set([`--lift ${holds?.[0]?.id}`]));
    await fleet.lift(run);
    await fleet.waits(run, 'finalize');
    expect(fleet.did('swap')).toHaveLength(6);
  });

  test('after a handover, a paused cluster’s notifications name its pause, even before the store answers', async () => {
    const fleet = await openFleet();
    const run = fleet.rollOut('cluster');
    await fleet.after('c1/n1 fence');
    await fleet.request(run, 'pause', { by: 'ann' });
    await fleet.pass(10 * minuteMs);
    const [hold] = fleet.status(run)?.accounts?.[0]?.holds ?? [];
    await upgrade(fleet, 20 * minuteMs);
    const advice = fleet.control.notifications.map(({ text }) => /--lift \w+/.exec(text)?.[0]);
    expect(new Set(advice)).toEqual(new Set([`--lift ${hold?.id}`]));
  });

  test('a cluster’s rollback that is interrupted by a handover still finishes', async () => {
    const fleet = await openFleet();
    const run = fleet.rollOut('cluster');
    await fleet.waits(run, 'finalize');
    await fleet.request(run, 'rollback');
    await upgrade(fleet);
    expect(await fleet.ends(run)).toBe('rolled-back');
  });
});

describe('the checkpoint of a handover [OPS-24]', () => {
  const order = { operationId: 'late', by: 'cluster/c1', order: 'abandon', reason: 'it has left' };

  test.each([
    ['an unhandled order', 'signal', 'memberOrder', order],
    ['an update whose mark is missing', 'update', 'abandon', order],
  ] as const)('a handed-over run carries out %s', async (_what, kind, name, given) => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1', day), 'soak');
    const run = fleet.server.runOf(member);
    if (run === undefined) throw new Error('it does not run');
    run.history.add(kind, name, given);
    const successor = successorOf(historyOf(run), {}, 0);
    run.close({ as: 'continued', args: ['request' in successor && successor.request] });
    expect(await fleet.ends(member)).toBe('abandoned');
  });

  test('a handover repeats neither a request that has taken effect nor a permission to begin', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1', day), 'soak');
    await fleet.request(member, 'pause');
    const run = fleet.server.runOf(member);
    if (run === undefined) throw new Error('it does not run');
    run.history.add('signal', 'memberOrder', { ...order, order: 'begin' });
    expect(successorOf(historyOf(run), {}, 0)).toMatchObject({ request: { inbox: [] } });
  });
});
