/**
 * What the handover reads from the histories that 0.15.0 wrote. A history that is cut after an
 * event is what an upgrade at that moment finds.
 */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { defaultPayloadConverter } from '@temporalio/common';
import proto from '@temporalio/proto';
import { describe, expect, test } from 'vitest';

import { earlierTaskQueues, previousTaskQueue } from '../../core/ids.ts';
import { inputDigest as digestOf } from '../../schemas/input-digest.ts';
import {
  earlierRun,
  type EarlierRun,
  type Message,
} from '../../worker/control/handover/earlier-run.ts';
import { lockRequest } from '../../worker/control/handover/of-lock.ts';
import { migrationRequest } from '../../worker/control/handover/of-migration.ts';
import { clusterRequest, fleetRequest } from '../../worker/control/handover/of-rollout.ts';
import { scheduledRequest, watcherRequest } from '../../worker/control/handover/of-schedule.ts';
import { successorOf } from '../../worker/control/handover/successor.ts';

const { History } = proto.temporal.api.history.v1;

function eventsOf(name: string) {
  const text = gunzipSync(readFileSync(`test/histories/952c719/${name}.json.gz`)).toString();
  return History.fromObject(JSON.parse(text) as object).events;
}

const whole = (name: string): EarlierRun => earlierRun(name, eventsOf(name));

/** The run as it was after the first message that matches. */
function after(name: string, matches: (message: Message<Record<string, unknown>>) => boolean) {
  const { messages } = whole(name);
  const found = (messages as Message<Record<string, unknown>>[]).find(matches);
  expect(found, String(matches)).toBeDefined();
  return earlierRun(name, eventsOf(name).slice(0, found?.at));
}

/** Adds messages that the run's code has seen. */
function and(run: EarlierRun, ...more: (Pick<Message, 'kind' | 'name'> & Partial<Message>)[]) {
  const added = more.map((one, i) => ({ given: {}, atMs: 0, at: 10_000 + 10 * i, ...one }));
  return { ...run, seenTo: Infinity, messages: [...run.messages, ...added] };
}

const update = (name: string, given: object = {}) =>
  ({ kind: 'update', name, given: { operationId: name, by: 'ann', ...given } }) as const;

const call = (name: string, given: object = {}, result: unknown = null) =>
  ({ kind: 'call', name, given, end: { at: 0, atMs: 0, result } }) as const;

const namesOf = (request: { readonly handedOver?: { requests: readonly { name: string }[] } }) =>
  request.handedOver?.requests.map(({ name }) => name);

