/** Races between a fleet's requests, reports and calls. */
import { describe, expect, test } from 'vitest';

import type { Decision, DecisionKind } from '../../../core/decisions/decision.ts';
import type { FleetCluster } from '../../../workflows/fleet/clusters.ts';
import type { FleetLog } from '../../../workflows/fleet/requests.ts';
import type { ClusterRollouts } from '../../../workflows/fleet/rollouts.ts';
import type { FleetState } from '../../../workflows/fleet/state.ts';
import type { Begun, Described } from '../../workflows/fleet-states.ts';
import type { WorkflowRun } from '../temporal/workflow-run.ts';
import { inWorkflow } from './in-workflow.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

const { fail } = await import('../../../core/errors.ts');
const { decisionOf, liftOf } = await import('../../../core/decisions/decision.ts');
const { rollbackOf, stopOf } = await import('../../../workflows/fleet/state.ts');
const { fleetActions } = await import('../../../workflows/fleet/actions.ts');
const { fleetLine } = await import('../../../workflows/fleet/audit-lines.ts');
const requests = await import('../../../workflows/fleet/requests.ts');
const { receiveReport } = await import('../../../workflows/fleet/results.ts');
const children = await import('../../../workflows/fleet/rollouts.ts');
const { readStored, storedFleet } = await import('../../../workflows/fleet/checkpoint.ts');
const { AuditLog } = await import('../../../workflows/shared/audit-log.ts');
const { Outbox } = await import('../../../workflows/shared/outbox.ts');
const { applyRequest } = await import('../../../workflows/shared/requests.ts');
const { report } = await import('../../workflows/fleet-rows.ts');
const { continuation, decision, described, ordersOf, unread } =
  await import('../../workflows/fleet-states.ts');
const { condition } = await import('../boundaries/temporal-workflow.ts');

const prod = 'fleet/prod';
const operation = { ...decision, operationId: '1' };
const signed = { start: 'a signed text' };
/** No cluster begins in the first hour. */
const closed: Setting = { shape: 'binary', windows: [{ from: '01:00', to: '02:00' }] };

/** The state of the scripted fleet's rollout. Its first cluster is `c1`. */
function stateOf({ clusters = [], ...given }: Described): FleetState {
  const named = clusters.map((one, n) => ({ cluster: `c${n + 1}`, heardMs: Date.now(), ...one }));
  const state = described({ ...given, clusters: named, startedMs: Date.now() });
  const request = { ...state.request, fleet: 'prod', rolloutId: 'r1', snapshot: 'a digest' };
  return Object.assign(state, { request, subject: prod });
}

type Asked = Parameters<FleetLog['accept']>[1];

interface Parts {
  readonly state: FleetState;
  readonly member: FleetCluster;
  readonly rollouts: ClusterRollouts;
  readonly log: FleetLog;
  readonly run: WorkflowRun;
}

/** Runs `work` in place of the fleet's loop. @returns the state, and the signals to `c1` */
async function act(
  fleet: ScriptedFleet,
  given: Described,
  work: (parts: Parts) => unknown,
): Promise<{ state: FleetState; sent: string[] }> {
  const state = stateOf({ clusters: [{}], ...given });
  const sent: string[] = [];
  fleet.server.onSignal = (to, { name, given: message }) => {
    const { order = name, site } = message as { order?: string; site?: { allow: string[] } };
    if (to === 'cluster/c1') sent.push([order, ...(site?.allow ?? [])].join(' '));
  };
  await inWorkflow(fleet, prod, async (run) => {
    const rollouts = new children.ClusterRollouts(state, new Outbox());
    const apply = (asked: Asked): void => applyRequest(state, requests.fleetRequests, asked);
    const log: FleetLog = new AuditLog(state, apply, () => false);
    await work({ state, member: state.clusters[0] as FleetCluster, rollouts, log, run });
    await condition(() => rollouts.areDelivered);
  });
  return { state, sent };
}

/** Starts the rollout of `c1`, which touches no machine because its agents are down. */
async function withCluster(): Promise<ScriptedFleet> {
  const fleet = await openFleet(closed);
  for (const host of ['m1', 'm2', 'm3']) fleet.break(`agent ${host}`);
  fleet.rollOut('cluster');
  return fleet;
}

