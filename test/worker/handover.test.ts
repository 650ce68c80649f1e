/** What the handover reads from the histories of migrations, locks and schedules. */
import { defaultPayloadConverter } from '@temporalio/common';
import { describe, expect, test } from 'vitest';

import { controlTaskQueue, earlierTaskQueues, previousTaskQueue } from '../../core/ids.ts';
import { inputDigest as digestOf } from '../../schemas/input-digest.ts';
import { earlierRun, type EarlierRun } from '../../worker/control/handover/earlier-run.ts';
import { lockCheckpoint } from '../../worker/control/handover/earlier/of-lock.ts';
import { migrationCheckpoint } from '../../worker/control/handover/earlier/of-migration.ts';
import {
  scheduledCheckpoint,
  watcherCheckpoint,
} from '../../worker/control/handover/earlier/of-schedule.ts';
import { successorOf } from '../../worker/control/handover/successor.ts';
import {
  after,
  and,
  call,
  continuedWith,
  eventsOf,
  failedCall,
  namesOf,
  sent,
  signal,
  update,
  whole,
} from './earlier-runs.ts';
import { earlierDecision } from '../../core/decisions/decision.ts';
import { holdsOf } from '../../core/decisions/ledger.ts';

const pauseOf = (by: string) => ({ kind: 'paused', by, reason: '' });

