/**
 * What a migration does when a request races with a call, and what it sends to locks and rollouts.
 */
import { describe, expect, test } from 'vitest';

import { decisionOf } from '../../../core/decisions/decision.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import {
  adding,
  answering,
  refusal,
  refusingOnce,
  start,
  untilCancelled,
} from './agent-answers.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const run = 'replica/c1/n1';

const statusOf = (fleet: ScriptedFleet) => fleet.status(run) as MigrationStatus;

/** @returns the signals of this name from now on */
function sent({ server }: ScriptedFleet, signal: string): Record<string, unknown>[] {
  const found: Record<string, unknown>[] = [];
  server.onSignal = (to, { name, given }) =>
    name === signal && found.push({ to, ...(given as object) });
  return found;
}

/** From its probe on, the machine answers as for a live replica. */
function turnLive(fleet: ScriptedFleet): void {
  answering(fleet, 'probe', async (real) => {
    const answer = await real();
    return { ...answer, view: { ...(answer['view'] as object), mode: 'live' } };
  });
}

describe('a finalize in the soak', () => {
  test('a finalize does not wait for a validation that is running in the soak', async () => {
    const fleet = await openFleet();
    turnLive(fleet);
    const comparisons = answering(fleet, 'soak-validate', untilCancelled(fleet));
    fleet.migrate('c1/n1', { validateEverySeconds: 30 });
    await fleet.until(() => comparisons.length > 0);
    await fleet.request(run, 'complete');
    await fleet.pass(minuteMs);
    expect(fleet.did('finalize')).toEqual(['c1/n1']);
  });

  test('a finalize waits for a running probe, unless unhealthy-node is allowed [OPS-10]', async () => {
    const fleet = await openFleet();
    const probes = answering(fleet, 'checkSoak', untilCancelled(fleet));
    fleet.migrate('c1/n1', { probeEverySeconds: 30 });
    await fleet.until(() => probes.length > 0);
    await fleet.request(run, 'complete');
    await fleet.pass(minuteMs);
    expect(fleet.did('finalize')).toEqual([]);
    await fleet.request(run, 'allow', { allow: ['unhealthy-node'] });
    await fleet.pass(minuteMs);
    expect(fleet.did('finalize')).toEqual(['c1/n1']);
  });
});

test('a rollback that the agent refuses as unsigned is retried if a resume has arrived meanwhile', async () => {
  const fleet = await openFleet();
  const calls = answering(fleet, 'decideRollback', (real, count) =>
    count > 0 ? real() : fleet.world.sleep(10_000).then(() => refusal('order.refused')),
  );
  await fleet.waits(fleet.migrate('c1/n1'), 'soak');
  await fleet.request(run, 'rollback');
  await fleet.until(() => calls.length > 0);
  await fleet.request(run, 'resume');
  expect(await fleet.ends(run)).toBe('rolled-back');
});

test('after a failed step, a migration ignores a record that belongs to another lease', async () => {
  const fleet = await openFleet();
  answering(fleet, 'start', () => {
    answering(fleet, 'readBinding', adding({ lease: 2 }));
    return refusal('hook.failed');
  });
  await fleet.waits(fleet.migrate('c1/n1'), 'failed');
  expect(statusOf(fleet).view?.lease).toBe(1);
});

test.for([
  [undefined, 'its agent lost the workflow, and started the node on its source'],
  [{ by: 'ann', reason: 'errors' }, 'errors'],
] as const)(
  'a migration that its agent has rescued, with the requested rollback %j, ends with the reason: %s',
  async ([rollback, why]) => {
    const fleet = await openFleet();
    answering(fleet, 'readBinding', () => ({ lease: 1, lastEnded: 'of-n1' }));
    answering(fleet, 'own', () => ({ kind: 'ended', result: 'rolled-back', isRescued: true }));
    start(fleet, { rollback });
    expect([await fleet.ends(run), statusOf(fleet).reason]).toEqual(['rolled-back', why]);
  },
);

describe('a report', () => {
  test.for([true, false])(
    'a member reports its rollback as a rescue only if its rollout retries rescues (%s)',
    async (rescues) => {
      const fleet = await openFleet();
      const reports = sent(fleet, 'memberReport');
      answering(fleet, 'own', adding({ isRescued: true }));
      answering(fleet, 'copy', refusingOnce('io.failed'));
      start(fleet, { coordinator: 'cluster/c1', rescues });
      await fleet.request(run, 'memberOrder', { order: 'begin' });
      await fleet.ends(run);
      const rescued = reports.filter(({ isRescued }) => isRescued);
      expect(rescued.length > 0).toBe(rescues);
      expect(rescued.filter(({ rollingBack, outcome }) => !rollingBack && !outcome)).toEqual([]);
    },
  );

  test('a member’s report to its rollout names the alarms of the storage host', async () => {
    const fleet = await openFleet();
    const reports = sent(fleet, 'memberReport');
    answering(fleet, 'checkSoak', adding({ alarms: ['mirror-detached: its disk is full'] }));
    start(fleet, { coordinator: 'cluster/c1' }, { probeEverySeconds: 30 });
    await fleet.request(run, 'memberOrder', { order: 'begin' });
    await fleet.waits(run, 'finalize');
    expect([reports[0]?.['alarms'], reports.at(-1)?.['alarms']]).toEqual([
      undefined,
      ['mirror-detached'],
    ]);
  });
});

