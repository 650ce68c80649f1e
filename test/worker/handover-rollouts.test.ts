/** What the handover reads from the histories of clusters and fleets. */
import { describe, expect, test } from 'vitest';

import type { EarlierRun } from '../../worker/control/handover/earlier-run.ts';
import { clusterRequest, fleetRequest } from '../../worker/control/handover/of-rollout.ts';
import {
  after,
  and,
  call,
  continuedWith,
  failedCall,
  namesOf,
  sent,
  signal,
  update,
  whole,
} from './earlier-runs.ts';

const line = (action: string) => call('audit', { action, by: 'ann' });

describe('a rollout [OPS-24]', () => {
  const unapproved = whole('open-cluster-unapproved');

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

describe('a cluster [OPS-24]', () => {
  const run = continuedWith(whole('open-cluster-unapproved'), {});
  const stop = line('stop');
  const report = (given: object) =>
    signal('memberReport', { member: 'n2', phase: 'copy', ...given });

  test.each([
    [{ n2: 'its migration failed' }, [report({ failed: true }), stop]],
    [
      { n2: 'a' },
      [report({ rollingBack: true, reason: 'a' }), report({ outcome: 'rolled-back' }), stop],
    ],
    [
      { n2: 'rolled-back' },
      [update('rollback', { member: 'n2' }), report({ outcome: 'rolled-back' })],
    ],
    [{ n2: 'its migration failed' }, [report({ failed: true }), stop, report({ phase: null })]],
    [{}, [report({ failed: true }), stop, report({})]],
    [{}, [report({ outcome: 'finalized' }), stop]],
    [{}, [report({ outcome: 'rolled-back' }), line('pause')]],
    [{}, [update('rollback', { member: null }), report({ outcome: 'rolled-back' })]],
    [{}, [update('skip', { member: 'n1' }), report({ outcome: 'rolled-back' })]],
    [{}, [stop, update('resume'), report({ outcome: 'rolled-back' })]],
    [
      {},
      [update('rollback', { member: 'n2' }), update('resume'), report({ outcome: 'rolled-back' })],
    ],
    [{}, [report({ failed: true }), update('resume'), stop]],
  ])('keeps the failed members %j, for which it has stopped (%#)', (failed, messages) => {
    expect(clusterRequest(and(run, ...messages)).handedOver?.failed).toEqual(failed);
  });

  test.each([
    [['resume'], [update('resume')]],
    [[], [update('resume'), line('resume')]],
    [['pause'], [line('pause'), update('pause')]],
    [['pause'], [update('pause'), line('resume')]],
    [['pause'], [update('pause', { by: 'bob' }), line('pause')]],
    [['abandon'], [update('abandon'), line('abandon'), call('keepRun')]],
    [['throttle'], [update('throttle'), failedCall('keepRun', 'store.unavailable')]],
    [[], [update('throttle'), call('keepRun')]],
    [['amend'], [update('amend'), call('keepRun'), line('amend')]],
    [
      ['amend', 'approve'],
      [update('amend'), update('approve')],
    ],
    [['rollback'], [update('complete'), update('rollback')]],
    [[], [update('rollback'), line('rollback'), call('keepRun')]],
    [[], [update('rollback', { member: 'n2' }), sent('memberOrder', { order: 'rollback' })]],
    [['rollback'], [update('rollback', { member: 'n2' }), sent('memberOrder', { order: 'pause' })]],
    [
      ['rollback'],
      [update('rollback', { member: null }), sent('memberOrder', { order: 'rollback' })],
    ],
    [[], [update('complete'), failedCall('checkFinalize', 'order.refused')]],
    [['complete'], [update('complete'), call('checkFinalize')]],
    [['complete'], [signal('clusterOrder', { order: 'complete' })]],
    [[], [signal('clusterOrder', { order: 'complete', isOfWave: true })]],
    [[], [signal('clusterOrder', { order: 'pause' })]],
    [[], [signal('clusterOrder', { order: 'resume' })]],
  ])('repeats the requests %j, which nobody else would repeat (%#)', (names, messages) => {
    expect(namesOf(clusterRequest(and(run, ...messages)))).toEqual(names);
  });

  test('repeats a resume of its fleet, and a refused finalize, if its code has not seen them', () => {
    const unseen = (...messages: Parameters<typeof and>[1][]) =>
      namesOf(clusterRequest({ ...and(run, ...messages), seenTo: 1 }));
    expect(unseen(signal('clusterOrder', { order: 'resume' }))).toEqual(['resume']);
    expect(unseen(update('complete'), failedCall('checkFinalize', 'order.refused', 2))).toEqual([
      'complete',
    ]);
  });

  const unstored = {
    rollsBackAll: true,
    bytesPerSecond: 5,
    members: [{ spec: { member: 'n1' }, isLeftOut: true }],
  };
  const entry = (action: string) => ({ entry: { action, by: 'ann', reason: '' } });

  test.each([
    [['approve'], { approvedBy: 'ann' }],
    [['complete'], { members: [{ ordered: { final: { by: 'ann', sentMs: null } } }] }],
    [[], { members: [{ ordered: { final: { by: 'ann', sentMs: 5 } } }] }],
    [['rollback', 'throttle', 'skip'], unstored],
    [['skip'], { ...unstored, storing: {} }],
    [[], { ...unstored, keeping: {} }],
    [['pause'], { log: { lines: ['pause', 'stop', 'abandon'].map(entry) } }],
    [['skip'], { log: { lines: [{ ...entry('x'), request: update('skip') }] } }],
  ])('repeats the requests %j, which only its state has (%#)', (names, state) => {
    expect(namesOf(clusterRequest(continuedWith(run, state)))).toEqual(names);
  });

  test('keeps the failures and the held leader that its state has, until a resume', () => {
    const stages = { n1: 'failed', n2: 'rolled-back', n3: 'soaking' };
    const stopped = continuedWith(run, {
      members: Object.entries(stages).map(([member, stage]) => ({ spec: { member }, stage })),
      transfer: { from: 'n3', round: { isHeld: true } },
      waiting: { kind: 'failed', reason: 'no space' },
    });
    expect(clusterRequest(stopped).handedOver).toEqual({
      requests: [],
      failed: { n1: 'failed', n2: 'rolled-back' },
      heldLeader: 'n3',
      preflight: 'no space',
    });
    const resumed = and(stopped, update('resume'), line('resume'));
    expect(clusterRequest(resumed).handedOver).toEqual({ requests: [], failed: {} });
    const moving = continuedWith(run, { transfer: { from: 'n3', round: {} } });
    expect(clusterRequest(moving).handedOver).toEqual({ requests: [], failed: {} });
  });

  const refusal = sent('clusterReport', { waiting: { kind: 'failed', reason: 'no space' } });

  test.each([
    ['no space', [call('preflight'), refusal]],
    [undefined, [call('preflight'), refusal, update('resume')]],
    [undefined, [call('preflight'), refusal, update('skip')]],
    [undefined, [call('preflight'), sent('start migrateReplica'), refusal]],
    [undefined, [sent('clusterReport', { waiting: { kind: 'approval', reason: '' } })]],
  ])('keeps the refusal of its checks that it has told its fleet: %s (%#)', (reason, messages) => {
    expect(clusterRequest(and(run, ...messages)).handedOver?.preflight).toBe(reason);
  });

  test('is resumed only if it has begun, and keeps its deadline and its newest fleet', () => {
    expect(clusterRequest(run)).toMatchObject({
      resume: { by: 'quorumshift (upgrade)' },
      deadlineAtMs: null,
    });
    expect(clusterRequest(run).needsSlot).toBeUndefined();
    const argument = { ...(whole('open-cluster-unapproved').argument as object), deadlineAtMs: 7 };
    const linked = and(
      { ...run, argument },
      signal('coordinateCluster', { coordinator: 'fleet/f' }),
    );
    expect(clusterRequest(linked)).toMatchObject({
      coordinator: 'fleet/f',
      needsSlot: true,
      deadlineAtMs: 7,
    });
    const { resume, needsSlot } = clusterRequest({ ...linked, isUnbegun: true });
    expect([resume, needsSlot]).toEqual([undefined, undefined]);
  });
});

describe('a fleet [OPS-24]', () => {
  const run = continuedWith(whole('fleet-approved-in-pause'), {});
  const ended = (outcome: string | null) =>
    signal('clusterReport', { cluster: 'a', outcome, reason: 'why' });
  const unstored = { skip: ['a'], rollback: { by: 'ann' }, bytesPerSecond: 5 };

  test.each([
    [['skip', 'rollback', 'throttle'], unstored, []],
    [[], { ...unstored, storing: {} }, []],
    [[], { ...unstored, keeping: {} }, []],
    [['stop'], { log: { lines: [{ entry: { action: 'stop', by: 'ann' } }] } }, []],
    [['stop'], {}, [update('stop'), update('approve')]],
    [[], {}, [update('stop'), line('stop')]],
    [[], {}, [update('complete'), line('complete')]],
  ])('repeats the requests %j, which the store lacks (%#)', (names, state, messages) => {
    expect(namesOf(fleetRequest(and(continuedWith(run, state), ...messages)))).toEqual(names);
  });

  test.each([
    [['pause', 'stop'], { paused: true, stopped: { by: 'ann', reason: 'a doubt' } }, []],
    [[], { paused: true, stopped: {} }, [update('resume'), line('resume')]],
    [
      ['stop'],
      {},
      [update('pause'), update('resume'), update('stop'), line('stop'), update('skip')],
    ],
    [[], {}, [update('stop')]],
  ])('keeps the holds %j, whose audit lines may name no run (%#)', (names, state, messages) => {
    const { holds } = fleetRequest(and(continuedWith(run, state), ...messages)).handedOver ?? {};
    expect(holds?.map(({ name }) => name)).toEqual(names);
  });

  test('repeats a finalize whose audit line its code has not seen', () => {
    expect(namesOf(fleetRequest({ ...and(run, update('complete')), seenTo: 1 }))).toEqual([
      'complete',
    ]);
  });

  const clusters = [
    { cluster: 'a', standing: 'failed', reason: 'old' },
    { cluster: 'b', standing: 'failed', retry: true },
    { cluster: 'c', standing: 'done' },
  ];

  test.each([
    [{ a: 'old' }, []],
    [{}, [update('resume')]],
    [{}, [ended(null)]],
    [{ a: 'it ended rolled-back: why' }, [ended('rolled-back')]],
    [{ a: 'it ended abandoned: why' }, [update('resume'), ended('abandoned')]],
    [{}, [ended('rolled-back'), update('resume')]],
  ])('keeps the failed clusters %j, until a resume (%#)', (failed, messages) => {
    const stopped = and(continuedWith(run, { clusters }), ...messages);
    expect(fleetRequest(stopped).handedOver?.failed).toEqual(failed);
  });

  const begun = (id: string) => call('audit', { action: 'begin-wave', id });
  const signed = update('approve', { signed: {} });
  const failure = signal('clusterReport', { stage: 'failed' });

  test.each([
    [3, { approvedWaves: 3 }, []],
    [3, { announcedWaves: 1 }, [begun('1'), begun('1'), begun('2'), line('pause')]],
    [2, {}, [call('keepRun', { run: { kind: 'fleet', begunWaves: 2 } })]],
    [1, {}, [update('approve'), begun('1')]],
    [2, {}, [begun('1'), signed, ended(null)]],
    [2, {}, [begun('1'), failure, update('approve')]],
    [1, {}, [begun('1'), failure, signed]],
  ])('counts %i approved waves, and never too many (%#)', (waves, state, messages) => {
    const request = fleetRequest(and(continuedWith(run, state), ...messages));
    expect(request.handedOver?.approvedWaves).toBe(waves);
  });
});