describe('a cluster that is found running [OPS-6]', () => {
  const end = (state: FleetState, outcome: 'finalized' | 'abandoned'): void =>
    receiveReport(state, report(1, { rolloutId: 'r1', outcome }), Date.now());

  test.each([
    ['finalized', 'during the look-up', { standing: 'ended', absent: false }],
    ['abandoned', 'during the look-up', { standing: 'failed', absent: true }],
    ['abandoned', 'before the answer to the start', { standing: 'failed', absent: true }],
  ] as const)('a fleet keeps the outcome %s, reported %s', async (outcome, when, expected) => {
    const { state, sent } = await act(await withCluster(), {}, async (parts) => {
      const started = parts.rollouts.start(parts.member);
      if (when === 'during the look-up') await condition(() => parts.member.standing === 'foreign');
      end(parts.state, outcome);
      await started;
    });
    expect(state.clusters).toMatchObject([{ ...expected, retry: false, lost: 0 }]);
    expect(sent).toEqual([]);
  });

  test.each(['r1', 'another'])('a cluster is retried if its rollout %s just ended', async (id) => {
    const fleet = await withCluster();
    Object.assign(fleet.server.memoOf('cluster/c1') ?? {}, { rolloutId: id });
    const { state, sent } = await act(fleet, {}, async ({ rollouts, member }) => {
      const started = rollouts.start(member);
      await condition(() => member.standing === 'foreign');
      fleet.server.terminate('cluster/c1');
      await started;
    });
    expect(state.clusters).toMatchObject([{ retry: true, absent: true, lost: 1, mayBeDown: true }]);
    expect(sent).toEqual([]);
  });

  test('a fleet sends no queued order to a cluster that turns out to belong to another rollout', async () => {
    const fleet = await withCluster();
    Object.assign(fleet.server.memoOf('cluster/c1') ?? {}, { rolloutId: 'another' });
    const { state, sent } = await act(fleet, {}, (parts) => {
      const started = parts.rollouts.start(parts.member);
      requests.fleetRequests.pause.apply(parts.state, operation);
      return started;
    });
    const reason = 'c1 is moved by another rollout, another';
    expect(state.clusters).toMatchObject([{ standing: 'foreign', reason, lost: 0 }]);
    expect(sent).toEqual([]);
  });

  test.each<[string, Described, string[]]>([
    ['gets no order if nothing was requested', {}, []],
    [
      'gets the limit and the overrides',
      { bytesPerSecond: 9, site: { allow: ['low-space'] } },
      ['throttle low-space'],
    ],
  ])('a cluster that its fleet takes over %s [OPS-16]', async (_name, given, orders) => {
    const { sent } = await act(await withCluster(), given, ({ rollouts, member }) =>
      rollouts.coordinate([member]),
    );
    expect(sent).toEqual(['coordinateCluster', ...orders]);
  });
});

test('a fleet does not mistake an unrelated start error for a cluster that is already running', async () => {
  const fleet = await openFleet();
  fleet.server.onStart = () => {
    throw new Error('the namespace is gone');
  };
  const acting = act(fleet, {}, ({ rollouts, member }) => rollouts.start(member));
  await expect(acting).rejects.toThrow('the namespace is gone');
});

test.each<[Begun, object, string[]]>([
  [{}, { signed }, ['signedOrders']],
  [{}, {}, []],
  [{ absent: true }, { signed }, []],
  [{ standing: 'foreign' }, { signed }, []],
  [{ standing: 'ended' }, { signed }, []],
])('a fleet’s cluster with %j, restarted with %j, is sent %j', async (member, given, expected) => {
  const { sent } = await act(await openFleet(), { clusters: [member] }, ({ rollouts }) =>
    rollouts.passOn(given),
  );
  expect(sent).toEqual(expected);
});

test.each<[Begun, object]>([
  [{}, { standing: 'failed', retry: true, lost: 1, mayBeDown: true }],
  [
    { standing: 'ended', heardMs: 5 },
    { standing: 'ended', lost: 0, heardMs: 5 },
  ],
])('a fleet’s cluster with %j and no workflow is marked %j [OPS-6]', async (given, expected) => {
  const { state } = await act(await openFleet(), { clusters: [given] }, ({ rollouts, member }) =>
    rollouts.ask([member]),
  );
  expect(state.clusters).toMatchObject([expected]);
});

