/** What the handover reads from the histories of clusters and fleets. */
import { describe, expect, test } from 'vitest';

import type { ClusterCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { EarlierRun } from '../../worker/control/handover/earlier-run.ts';
import { clusterCheckpoint } from '../../worker/control/handover/earlier/of-cluster.ts';
import { fleetCheckpoint } from '../../worker/control/handover/earlier/of-fleet.ts';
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

describe('the handover of a rollout [OPS-24]', () => {
  const unapproved = whole('open-cluster-unapproved');

  test('an upgrade keeps a member’s failure, unless a resume followed it', () => {
    const failed = and(whole('open-cluster-failed'), {
      kind: 'signal',
      name: 'memberReport',
      given: { member: 'n2', outcome: 'rolled-back', reason: 'its probe failed' },
    });
    expect(clusterCheckpoint(failed).failed).toEqual({ n2: 'its probe failed' });
    const resumed = and(failed, { ...update('resume'), at: 20_000 });
    expect(clusterCheckpoint(resumed).failed).toEqual({});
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
  ])('an upgrade repeats the unstored requests %j of a cluster (%#)', (names, messages) => {
    expect(namesOf(clusterCheckpoint(and(unapproved, ...messages)))).toEqual(names);
  });

  test('an upgrade keeps the block on a leader that has stepped down twice, unless a resume followed [AVAIL-7]', () => {
    const transfer = call('transferLeadership', { replica: { member: 'n3' } });
    const held = and(unapproved, transfer, transfer, line('stop'));
    const failure = signal('memberReport', { member: 'n2', failed: true });
    expect(clusterCheckpoint(and(unapproved, transfer)).heldLeader).toBeUndefined();
    expect(
      clusterCheckpoint(and(unapproved, transfer, failure, line('stop'))).heldLeader,
    ).toBeUndefined();
    expect(clusterCheckpoint(held).heldLeader).toBe('n3');
    const resumed = and(held, { ...update('resume'), at: 20_000 });
    expect(clusterCheckpoint(resumed).heldLeader).toBeUndefined();
  });

  test('an upgrade keeps a failed preflight, so that it is not repeated', () => {
    const findings = [{ check: 'space', ok: false, measured: 'none' }];
    const refused = and(unapproved, call('preflight', {}, { findings }));
    const listed = { state: 'waiting-failed', at: 20_000 };
    expect(clusterCheckpoint({ ...refused, listed }).preflight?.reason).toBe('space: none');
    expect(clusterCheckpoint(unapproved).preflight?.reason).toBeUndefined();
  });

  test('the handover of a fleet’s cluster keeps its fleet and refers to its pinned configuration', () => {
    expect(clusterCheckpoint(whole('open-cluster-canary'))).toMatchObject({
      snapshot: expect.any(String),
      input: null,
      coordinator: 'fleet/stopped',
    });
  });

  test('an upgrade keeps the approval of a wave that has not begun, and approves no other wave', () => {
    const waves = (run: EarlierRun) => fleetCheckpoint(run).approvedWaves;
    const name = 'fleet-approved-in-pause';
    const approved = after(name, (one) => one.kind === 'update' && one.name === 'approve');
    expect(waves({ ...approved, messages: approved.messages.slice(0, -1) })).toBe(1);
    expect([waves(approved), waves(whole(name))]).toEqual([2, 2]);
  });
});

const waitsOf = ({ failed, heldLeader }: ClusterCheckpoint) => [failed, heldLeader];

describe('the handover of a cluster [OPS-24]', () => {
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
  ])('the handover of a cluster keeps the failed members %j (%#)', (failed, messages) => {
    expect(clusterCheckpoint(and(run, ...messages)).failed).toEqual(failed);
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
  ])('the handover of a cluster repeats the unfinished requests %j (%#)', (names, messages) => {
    expect(namesOf(clusterCheckpoint(and(run, ...messages)))).toEqual(names);
  });

  test('an upgrade repeats a fleet’s resume or a refused finalize that the workflow had not yet seen', () => {
    const unseen = (...messages: Parameters<typeof and>[1][]) =>
      namesOf(clusterCheckpoint({ ...and(run, ...messages), seenTo: 1 }));
    expect(unseen(signal('clusterOrder', { order: 'resume' }))).toEqual(['resume']);
    expect(unseen(update('complete'), failedCall('checkFinalize', 'order.refused', 2))).toEqual([
      'complete',
    ]);
  });

  const member = { spec: { member: 'n1' }, stage: 'soaking', reason: null };
  const unstored = {
    rollsBackAll: true,
    bytesPerSecond: 5,
    members: [{ ...member, isLeftOut: true }],
  };
  const entry = (action: string) => ({ entry: { action, by: 'ann', reason: '' } });

  test.each([
    [['approve'], { approvedBy: 'ann' }],
    [['complete'], { members: [{ ...member, ordered: { final: { by: 'ann', sentMs: null } } }] }],
    [[], { members: [{ ...member, ordered: { final: { by: 'ann', sentMs: 5 } } }] }],
    [['rollback', 'throttle', 'skip'], unstored],
    [['skip'], { ...unstored, storing: {} }],
    [[], { ...unstored, keeping: {} }],
    [
      [],
      {
        members: [
          { ...member, ordered: { final: { by: 'ann', sentMs: null, isAutomatic: true } } },
        ],
      },
    ],
    [['pause'], { log: { lines: ['pause', 'stop', 'abandon'].map(entry) } }],
    [['skip'], { log: { lines: [{ ...entry('x'), request: update('skip') }] } }],
  ])('an upgrade resends the requests %j pending in a cluster’s state (%#)', (names, state) => {
    expect(namesOf(clusterCheckpoint(continuedWith(run, state)))).toEqual(names);
  });

  test('an upgrade keeps the failures and held leader in a cluster’s state, unless a resume followed', () => {
    const stages = { n1: 'failed', n2: 'rolled-back', n3: 'soaking' };
    const stopped = continuedWith(run, {
      members: Object.entries(stages).map(([name, stage]) => ({
        spec: { member: name },
        stage,
        reason: null,
      })),
      transfer: { from: 'n3', round: { isHeld: true } },
    });
    expect(clusterCheckpoint(stopped)).toMatchObject({
      inbox: [],
      failed: { n1: 'failed', n2: 'rolled-back' },
      heldLeader: 'n3',
    });
    const refused = continuedWith(run, { waiting: { kind: 'failed', reason: 'no space' } });
    expect(clusterCheckpoint(refused).preflight?.reason).toBe('no space');
    const resumed = and(stopped, update('resume'), line('resume'));
    expect(waitsOf(clusterCheckpoint(resumed))).toEqual([{}, undefined]);
    const moving = continuedWith(run, { transfer: { from: 'n3', round: {} } });
    expect(waitsOf(clusterCheckpoint(moving))).toEqual([{}, undefined]);
  });

  const refusal = sent('clusterReport', { waiting: { kind: 'failed', reason: 'no space' } });

  test.each([
    ['no space', [call('preflight'), refusal]],
    [undefined, [call('preflight'), refusal, update('resume')]],
    [undefined, [call('preflight'), refusal, update('skip')]],
    [undefined, [call('preflight'), sent('start migrateReplica'), refusal]],
    [undefined, [sent('clusterReport', { waiting: { kind: 'approval', reason: '' } })]],
  ])('an upgrade finds a cluster’s preflight refusal: %s (%#)', (reason, messages) => {
    expect(clusterCheckpoint(and(run, ...messages)).preflight?.reason).toBe(reason);
  });

  test('the handover of a cluster keeps its deadline and the fleet that last adopted it', () => {
    expect(clusterCheckpoint(run)).toMatchObject({
      resumedBy: 'quorumshift (upgrade)',
      deadlineAtMs: null,
    });
    const argument = { ...(whole('open-cluster-unapproved').argument as object), deadlineAtMs: 7 };
    const linked = and(
      { ...run, argument },
      signal('coordinateCluster', { coordinator: 'fleet/f' }),
    );
    expect(clusterCheckpoint(linked)).toMatchObject({
      coordinator: 'fleet/f',
      deadlineAtMs: 7,
    });
  });
});