describe('a request for a group’s lock [AVAIL-1]', () => {
  const passing = (requests: readonly Record<string, unknown>[]): unknown[] =>
    requests.flatMap(({ to, passesRejoining }) => (passesRejoining ? [to] : []));

  test('a member may overtake a rejoining lock holder only in the group that its rollout checks', async () => {
    const fleet = await openFleet({ clusters: 2 });
    const requests = sent(fleet, 'acquireLease');
    answering(
      fleet,
      'readMember',
      adding({ sharesProcessWith: [{ cluster: 'c2', member: 'n1' }] }),
    );
    start(fleet, { coordinator: 'cluster/c1' });
    await fleet.waits(run, 'approval');
    expect([...new Set(passing(requests))]).toEqual(['group/c1']);
  });

  test.for([true, false])('a down node skips the wait for a rejoin (%s)', async (isAbsent) => {
    const fleet = await openFleet();
    const requests = sent(fleet, 'acquireLease');
    if (isAbsent) answering(fleet, 'readMember', adding({ raft: null, absence: 'no-process' }));
    fleet.migrate('c1/n1');
    await fleet.until(() => requests.length > 0);
    expect(passing(requests)).toEqual(isAbsent ? ['group/c1'] : []);
  });
});

test('a migration without an adapter releases the group’s lock at the soak, without waiting for its node to rejoin', async () => {
  const fleet = await openFleet();
  const requests = sent(fleet, 'acquireLease');
  fleet.migrate('c1/n1');
  await fleet.after('c1/n1 stop');
  answering(fleet, 'readMember', adding({ raft: null, hasAdapter: false }));
  await fleet.waits(run, 'soak');
  expect(requests.filter(({ isRejoining }) => isRejoining)).toEqual([]);
});

test('an abandon is not retried repeatedly against an agent that is known to be down [AVAIL-6]', async () => {
  const fleet = await openFleet();
  fleet.migrate('c1/n1', { rescueAfterSeconds: 600 });
  await fleet.after('c1/n1 stop');
  fleet.break('agent m1');
  await fleet.waits(run, 'host-unreachable');
  const calls = answering(fleet, 'keepAlive', () => refusal('io.failed'));
  await fleet.request(run, 'abandon');
  await fleet.ends(run);
  expect(calls.length).toBeLessThan(3);
});

describe('a kept pause [OPS-20]', () => {
  const hold = { kind: 'paused', by: 'ann', reason: 'a disk', operationId: 'kept', atMs: 1 };
  const record = decisionOf('paused', run, hold);
  const keep = (fleet: ScriptedFleet) =>
    fleet.request(run, 'keptHold', { id: 'of-n1', hold: record });

  test('a stored pause that is lifted before the store answers stays lifted', async () => {
    const fleet = await openFleet();
    const { pollers } = fleet.server.activities;
    const [queue = '', poll] = [...pollers].find(([name]) => name.includes('store')) ?? [];
    pollers.set(queue, (task) =>
      task.name === 'recallRun'
        ? fleet.world.sleep(8_000).then(() => ({ decisions: [record] }))
        : (poll?.(task) ?? null),
    );
    start(fleet, { decisions: [record] });
    await fleet.pass(1_000);
    await fleet.request(run, 'resume', { lift: [record.id] });
    await fleet.waits(run, 'finalize');
    expect(statusOf(fleet).paused).toBe(false);
  });

  test('lifting a member’s queued pause is audited, although its rollout’s pause keeps the member paused', async () => {
    const fleet = await openFleet();
    start(fleet, { coordinator: 'cluster/c1' });
    await fleet.waits(run, 'approval');
    const decisions = [decisionOf('paused', 'cluster/c1', hold)];
    await fleet.request(run, 'memberOrder', { order: 'decide', decisions });
    await keep(fleet);
    fleet.control.storeDownUntilMs = fleet.world.nowMs + 10_000;
    await fleet.request(run, 'resume', { lift: [record.id] });
    expect(statusOf(fleet).paused).toBe(true);
    await fleet.request(run, 'abandon');
    await fleet.ends(run);
    expect(fleet.audited(run)).toBe('resume abandon');
  });

  test('a queued pause that arrives after the migration has ended changes nothing', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    fleet.control.storeDownUntilMs = Infinity;
    await fleet.request(run, 'abandon');
    await keep(fleet);
    expect(statusOf(fleet)).toMatchObject({ stage: 'ended', paused: false });
  });
});

test('the rollback of a live replica does not wait for another member that is down', async () => {
  const fleet = await openFleet();
  turnLive(fleet);
  const members = fleet.rollouts[0]?.members;
  start(fleet, { roster: { cluster: 'c1', members, policy: fleet.rollouts[0]?.policy } });
  await fleet.waits(run, 'soak');
  fleet.node('c1/n2').downUntilMs = Infinity;
  const decisions = answering(fleet, 'decideRollback', () => refusal('io.failed'));
  await fleet.request(run, 'rollback');
  await fleet.waits(run, 'failed');
  expect(decisions).toHaveLength(1);
});

test.for([
  ['rollback', 'decideRollback', {}],
  ['accept', 'decideAccept', { loss: 'target-lost' }],
] as const)('a pause does not retry a failed %s [ROLL-6]', async ([request, call, given]) => {
  const fleet = await openFleet();
  answering(fleet, 'admit', () => refusal('migration.needs-choice', { choices: 'target-lost' }));
  const calls = answering(fleet, call, () => refusal('io.failed'));
  await fleet.waits(fleet.migrate('c1/n1'), 'failed');
  await fleet.request(run, request, given);
  await fleet.waits(run, 'failed');
  const { length } = calls;
  await fleet.request(run, 'pause');
  await fleet.pass(minuteMs);
  expect([calls.length, statusOf(fleet).waiting?.kind]).toEqual([length, 'failed']);
});
