/** What a migration does after answers that only real disks, programs or earlier agents give. */
import { TimeoutFailure } from '@temporalio/common';
import { describe, expect, test } from 'vitest';

import { decisionOf } from '../../../core/decisions/decision.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import type { PlanAnswer } from '../../../workflows/replica/plan-replica.ts';
import { adding, answering, refusal, refusingOnce, start } from './agent-answers.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet } from './scripted-fleet.ts';

const { pauseLocally } = await import('../../../storage/binding/migration/local-pause.ts');

const run = 'replica/c1/n1';
const away = new TimeoutFailure('timed out', undefined, 'HEARTBEAT');

const statusOf = (fleet: ScriptedFleet) => fleet.status(run) as MigrationStatus;

const pauseOnMachine = (fleet: ScriptedFleet) =>
  fleet.during(pauseLocally(fleet.agents.storeOf(fleet.node('c1/n1')), { by: 'ann', reason: '' }));

describe('a refused call', () => {
  test('if the agent refuses a stop because the node serves again, the migration checks the group again before it retries [AVAIL-2]', async () => {
    const fleet = await openFleet();
    answering(fleet, 'stop', refusingOnce('member.serves-again'));
    const calls = answering(fleet, /^(stop|readMember)$/);
    fleet.migrate('c1/n1', { finalize: 'auto' });
    expect(await fleet.ends(run)).toBe('finalized');
    expect(calls.map(({ activity }) => activity).join(' ')).toContain('stop readMember stop');
  });

  test.for([
    [true, 'finalized'],
    [false, 'rolled-back'],
  ] as const)(
    'a failed copy is retried only if a resume arrived during it (resumed: %s, outcome: %s)',
    async ([isResumed, outcome]) => {
      const fleet = await openFleet();
      const copies = answering(fleet, 'copy', (real, count) =>
        count > 0 ? real() : fleet.world.sleep(10_000).then(() => refusal('io.failed')),
      );
      fleet.migrate('c1/n1', { finalize: 'auto' });
      await fleet.until(() => copies.length > 0);
      if (isResumed) await fleet.request(run, 'resume');
      expect(await fleet.ends(run)).toBe(outcome);
    },
  );

  test('a rollback that the agent refuses as unsigned is dropped, and a resume does not repeat it', async () => {
    const fleet = await openFleet();
    answering(fleet, 'decideRollback', refusingOnce('order.refused'));
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    await fleet.request(run, 'rollback');
    expect(await fleet.waits(run, 'failed')).toBe('the agent says order.refused');
    await fleet.request(run, 'resume');
    await fleet.waits(run, 'finalize');
    expect(fleet.did('rollback-stop')).toEqual([]);
  });

  test('an accepted loss that the agent refuses as unsigned is dropped, and a resume does not repeat it', async () => {
    const fleet = await openFleet();
    answering(fleet, 'admit', refusingOnce('migration.needs-choice', { choices: 'target-lost' }));
    const accepted = answering(fleet, 'decideAccept', () => refusal('order.refused'));
    await fleet.waits(fleet.migrate('c1/n1'), 'failed');
    await fleet.request(run, 'accept', { loss: 'target-lost' });
    expect(await fleet.waits(run, 'failed')).toBe('the agent says order.refused');
    await fleet.request(run, 'resume');
    await fleet.waits(run, 'soak');
    expect(accepted).toMatchObject([{ loss: 'target-lost', by: 'operator' }]);
  });

  test('after a failed finalize, the status offers a rollback again, even if the record cannot be read', async () => {
    const fleet = await openFleet();
    await fleet.waits(fleet.migrate('c1/n1'), 'soak');
    answering(fleet, /^(finalize|readBinding)$/, () => refusal('io.failed'));
    await fleet.request(run, 'complete');
    await fleet.waits(run, 'failed');
    expect(statusOf(fleet)).toMatchObject({ phase: 'soak' });
    expect(statusOf(fleet).actions).toContain('rollback');
  });
});

test.for([
  [[], ['swap', 'finalize']],
  [['trim-source'], ['copy', 'swap', 'finalize']],
])('with the overrides %j, the signed orders go to %j [OPS-8]', async ([allow, steps]) => {
  const fleet = await openFleet();
  const calls = answering(fleet, /^(copy|swap|finalize)$/);
  start(fleet, { signed: { start: 'an order' }, site: { allow } }, { finalize: 'auto' });
  await fleet.ends(run);
  expect(calls.flatMap(({ activity, signed }) => (signed ? [activity] : []))).toEqual(steps);
});