describe('the handover of a migration [OPS-24]', () => {
  const failed = whole('open-replica-failed-n2');
  const soaking = whole('open-replica-soaking-n2');

  test('an upgrade keeps a migration’s rollout and last step, and its failure unless a resume followed', () => {
    expect(migrationCheckpoint(failed)).toMatchObject({
      rollout: { coordinator: 'cluster/failed', roster: { cluster: 'failed' } },
      lastSeen: { step: 'start' },
      progress: { failure: { phase: 'probe', problem: { code: 'hook.failed' } } },
    });
    expect(migrationCheckpoint(and(failed, update('resume'))).progress.failure).toBeUndefined();
  });

  test('an upgrade keeps a single migration’s failure once the workflow has seen it', () => {
    const single = { ...failed, messages: failed.messages.filter(({ kind }) => kind !== 'sent') };
    expect(migrationCheckpoint(single).progress.failure?.problem.code).toBe('hook.failed');
    const seenTo = single.messages.find(({ end }) => end?.failure)?.end?.at ?? 0;
    expect(migrationCheckpoint({ ...single, seenTo }).progress.failure).toBeUndefined();
  });

  test('an upgrade keeps the start of a soak, and does not count the time without probes', () => {
    const { start, progress } = migrationCheckpoint(soaking);
    const { input } = start;
    const startedMs = soaking.messages.find(({ name }) => name === 'probe')?.end?.atMs ?? 0;
    expect(progress).toEqual({ soak: { startedMs, watchedMs: startedMs, unwatchedMs: 0 } });
    const policy = { ...input.policy, probeEverySeconds: 60, soakSeconds: 3600 };
    const probed = { ...input, policy };
    const argument = { input: probed, inputDigest: digestOf(probed) };
    const probes = [60, 120, 1_000, 1_060].map((seconds) => {
      const atMs = startedMs + seconds * 1000;
      return { ...call('checkSoak'), atMs, end: { at: 0, atMs, result: {} } };
    });
    expect(migrationCheckpoint(and({ ...soaking, argument }, ...probes)).progress.soak).toEqual({
      startedMs,
      watchedMs: startedMs + 1_060_000,
      unwatchedMs: 880_000,
    });
  });

  test.each([
    [['complete'], [update('complete')]],
    [['rollback'], [update('complete'), update('rollback')]],
    [
      [],
      [
        update('rollback'),
        call('decideRollback', {}, { result: { did: 'soak', outcome: 'done', info: {} } }),
      ],
    ],
    [[], [update('rollback'), update('cancelRollback')]],
    [[], [signal('memberOrder', { order: 'rollback' })]],
    [['pause'], [{ kind: 'signal', name: 'cancel' } as const]],
    [[], [signal('cancel'), signal('memberOrder', { order: 'rollback' })]],
    [['complete'], [signal('memberOrder', { order: 'complete' })]],
    [['abandon'], [signal('memberOrder', { order: 'abandon' })]],
    [['complete'], [update('rollback'), update('complete')]],
    [['cancelRollback'], [update('cancelRollback')]],
    [['rollback'], [update('rollback'), failedCall('decideRollback', 'host.unreachable')]],
    [[], [update('complete', { migrationId: 'another' })]],
    [['abandon'], [update('complete'), update('abandon'), failedCall('finalize', 'order.refused')]],
  ])('an upgrade resends the requests %j that never reached the agent (%#)', (names, messages) => {
    expect(namesOf(migrationCheckpoint(and(soaking, ...messages)))).toEqual(names);
  });

  const bare = continuedWith(soaking, { view: { phase: 'copy' } });
  const read = call('readBinding');
  const step = (outcome: string) =>
    call('validate', {}, { result: { did: 'validate', outcome, info: {} } });
  const told = (kind: string) =>
    sent('memberReport', { waiting: { kind, reason: 'told', remedy: '' } });

  test.each([
    [{ code: 'hook.failed' }, [failedCall('stop', 'hook.failed'), read]],
    [{ remedy: 'fix the cause, then resume' }, [failedCall('stop', 'TypeError'), read]],
    [undefined, [failedCall('stop', 'hook.failed')]],
    [undefined, [read, failedCall('stop', 'hook.failed', 20_000)]],
    [undefined, [failedCall('stop', 'host.unreachable'), read]],
    [undefined, [failedCall('soak-validate', 'hook.failed'), read]],
    [undefined, [failedCall('stop', 'hook.failed'), read, told('approval')]],
    [{ code: 'hook.failed' }, [failedCall('stop', 'hook.failed'), read, sent('memberReport')]],
    [
      { code: 'hook.failed' },
      [told('approval'), failedCall('stop', 'hook.failed', 20_000), { ...read, at: 20_001 }],
    ],
    [
      { code: 'hook.failed' },
      [update('resume'), failedCall('stop', 'hook.failed', 20_000), { ...read, at: 20_001 }],
    ],
    [{ kind: 'held', reason: 'told' }, [told('held')]],
    [{ kind: 'failed' }, [told('failed'), update('pause')]],
    [{ reason: 'validate has ended as "different"' }, [step('different')]],
    [undefined, [step('done')]],
    [{ code: 'replica.changed-by-hand' }, [call('checkSoak', {}, { isRepair: true })]],
    [undefined, [call('checkSoak', {}, {})]],
  ])('an upgrade keeps the failure %j if it needs an operator (%#)', (problem, messages) => {
    const found = migrationCheckpoint(and(bare, ...messages)).progress.failure?.problem;
    expect(found).toEqual(problem && expect.objectContaining(problem));
  });

  test('an upgrade drops a step’s failure if the migration is listed as running again', () => {
    const failureIn = (state: string) =>
      migrationCheckpoint({ ...and(bare, step('different')), listed: { state, at: 1 } }).progress
        .failure;
    expect([failureIn('waiting-failed')?.phase, failureIn('running')]).toEqual(['copy', undefined]);
    expect(whole('open-replica-failed-n2').listed?.state).toBe('waiting-failed');
  });

  test.each([
    [['approveCutover'], { approval: {} }],
    [[], { approval: {}, rollout: { coordinator: 'cluster/soaking' } }],
    [['rollback'], { rollback: {} }],
    [['abandon'], { rollback: {}, abandon: {}, view: { phase: 'discard', rollingBack: true } }],
  ])('an upgrade resends the requests %j pending in a migration’s state (%#)', (names, state) => {
    expect(namesOf(migrationCheckpoint(continuedWith(soaking, state)))).toEqual(names);
  });

  const ofAnn = { ...pauseOf('ann'), atMs: 5 };
  const annsId = earlierDecision('paused', '', ofAnn).id;
  const byAnn = update('pause', { by: 'ann' });
  const toldMachine = call('setControl', { heldBy: [ofAnn] });

  test.each<[string[], object, Parameters<typeof and>[1][]]>([
    [['an operator'], { paused: true }, []],
    [['bob', 'ann'], { paused: true, holds: [ofAnn, { ...pauseOf('bob'), atMs: 6 }] }, []],
    [[], { paused: false, holds: [ofAnn] }, []],
    [['ann'], {}, [byAnn]],
    [['ann'], {}, [byAnn, call('setControl')]],
    [['ann'], {}, [byAnn, toldMachine]],
    [[], {}, [byAnn, toldMachine, update('resume')]],
    [[], {}, [byAnn, toldMachine, update('resume', { lift: [annsId] })]],
    [
      ['ann'],
      {},
      [byAnn, toldMachine, signal('memberOrder', { order: 'resume', liftsOnlyOwn: true })],
    ],
    [['cluster/soaking'], {}, [signal('memberOrder', { order: 'pause' })]],
  ])('the handover of a migration keeps the pauses of %j (%#)', (authors, state, messages) => {
    const run = continuedWith(soaking, { paused: false, ...state });
    const { decisions } = migrationCheckpoint(and(run, ...messages));
    expect(holdsOf(decisions, 'replica/soaking/n2').map(({ by }) => by)).toEqual(authors);
  });

  test('an upgrade remembers that a pause was lifted while the machine still has that pause', () => {
    const { decisions } = migrationCheckpoint(and(soaking, byAnn, toldMachine, update('resume')));
    expect(decisions).toMatchObject([{ kind: 'lifted', ends: [annsId] }]);
  });

  test('an upgrade reads the finalize, failure and soak from a migration that has continued as new', () => {
    const problem = { kind: 'failed', reason: 'it differs', remedy: 'roll back' };
    const state = {
      view: { phase: 'soak' },
      soak: { startedMs: 5, watchedMs: 9 },
      complete: { by: 'ann', reason: '' },
      problem,
    };
    expect(migrationCheckpoint(continuedWith(soaking, state))).toMatchObject({
      inbox: [{ name: 'complete', given: { by: 'ann' } }],
      progress: {
        failure: { phase: 'soak', problem },
        soak: { startedMs: 5, watchedMs: 9 },
      },
    });
  });
});