describe('the handover of a fleet [OPS-24]', () => {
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
  ])('an upgrade repeats a fleet’s unstored requests %j (%#)', (names, state, messages) => {
    expect(namesOf(fleetCheckpoint(and(continuedWith(run, state), ...messages)))).toEqual(names);
  });

  test.each([
    [['pause', 'stop'], { paused: true, stopped: { by: 'ann', reason: 'a doubt' } }, []],
    [[], { paused: true, stopped: { by: 'ann' } }, [update('resume'), line('resume')]],
    [
      ['stop'],
      {},
      [
        update('pause'),
        line('pause'),
        update('resume'),
        line('resume'),
        update('stop'),
        line('stop'),
      ],
    ],
    [['stop'], {}, [update('stop')]],
  ])('an upgrade keeps the holds %j logged without a run (%#)', (names, state, messages) => {
    const nameless = and(
      continuedWith(run, state),
      call('audit', { id: 'fleet/f/start' }),
      ...messages,
    );
    const holds = namesOf(fleetCheckpoint(nameless)).filter((name) => name !== 'skip');
    expect([...new Set(holds)]).toEqual(names);
  });

  test('the handover of a fleet repeats a finalize that its workflow had not yet seen', () => {
    expect(namesOf(fleetCheckpoint({ ...and(run, update('complete')), seenTo: 1 }))).toEqual([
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
  ])('the handover of a fleet keeps the failed clusters %j (%#)', (failed, messages) => {
    const stopped = and(continuedWith(run, { clusters }), ...messages);
    expect(fleetCheckpoint(stopped).failed).toEqual(failed);
  });

  const begun = (id: string) => call('audit', { action: 'begin-wave', id });
  const signed = update('approve', { signed: {} });
  const failure = signal('clusterReport', { cluster: 'a', stage: 'failed' });

  test.each([
    [3, { approvedWaves: 3 }, []],
    [3, { announcedWaves: 1 }, [begun('1'), begun('1'), begun('2'), line('pause')]],
    [2, {}, [call('keepRun', { run: { kind: 'fleet', begunWaves: 2 } })]],
    [1, {}, [update('approve'), begun('1')]],
    [2, {}, [begun('1'), signed, ended(null)]],
    [2, {}, [begun('1'), failure, update('approve')]],
    [1, {}, [begun('1'), failure, signed]],
  ])('the handover of a fleet counts exactly %i approved waves (%#)', (waves, state, messages) => {
    const request = fleetCheckpoint(and(continuedWith(run, state), ...messages));
    expect(request.approvedWaves).toBe(waves);
  });
});