describe('a record that has changed under the migration', () => {
  test('a locally paused migration whose record gets another owner ends as superseded, and does not release the group’s lock [OPS-19]', async () => {
    const fleet = await openFleet();
    fleet.migrate('c1/n1');
    await fleet.after('c1/n1 stop');
    await pauseOnMachine(fleet);
    await fleet.waits(run, 'paused');
    answering(fleet, 'readBinding', adding({ lease: 2 }));
    expect(await fleet.ends(run)).toBe('superseded');
    expect(fleet.server.runOf('group/c1')?.query('leaseStatus')).toMatchObject({
      holders: [{ holder: run }],
    });
  });
});

test.for([1, 40])('a migration survives a reboot although %i pings fail', async (lost) => {
  const fleet = await openFleet();
  fleet.migrate('c1/n1', { finalize: 'auto' });
  await fleet.after('c1/n1 stop');
  answering(fleet, 'copy', refusingOnce('agent.other-computer'));
  answering(fleet, 'ping', (real, count) => (count < lost ? Promise.reject(away) : real()));
  expect(await fleet.ends(run)).toBe('finalized');
});

test('a migration that waits for approval learns of a local pause from its keep-alive', async () => {
  const fleet = await openFleet();
  fleet.migrate('c1/n1', { approval: 'manual', rescueAfterSeconds: 60 });
  await fleet.waits(run, 'approval');
  await pauseOnMachine(fleet);
  await fleet.pass(20_000);
  expect(statusOf(fleet).waiting).toMatchObject({ code: 'replica.paused-locally' });
});

test('a workflow that takes over after a failed rescue sends a notification of that failure [AVAIL-6]', async () => {
  const fleet = await openFleet();
  const rescue = { beganMs: fleet.world.nowMs, hasSucceeded: false, reason: 'no start' };
  answering(fleet, 'own', adding({ rescue }));
  answering(fleet, 'copy', refusingOnce('record.superseded'));
  await fleet.waits(fleet.migrate('c1/n1'), 'soak');
  expect(fleet.control.notifications).toMatchObject([
    { kind: 'failed', text: expect.stringContaining('which has not succeeded: no start.') },
  ]);
});

describe('a disk that fills in the soak [SPACE-6]', () => {
  const space = { low: { reason: '9 MiB are free', mayTrim: true } };
  const warnings = (fleet: ScriptedFleet) =>
    statusOf(fleet).findings.flatMap((one) =>
      one.check.startsWith('free space in') ? one.measured : [],
    );

  test.for([
    [{ isOutOfSpace: true }, ['9 MiB are free']],
    [{ isOutOfSpace: false }, []],
  ] as const)('low space is shown if a probe fails for it: %j', async ([facts, shown]) => {
    const fleet = await openFleet();
    answering(fleet, 'checkSoak', () => refusal('io.failed', {}, facts));
    answering(fleet, 'watchSpace', () => ({ space }));
    const run = fleet.migrate('c1/n1', { probeEverySeconds: 20 });
    await fleet.waits(run, 'soak');
    await fleet.pass(5 * minuteMs);
    expect(await fleet.waits(run, 'soak')).toContain('not counting the time without probes');
    expect(warnings(fleet)).toEqual(shown);
  });

  test.for([
    [() => ({ space: { low: null } }), []],
    [() => ({ space }), ['9 MiB are free; the trim failed: it had no effect']],
    [() => refusal('io.failed'), ['9 MiB are free; the trim failed: the agent says io.failed']],
  ] as const)('a full disk is trimmed once, but not in a pause: %$', async ([answer, shown]) => {
    const fleet = await openFleet();
    answering(fleet, 'checkSoak', refusingOnce('io.failed', {}, { isOutOfSpace: true }));
    const calls = answering(fleet, 'watchSpace', () => (trims() === 0 ? { space } : answer()));
    const trims = (): number => calls.filter((call) => call['trims']).length;
    fleet.migrate('c1/n1', { probeEverySeconds: 600 });
    await fleet.until(() => calls.length > 0);
    await fleet.request(run, 'pause');
    await fleet.request(run, 'allow', { allow: ['trim-source'] });
    await fleet.pass(minuteMs);
    expect(trims()).toBe(0);
    await fleet.request(run, 'resume');
    await fleet.pass(minuteMs);
    expect([trims(), warnings(fleet)]).toEqual([1, shown]);
  });

  test('if the free-space check finds a reverted machine, the migration fails with record.reverted [CUT-20]', async () => {
    const fleet = await openFleet();
    answering(fleet, 'checkSoak', () => refusal('io.failed', {}, { isOutOfSpace: true }));
    answering(fleet, 'watchSpace', () => refusal('record.reverted'));
    await fleet.waits(fleet.migrate('c1/n1', { probeEverySeconds: 20 }), 'failed');
    expect(statusOf(fleet).waiting).toMatchObject({ code: 'record.reverted' });
  });
});