const asking = {
  migrationId: 'm',
  replica: { cluster: 'kv', member: 'a' },
  host: 'm1',
  agentId: '',
  standalone: false,
};
const granted = signal('acquireLease', {
  ...asking,
  holder: 'a',
  requestId: '1',
  isRejoining: true,
});

test('the handover of a group’s lock keeps its holder until that has released it [OPS-24] [I14]', () => {
  const holders = (run: EarlierRun) => lockCheckpoint(run).holders.map(({ holder }) => holder);
  expect(holders(whole('open-group-failed'))).toEqual(['replica/failed/n2']);
  expect(holders(whole('open-group-soaking'))).toEqual([]);
  const asked = after('open-group-soaking', ({ name }) => name === 'acquireLease');
  expect(lockCheckpoint(asked)).toMatchObject({
    sureAtMs: 0,
    holders: [],
    queue: [{ holder: 'replica/soaking/n2' }],
  });
});

test.each([
  [[], ['a'], [signal('acquireLease', { ...asking, holder: 'a', requestId: '1' })]],
  [['a'], [], [granted, signal('acquireLease', { ...asking, holder: 'a', requestId: '1' })]],
  [['a'], ['a'], [granted, signal('acquireLease', { ...asking, holder: 'a', requestId: '2' })]],
  [['a'], [], [granted, signal('releaseLease', { holder: 'a', requestId: 'earlier' })]],
  [[], [], [granted, signal('releaseLease', { holder: 'a', requestId: '1' })]],
])(
  'the handover of a group’s lock finds the holders %j and the queue %j (%#) [I14]',
  (held, queued, messages) => {
    const run = and(continuedWith(whole('open-group-soaking'), {}), ...messages);
    const { holders, queue } = lockCheckpoint(run);
    expect([holders, queue].map((all) => all.map(({ holder }) => holder))).toEqual([held, queued]);
  },
);