describe('a migration [OPS-24]', () => {
  const failed = whole('open-replica-failed-n2');
  const soaking = whole('open-replica-soaking-n2');

  test('keeps its rollout, its last step and its failure, until a resume', () => {
    expect(migrationRequest(failed)).toMatchObject({
      coordinator: 'cluster/failed',
      roster: { cluster: 'failed' },
      lastSeen: { step: 'start' },
      handedOver: { failure: { phase: 'probe', problem: { code: 'hook.failed' } } },
    });
    expect(migrationRequest(and(failed, update('resume'))).handedOver?.failure).toBeUndefined();
  });

  test('shows its failure without reports too, once it has decided to wait', () => {
    const single = { ...failed, messages: failed.messages.filter(({ kind }) => kind !== 'sent') };
    expect(migrationRequest(single).handedOver?.failure?.problem.code).toBe('hook.failed');
    const seenTo = single.messages.find(({ end }) => end?.failure)?.end?.at ?? 0;
    expect(migrationRequest({ ...single, seenTo }).handedOver?.failure).toBeUndefined();
  });

  test('keeps the start of its soak, and counts no time without probes', () => {
    const { input, handedOver } = migrationRequest(soaking);
    const startedMs = soaking.messages.find(({ name }) => name === 'probe')?.end?.atMs ?? 0;
    expect(handedOver).toEqual({ requests: [], soak: { startedMs, watchedMs: startedMs } });
    const policy = { ...input.policy, probeEverySeconds: 60, soakSeconds: 3600 };
    const probed = { ...input, policy };
    const argument = { input: probed, inputDigest: digestOf(probed) };
    const probes = [60, 120, 1_000, 1_060].map((seconds) => {
      const atMs = startedMs + seconds * 1000;
      return { ...call('checkSoak'), atMs, end: { at: 0, atMs, result: {} } };
    });
    expect(migrationRequest(and({ ...soaking, argument }, ...probes)).handedOver?.soak).toEqual({
      startedMs,
      watchedMs: startedMs + 1_060_000,
      unwatchedMs: 880_000,
    });
  });

  test.each([
    [['complete'], [update('complete')]],
    [['pause'], [update('pause')]],
    [[], [update('pause'), call('setControl')]],
    [['rollback'], [update('complete'), update('rollback')]],
    [
      [],
      [update('rollback'), call('decideRollback', {}, { result: { outcome: 'done', info: {} } })],
    ],
    [[], [update('rollback'), update('cancelRollback')]],
    [[], [{ kind: 'signal', name: 'memberOrder', given: { order: 'rollback' } } as const]],
    [['pause'], [{ kind: 'signal', name: 'cancel' } as const]],
  ])('repeats %j, which its machine has not got (%#)', (names, messages) => {
    expect(namesOf(migrationRequest(and(soaking, ...messages)))).toEqual(names);
  });

  test('takes the same from the state with which it has continued as new', () => {
    const { input, inputDigest } = migrationRequest(soaking);
    const problem = { kind: 'failed', reason: 'it differs', remedy: 'roll back' };
    const state = {
      input,
      inputDigest,
      rollout: { coordinator: null },
      view: { phase: 'soak' },
      soak: { startedMs: 5, watchedMs: 9 },
      complete: { by: 'ann', reason: '' },
      problem,
    };
    expect(migrationRequest({ ...soaking, argument: { state }, messages: [] })).toMatchObject({
      handedOver: {
        requests: [{ name: 'complete', given: { by: 'ann' } }],
        failure: { phase: 'soak', problem },
        soak: { startedMs: 5, watchedMs: 9 },
      },
    });
  });
});

describe('a rollout [OPS-24]', () => {
  const unapproved = whole('open-cluster-unapproved');
  const line = (action: string) => call('audit', { action, by: 'ann' });

  test('keeps a failed member, until a resume', () => {
    const failed = and(whole('open-cluster-failed'), {
      kind: 'signal',
      name: 'memberReport',
      given: { member: 'n2', outcome: 'rolled-back', reason: 'its probe failed' },
    });
    expect(clusterRequest(failed).handedOver?.failed).toEqual({ n2: 'its probe failed' });
    const resumed = and(failed, { ...update('resume'), at: 20_000 });
    expect(clusterRequest(resumed).handedOver?.failed).toEqual({});
  });

  test.each([
    [[], []],
    [['approve'], [update('approve'), line('approve')]],
    [[], [update('approve'), update('amend'), call('keepRun')]],
    [['pause'], [update('pause')]],
    [[], [update('pause'), line('pause')]],
    [['skip'], [update('skip', { member: 'n1' }), line('skip')]],
    [[], [update('skip', { member: 'n1' }), line('skip'), call('keepRun')]],
    [['complete'], [update('complete'), line('complete')]],
    [
      [],
      [
        update('complete'),
        { kind: 'sent', name: 'memberOrder', given: { order: 'complete' } } as const,
      ],
    ],
  ])('repeats %j, which the store lacks (%#)', (names, messages) => {
    expect(namesOf(clusterRequest(and(unapproved, ...messages)))).toEqual(names);
  });

  test('lets no leader step down a third time, until a resume [AVAIL-7]', () => {
    const reason = 'n3 is the leader again after each step-down';
    const held = and(unapproved, call('audit', { action: 'stop', reason }));
    expect(clusterRequest(held).handedOver?.heldLeader).toBe('n3');
    const resumed = and(held, { ...update('resume'), at: 20_000 });
    expect(clusterRequest(resumed).handedOver?.heldLeader).toBeUndefined();
  });

  test('does not repeat a preflight that has failed', () => {
    const findings = [{ check: 'space', ok: false, measured: 'none' }];
    const refused = and(unapproved, call('preflight', {}, { findings }));
    const listed = { state: 'waiting-failed', at: 20_000 };
    expect(clusterRequest({ ...refused, listed }).handedOver?.preflight).toBe('space: none');
    expect(clusterRequest(unapproved).handedOver?.preflight).toBeUndefined();
  });

  test('has a slot in its fleet only after the fleet grants a new one', () => {
    expect(clusterRequest(whole('open-cluster-canary'))).toMatchObject({
      rollout: { kind: 'snapshot' },
      coordinator: 'fleet/stopped',
      needsSlot: true,
    });
  });

  test('keeps the approval of a wave that has not begun, and approves no other', () => {
    const waves = (run: EarlierRun) => fleetRequest(run).handedOver?.approvedWaves;
    const name = 'fleet-approved-in-pause';
    const approved = after(name, (one) => one.kind === 'update' && one.name === 'approve');
    expect(waves({ ...approved, messages: approved.messages.slice(0, -1) })).toBe(1);
    expect([waves(approved), waves(whole(name))]).toEqual([2, 2]);
  });
});