describe('a skip [ROLL-7]', () => {
  const preflight = { said: { stage: 'preflight' } } as const;

  test.each<[Begun, string[], string]>([
    [{ isBlocked: true }, ['c0 give-up'], 'under-way'],
    [{ standing: 'soaking', isDeleted: true }, ['c0 give-up'], 'soaking'],
    [{ standing: 'failed', ...preflight }, ['c0 give-up'], 'ended'],
    [{ standing: 'failed', ...preflight, absent: true }, [], 'ended'],
    [{ standing: 'failed', said: { stage: 'failed' } }, [], 'ended'],
    [unread, ['c0 abandon'], 'ended'],
  ])('skipping a cluster with %j sends %j, and marks it %s', async (member, orders, standing) => {
    const state = described({ clusters: [member] });
    await inWorkflow(await openFleet(), prod, () =>
      requests.fleetRequests.skip.apply(state, { ...operation, cluster: 'c0' }),
    );
    expect([ordersOf(state), state.clusters[0]?.standing]).toEqual([orders, standing]);
  });

  test.each([
    [[], ['c1']],
    [['c1'], []],
  ])('a resumed fleet that skips %j restarts the clusters %j [OPS-16]', async (skip, expected) => {
    const fleet = await withCluster();
    fleet.server.terminate('cluster/c1');
    const opening = { is: 'adopted', settledMs: 0, lostFrom: 0 } as const;
    const { state } = await act(fleet, { clusters: [], opening, skip }, (run) =>
      fleetActions['adopt-lost'](run, { from: 0 }),
    );
    expect(state.clusters.map(({ cluster }) => cluster)).toEqual(expected);
  });

  test('a fleet accepts the skip of a cluster that it has not read from the store yet', async () => {
    const fleet = await waitingFleet(3);
    await fleet.request(prod, 'skip', { cluster: 'c3' });
    expect(fleet.audited(prod)).toBe('start skip');
  });
});

test('a fleet that reads the same page of clusters twice queues each cluster once', async () => {
  const given = { clusters: [], candidates: [] };
  const { state } = await act(await openFleet(), given, async (run) => {
    await fleetActions['read-clusters'](run, { from: 0 });
    await fleetActions['read-clusters'](run, { from: 0 });
  });
  expect(state.queue.candidates.map(({ cluster }) => cluster)).toEqual(['c1']);
});

function recordOf<Kind extends DecisionKind>(kind: Kind, by = decision.by): Decision<Kind> {
  return decisionOf(kind, prod, { ...decision, by, operationId: by, atMs: 1 });
}

describe('a rollback', () => {
  const again: Begun = { standing: 'failed', rollingBack: true, retry: true };

  test.each<[string, Described, string[], string]>([
    ['skips another rollout’s cluster', { clusters: [{ standing: 'foreign' }] }, [], 'ended'],
    ['is ordered again at a retry', { clusters: [again] }, ['rollback', 'resume'], 'under-way'],
  ])('a fleet’s rollback %s', async (_name, given, orders, standing) => {
    const { state, sent } = await act(
      await withCluster(),
      { ...given, decisions: [recordOf('rolled-back')] },
      (run) => fleetActions['roll-back'](run, { clusters: ['c1'] }),
    );
    expect([sent, state.clusters[0]?.standing]).toEqual([orders, standing]);
  });

  test('a fleet’s rollback that is requested twice while the store is down still finishes [ROLL-6]', async () => {
    const fleet = await openFleet({ shape: 'binary' });
    await fleet.waits(fleet.rollOut('fleet'), 'soak');
    fleet.control.storeDownUntilMs = fleet.world.nowMs + 5_000;
    await fleet.request(prod, 'rollback');
    await fleet.request(prod, 'rollback', { by: 'another operator' });
    expect(await fleet.ends(prod)).toBe('rolled-back');
  });
});