test('after a handover, a schedule starts no second rollout and reports a missed run only once [OPS-24]', () => {
  const dueAt = new Date('2030-01-02T03:04:05Z');
  const waiting = after('scheduled-fleet', ({ name }) => name === 'describeRuns');
  expect(scheduledCheckpoint(waiting, dueAt)).toMatchObject({ rolloutId: 's20300102T030405Z' });
  expect(scheduledCheckpoint(waiting, dueAt).beganAs).toBeUndefined();
  expect(scheduledCheckpoint(whole('scheduled-fleet'), dueAt).beganAs).toMatch(/^s20/);
  const seen = and(whole('open-schedule-weekly'), call('describeSchedule', {}, { missed: 2 }));
  expect(watcherCheckpoint(seen, { late: 1 })).toMatchObject({ told: 0, late: 1 });
  expect(watcherCheckpoint(and(seen, call('notify')), {}).told).toBe(2);
  expect(watcherCheckpoint(and(seen, call('describeRuns')), {}).told).toBe(0);
  expect(watcherCheckpoint(and(seen, { kind: 'call', name: 'notify' }), {}).told).toBe(0);
  const late = and(
    seen,
    { ...signal('lateRun'), at: 20_000 },
    { ...signal('lateRun'), at: 20_002 },
  );
  expect(namesOf(watcherCheckpoint({ ...late, seenTo: 20_001 }, {}))).toEqual(['lateRun']);
});

describe('a run on an earlier task queue [OPS-24]', () => {
  const fateOf = (run: EarlierRun, taskQueue = previousTaskQueue) =>
    successorOf(run, { taskQueue }, 0).is;

  test.each([
    'validation-failed',
    'rolled-back-from-soak',
    'live-rolled-back-from-soak',
    'signed-replica',
    'cluster-audited',
    'fleet-audited',
    'group-lease',
  ])('the handover accepts the history %s when it is cut short', (name) => {
    const events = eventsOf(name);
    for (let count = 1; count < events.length; count += 7)
      expect([count, fateOf(earlierRun(name, events.slice(0, count)))]).toEqual([count, 'request']);
  });

  test('the handover refuses a run that an outdated command has just started', () => {
    const started = earlierRun('', eventsOf('open-cluster-soaking').slice(0, 2));
    const { site: _site, ...argument } = started.argument as { site: object };
    expect(fateOf(started)).toBe('request');
    expect(fateOf(started, earlierTaskQueues[0])).toBe('refused');
    expect(fateOf({ ...started, argument })).toBe('refused');
    expect(fateOf({ ...started, argument }, controlTaskQueue)).toBe('request');
    const watcher = earlierRun('', eventsOf('open-schedule-weekly').slice(0, 2));
    expect(fateOf({ ...watcher, isFromClient: true }, earlierTaskQueues[0])).toBe('request');
    expect(fateOf({ ...whole('open-cluster-soaking'), argument })).toBe('request');
  });

  test('the handover leaves a run untouched if its input cannot be read', () => {
    const [first, ...later] = eventsOf('open-replica-soaking-n2');
    const input = { payloads: [defaultPayloadConverter.toPayload({ input: { host: 'm1' } })] };
    const attributes = { ...first?.workflowExecutionStartedEventAttributes, input };
    const events = [{ ...first, workflowExecutionStartedEventAttributes: attributes }, ...later];
    expect(fateOf(earlierRun('', events))).toBe('stranded');
  });
});