describe('a start that has failed in a rollback [AVAIL-3]', () => {
  type Answer = Parameters<typeof answering>[2];

  /**
   * @param later the answer to each later start
   * @returns the later starts
   */
  async function afterFailedStart(fleet: ScriptedFleet, later: Answer, absence = 'no-process') {
    const starts = answering(fleet, 'start-back', (real, count) =>
      count === 0 ? refusal('hook.failed', { files: 'first' }) : later?.(real, count),
    );
    await fleet.waits(fleet.migrate('c1/n1', { approval: 'manual' }), 'approval');
    answering(fleet, 'readMember', async (real) => {
      const answer = await real();
      return answer['raft'] === null ? { ...answer, absence } : answer;
    });
    await fleet.request(run, 'rollback');
    await fleet.waits(run, 'failed');
    await fleet.pass(10 * minuteMs);
    return starts.slice(1);
  }

  test.for([
    // The agent refuses this start, because the files have changed.
    ['no-process', { startsAgain: true, onlyIfFiles: 'first' }, null],
    ['sealed', expect.not.objectContaining({ startsAgain: true }), 'rolled-back'],
  ] as const)('a rollback restarts a node whose state is %s', async ([absence, request, end]) => {
    const fleet = await openFleet();
    expect(await afterFailedStart(fleet, (real) => real(), absence)).toMatchObject([request]);
    expect(statusOf(fleet).outcome).toBe(end);
  });

  test.for([
    ['start.not-repeated', 'hook.failed', 'given-up'],
    ['io.failed', 'io.failed', undefined],
  ] as const)('after %s, a start is not retried, and shows %s', async ([answer, code, state]) => {
    const fleet = await openFleet();
    expect(await afterFailedStart(fleet, () => refusal(answer))).toHaveLength(1);
    const { waiting, accounts } = statusOf(fleet);
    expect([waiting?.code, accounts?.[0]?.start]).toEqual([code, state]);
  });

  test('a rollback does not retry a failed start if a pause arrives while the node is being checked', async () => {
    const fleet = await openFleet();
    answering(fleet, 'readMember', async (real) => {
      if (statusOf(fleet).accounts?.[0]?.start === 'repeated') {
        const given = { operationId: 'crossing', by: 'ann', reason: '' };
        await fleet.server.update(run, { name: 'pause', given });
      }
      return real();
    });
    expect(await afterFailedStart(fleet, (real) => real())).toEqual([]);
    expect(statusOf(fleet).paused).toBe(true);
  });

  test('a retried start that times out is sent again, still on condition that the files are unchanged', async () => {
    const fleet = await openFleet();
    const later: Answer = (real, count) => (count === 1 ? Promise.reject(away) : real());
    const request = { onlyIfFiles: 'first' };
    expect(await afterFailedStart(fleet, later)).toMatchObject([request, request]);
  });
});

test('a node whose process serves two groups is stopped only with both locks [AVAIL-1]', async () => {
  const fleet = await openFleet({ clusters: 2 });
  answering(fleet, 'readMember', adding({ sharesProcessWith: [{ cluster: 'c2', member: 'n1' }] }));
  const other = fleet.migrate('c2/n2', { approval: 'manual' });
  await fleet.waits(other, 'approval');
  fleet.migrate('c1/n1', { approval: 'manual' });
  expect(await fleet.waits(run, 'lease')).toContain('c2/n2');
  await fleet.pass(20 * minuteMs);
  expect(fleet.did('stop')).toEqual(['c2/n2']);
  await fleet.request(other, 'rollback');
  await fleet.waits(run, 'approval');
  fleet.server.terminate('group/c2');
  await fleet.pass(20 * minuteMs);
  expect(fleet.server.runningIds().toSorted()).toEqual(['group/c1', 'group/c2', run]);
  await fleet.request(run, 'rollback');
  await fleet.until(() => fleet.server.runningIds().length === 0);
});

test('a migration that is continued from its record keeps its pause, even if that resume is sent twice', async () => {
  const fleet = await openFleet();
  const heldBy = decisionOf('paused', run, { operationId: '1', by: 'operator', reason: 'a disk' });
  const resume = { operationId: 'first', by: 'bob' };
  start(fleet, { decisions: [heldBy], resumedBy: 'bob', resume });
  await fleet.waits(run, 'paused');
  await fleet.request(run, 'resume', { operationId: 'first' });
  await fleet.pass(minuteMs);
  expect(statusOf(fleet)).toMatchObject({ paused: true, heldBy });
  expect([...fleet.control.auditLog.values()]).toMatchObject([
    { action: 'start', by: 'bob', reason: expect.stringMatching(/; resumed from its record$/) },
  ]);
  await fleet.request(run, 'resume');
  await fleet.waits(run, 'soak');
});