describe('a request', () => {
  const served = (parts: Parts, name: string, given: object): void => {
    requests.serveFleet(parts);
    void parts.run.receive({ name, given });
  };
  const hold = recordOf('stopped');

  test.each<[Described, string, boolean]>([
    [{}, 'r1', true],
    [{}, 'an earlier rollout', false],
  ])(
    'a fleet in the state %j that gets a queued stop for %s obeys it: %s [OPS-20]',
    async (given, id, isTaken) => {
      const { state } = await act(await openFleet(), { ...given, clusters: [] }, (parts) =>
        served(parts, 'keptHold', { id, hold }),
      );
      expect(stopOf(state)).toEqual(isTaken ? hold : null);
    },
  );

  test('lifting one of a fleet’s two pauses leaves the other in force [OPS-16]', async () => {
    const [ann, bob] = [recordOf('paused', 'ann'), recordOf('paused', 'bob')];
    const given = { ...operation, ends: [ann.id], atMs: 2 };
    const { state, sent } = await act(await openFleet(), { decisions: [ann, bob] }, (parts) =>
      requests.fleetRequests.resume.apply(parts.state, given),
    );
    expect([state.decisions, sent]).toEqual([[bob, ...liftOf(prod, [ann.id], given)], ['decide']]);
  });

  test('a signed approval of a wave that needs none is marked as repeated, so that it approves no further wave', async () => {
    const given: Described = { policy: { approval: 'per-wave', waves: [{ clusters: 2 }] } };
    const { state } = await act(
      await openFleet(),
      { ...given, clusters: [{ standing: 'failed' }] },
      (parts) => served(parts, 'approve', { ...operation, signed }),
    );
    expect(state.log.lines).toMatchObject([{ request: { given: { wave: 0, isRepeated: true } } }]);
  });

  test('a fleet’s audit line for an allow request names the overrides [SITE-1]', async () => {
    const allow = ['low-space', 'stop-leader'];
    const { state } = await act(await openFleet(), {}, (parts) =>
      served(parts, 'allow', { ...operation, allow }),
    );
    expect(state.log.lines).toMatchObject([{ entry: { reason: 'low-space, stop-leader' } }]);
  });
});

test.each<[string, { hasEnded?: true; isThrottled?: true; isRead?: true }, unknown[]]>([
  ['takes the stored decisions', {}, [decision, 5]],
  ['keeps its own newer limit', { isThrottled: true }, [decision, null]],
  ['takes nothing from a run that has ended', { hasEnded: true }, [null, null]],
  ['reads them only once', { isRead: true }, [null, null]],
])('a resumed fleet %s [OPS-16]', async (_name, { hasEnded, isThrottled, isRead }, expected) => {
  const fleet = await openFleet();
  const { audit, runs, decisions } = fleet.control.store;
  const earlier = stateOf({ bytesPerSecond: 5 });
  await runs.put({ subject: prod, version: 1, ...storedFleet(earlier) });
  if (!hasEnded) await decisions.add([{ runId: 'r1', decision: recordOf('rolled-back') }]);
  for (const action of hasEnded ? ['start', 'end'] : ['start'])
    await audit.append(fleetLine(earlier, { action, reason: 'rolled-back' }));
  const storing = { stage: isRead ? 'stored' : 'reading', version: 0 } as const;
  const { state } = await act(fleet, { storing }, (parts) => {
    if (isThrottled) parts.log.add(fleetLine(parts.state, { action: 'throttle', reason: '' }));
    return readStored(parts.state);
  });
  expect([rollbackOf(state), state.controls.bytesPerSecond]).toMatchObject(expected);
});

async function waitingFleet(clusters = 1): Promise<ScriptedFleet> {
  const fleet = await openFleet({ ...closed, clusters });
  await fleet.waits(fleet.rollOut('fleet'), 'window');
  return fleet;
}

/** Sends a skip, whose check waits five seconds for the store. @returns its refusal */
function slowSkip({ control, server, world }: ScriptedFleet): Promise<string> {
  const { snapshots } = control.store;
  const { page } = snapshots;
  const slow: typeof page = (request) => world.sleep(5_000).then(() => page(request));
  Object.assign(snapshots, { page: slow });
  const given = { ...operation, cluster: 'c9' };
  return server.update(prod, { name: 'skip', given }).then(String, String);
}