test('a lock keeps its holder until the release [OPS-24] [I14]', () => {
  const holders = (run: EarlierRun) =>
    lockRequest(run, 0).handedOver?.holders.map(({ holder }) => holder);
  expect(holders(whole('open-group-failed'))).toEqual(['replica/failed/n2']);
  expect(holders(whole('open-group-soaking'))).toEqual([]);
  const asked = after('open-group-soaking', ({ name }) => name === 'acquireLease');
  expect(lockRequest(asked, 0)).toMatchObject({
    isUnsure: false,
    handedOver: { holders: [], queue: [{ holder: 'replica/soaking/n2' }] },
  });
});

test('a schedule’s run begins no second rollout, and a missed run is reported once [OPS-24]', () => {
  const dueAt = new Date('2030-01-02T03:04:05Z');
  const waiting = after('scheduled-fleet', ({ name }) => name === 'describeRuns');
  expect(scheduledRequest(waiting, dueAt)).toMatchObject({ rolloutId: 's20300102T030405Z' });
  expect(scheduledRequest(waiting, dueAt).beganAs).toBeUndefined();
  expect(scheduledRequest(whole('scheduled-fleet'), dueAt).beganAs).toMatch(/^s20/);
  const seen = and(whole('open-schedule-weekly'), call('describeSchedule', {}, { missed: 2 }));
  expect(watcherRequest(seen, { late: 1 })).toMatchObject({ told: 0, late: 1 });
  expect(watcherRequest(and(seen, call('notify')), {}).told).toBe(2);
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
  ])('is continued after any event of %s', (name) => {
    const events = eventsOf(name);
    for (let count = 1; count < events.length; count += 7)
      expect([count, fateOf(earlierRun(name, events.slice(0, count)))]).toEqual([count, 'request']);
  });

  test('is refused if a command that is too old has just started it', () => {
    const started = earlierRun('', eventsOf('open-cluster-soaking').slice(0, 2));
    const { site: _site, ...argument } = started.argument as { site: object };
    expect(fateOf(started)).toBe('request');
    expect(fateOf(started, earlierTaskQueues[0])).toBe('refused');
    expect(fateOf({ ...started, argument })).toBe('refused');
    expect(fateOf({ ...whole('open-cluster-soaking'), argument })).toBe('request');
  });

  test('is left as it is if its input cannot be read', () => {
    const [first, ...later] = eventsOf('open-replica-soaking-n2');
    const input = { payloads: [defaultPayloadConverter.toPayload({ input: { host: 'm1' } })] };
    const attributes = { ...first?.workflowExecutionStartedEventAttributes, input };
    const events = [{ ...first, workflowExecutionStartedEventAttributes: attributes }, ...later];
    expect(fateOf(earlierRun('', events))).toBe('stranded');
  });
});