test('a queued pause that was lifted stays lifted when it is delivered again [OPS-20]', async () => {
  const fleet = await openFleet();
  await fleet.waits(fleet.migrate('c1/n1'), 'soak');
  const hold = decisionOf('paused', run, { by: 'operator', operationId: 'kept' });
  const send = () => fleet.request(run, 'keptHold', { id: 'of-n1', hold });
  await send();
  await fleet.waits(run, 'paused');
  await fleet.request(run, 'resume');
  await send();
  await fleet.waits(run, 'finalize');
  expect(fleet.audited(run)).toBe('start cutover resume');
});

describe('a plan', () => {
  const warningsOf = async (fleet: ScriptedFleet, input: MigrationInput): Promise<string[]> => {
    const { findings } = (await fleet.ask('planReplica', input)) as PlanAnswer;
    return findings.map(({ check, status }) => `${check}: ${status}`);
  };
  const group = 'group can spare it: passed';

  test.for([
    ['stopped', 'manual', ['no wait while stopped: warning', group]],
    ['binary', 'manual', ['approval: warning', group]],
    ['binary', 'none', [group]],
    ['live', 'manual', [group]],
  ] as const)(
    'the plan of a %s migration with the approval %s adds the findings %j',
    async ([mode, approval, added]) => {
      const fleet = await openFleet();
      answering(fleet, 'preflight', adding({ mode, findings: [] }));
      expect(await warningsOf(fleet, fleet.inputOf('c1/n1', { approval }))).toEqual(added);
    },
  );

  test('a plan does not check the Raft group for a standalone migration, or without an adapter', async () => {
    const fleet = await openFleet();
    const input = fleet.inputOf('c1/n1');
    answering(fleet, 'preflight', adding({ findings: [] }));
    expect(await warningsOf(fleet, { ...input, standalone: { by: 'ann', note: 'alone' } })).toEqual(
      [],
    );
    answering(fleet, 'readMember', adding({ hasAdapter: false }));
    expect(await warningsOf(fleet, input)).toEqual([]);
  });

  test('a plan fails if the node cannot be queried, unless a preflight check has already failed', async () => {
    const fleet = await openFleet();
    const input = fleet.inputOf('c1/n1');
    answering(fleet, 'readMember', () => refusal('io.failed'));
    expect(await fleet.ask('planReplica', input)).toMatchObject({ as: 'failed' });
    const findings = [{ check: 'record', ok: false, status: 'failed' }];
    answering(fleet, 'preflight', adding({ findings }));
    expect(await warningsOf(fleet, input)).toEqual(['record: failed']);
  });
});

describe('a member whose rollout is gone', () => {
  test('a member without a rollout is stopped only after an operator’s resume, and cuts over after an approval', async () => {
    const fleet = await openFleet();
    start(fleet, { coordinator: 'cluster/c1' }, { approval: 'manual' });
    await fleet.waits(run, 'approval');
    await fleet.pass(minuteMs);
    expect([fleet.did('stop'), statusOf(fleet).actions.includes('resume')]).toEqual([[], true]);
    await fleet.request(run, 'resume');
    await fleet.after('c1/n1 validate');
    await fleet.waits(run, 'approval');
    await fleet.request(run, 'approveCutover', { ...statusOf(fleet).view?.proof });
    await fleet.waits(run, 'soak');
    expect(fleet.did('swap')).toEqual(['c1/n1']);
  });

  test('a member ignores a duplicate order, and an order for another input', async () => {
    const fleet = await openFleet();
    start(fleet, { coordinator: 'cluster/c1' });
    await fleet.waits(run, 'approval');
    const order = (given: object) => fleet.request(run, 'memberOrder', given);
    await order({ order: 'begin', inputDigest: 'another' });
    await order({ order: 'throttle', bytesPerSecond: 1, operationId: 'first' });
    await order({ order: 'throttle', bytesPerSecond: 2 });
    await order({ order: 'throttle', bytesPerSecond: 1, operationId: 'first' });
    await fleet.pass(minuteMs);
    expect([fleet.did('stop'), statusOf(fleet).bytesPerSecond]).toEqual([[], 2]);
  });
});

test('a migration releases a lock that is granted after it no longer needs it [AVAIL-1]', async () => {
  const fleet = await openFleet();
  await fleet.waits(fleet.migrate('c1/n1'), 'soak');
  const released: unknown[] = [];
  fleet.server.onSignal = (_, { name, given }) => name === 'releaseLease' && released.push(given);
  for (const granted of [false, true])
    await fleet.request(run, 'leaseAnswer', { group: 'c1', requestId: `${granted}`, granted });
  await fleet.pass(minuteMs);
  expect(released).toEqual([{ holder: run, requestId: 'true' }]);
});