describe('the end of a fleet’s run', () => {
  test.each([
    [true, false, 'continued'],
    [false, true, 'completed'],
    [true, true, 'completed'],
  ])('a closing fleet still answers (long: %s, abandoned: %s)', async (isLong, isAbandoned, as) => {
    const fleet = await waitingFleet();
    const run = fleet.server.runOf(prod);
    const refusal = slowSkip(fleet);
    if (isLong) fleet.server.suggestContinueAsNew(prod);
    await fleet.pass(100);
    if (isAbandoned) {
      await fleet.request(prod, 'abandon');
      await expect(fleet.request(prod, 'pause')).rejects.toThrow(
        'Cannot pause fleet prod: it must not have ended, but it is abandoned',
      );
    }
    expect(await fleet.during(refusal)).toContain('the cluster must be part of the rollout');
    await fleet.pass(1_000);
    expect(run?.closing?.as).toBe(as);
  });

  test.each([
    [1_500, undefined],
    [1_501, 'continued'],
  ])(
    'with %i events in its history, a fleet’s workflow closes as: %s',
    async (historyLength, as) => {
      const fleet = await waitingFleet();
      const run = fleet.server.runOf(prod);
      Object.assign(run?.info ?? {}, { historyLength });
      await fleet.request(prod, 'pause');
      expect(run?.closing?.as).toBe(as);
    },
  );

  test.each(['is down', 'refuses it'])(
    'a fleet that is abandoned while the store %s has no start line in the audit log [OPS-16]',
    async (how) => {
      const fleet = await openFleet();
      const open = (): Promise<never> => Promise.reject(new Error('the disk is full'));
      if (how === 'refuses it') Object.assign(fleet.control.store.rollouts, { open });
      fleet.control.storeDownUntilMs = fleet.world.nowMs + 1_000;
      fleet.control.afterNotification = () => fleet.world.sleep(5_000);
      await fleet.request(fleet.rollOut('fleet'), 'abandon');
      expect(await fleet.ends(prod)).toBe('abandoned');
      expect(fleet.audited(prod)).toBe('abandon end');
    },
  );
});

test('cancelling a fleet’s workflow acts as an emergency stop, and is audited [OPS-3]', async () => {
  const fleet = await waitingFleet();
  fleet.server.runOf(prod)?.cancel();
  expect(await fleet.waits(prod, 'stopped')).toBe('cancel stopped it: the workflow was cancelled');
  expect(fleet.audited(prod)).toBe('start stop');
});

test('after a continue-as-new, a fleet contacts only the running clusters that have not reported [OPS-6]', async () => {
  const fleet = await openFleet();
  const clusters: Begun[] = [{}, { said: {} }, { standing: 'failed', absent: true }];
  const args = JSON.parse(
    continuation(stateOf({ clusters, decisions: [recordOf('paused')], announced: 1 })),
  );
  const signalled: string[] = [];
  const { pollers } = fleet.server.activities;
  const poll = pollers.get('');
  pollers.set('', (task) => {
    const { signals } = task.request as { signals: { workflowId: string; name: string }[] };
    signalled.push(...signals.map(({ workflowId, name }) => `${workflowId} ${name}`));
    return poll?.(task) ?? null;
  });
  void fleet.server.start({ type: 'migrateFleet', workflowId: prod, args });
  await fleet.pass(1_000);
  expect(signalled).toEqual(['cluster/c1 coordinateCluster']);
});

test('a fleet reports that its pinned configuration is missing, and continues once it is back', async () => {
  const fleet = await openFleet({ ...closed, clusters: 3 });
  const { snapshots } = fleet.control.store;
  const { page } = snapshots;
  const error = fail('snapshot.unknown', {
    digest: 'a digest',
    store: 'here',
    actual: 'it is gone',
  });
  Object.assign(snapshots, { page: () => Promise.reject(error) });
  const reason = await fleet.waits(fleet.rollOut('fleet'), 'failed');
  await fleet.pass(minuteMs);
  expect(fleet.control.notifications).toMatchObject([{ text: expect.stringContaining(reason) }]);
  Object.assign(snapshots, { page });
  await fleet.waits(prod, 'window');
  Object.assign(snapshots, { page: () => Promise.reject(error) });
  await fleet.pass(60 * minuteMs);
  expect(fleet.notified).toEqual([`${prod} waiting`, `${prod} waiting`]);
});
