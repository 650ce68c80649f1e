/**
 * Migrates many clusters: wave after wave, in a sliding window of children, within the slots of
 * machines and the failure budget. The order of clusters is that of the pinned configuration, which
 * is read page by page. Nothing is lost with this run. Clusters continue independently and report
 * to whichever run exists, and ended clusters are in the store. A new start with the same rollout
 * id continues the rollout.
 */
import {
  CancellationScope,
  condition,
  continueAsNew,
  setHandler,
  workflowInfo,
} from '@temporalio/workflow';

import { fleetWorkflowId } from '../../core/ids.ts';
import { totalEffectText } from '../../core/migration/compaction.ts';
import { waitRuleOf } from '../../core/view/waits.ts';
import {
  signedOrdersSignal,
  type MigrateFleetRequest,
  type MigrateFleetResult,
  type RolloutOutcome,
} from '../messages.ts';
import { carryOut } from '../shared/actions.ts';
import { keepShown } from '../shared/attributes.ts';
import { AuditLog, unlessAbandoned, untilStored } from '../shared/audit-log.ts';
import { noticeIds } from '../shared/notices.ts';
import { Outbox } from '../shared/outbox.ts';
import { applyRequest } from '../shared/requests.ts';
import { takeSigned } from '../shared/signed-orders.ts';
import { storeCalls } from '../shared/store-calls.ts';
import {
  areAnswered,
  beginReading,
  beginStoring,
  keepStored,
  wasStored,
} from '../shared/stored-run.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { fleetActions, type FleetRun } from './actions.ts';
import { noteStalls, notifyOfWait } from './attention.ts';
import { fleetLine } from './audit-lines.ts';
import { presentFleetState, type HandedOver } from './earlier-state.ts';
import { FreezeCheck } from './freeze-check.ts';
import { noteFrozenWave } from './frozen.ts';
import { alarmMs, nextAction } from './next-action.ts';
import { cancelFleet, fleetRequests, serveFleet, type FleetLog } from './requests.ts';
import { ClusterRollouts } from './rollouts.ts';
import { chooseReportRules, chooseRules, rules } from './rules.ts';
import { signalInBatches } from './signal-batches.ts';
import {
  clustersAt,
  countsOf,
  FleetState,
  notify,
  packFleet,
  shownWave,
  unpackFleet,
  waveNumber,
  wavesOf,
} from './state.ts';
import { stageOf, waitingOf, knownEffect } from './status.ts';
import { storedFleet } from './stored-run.ts';

/**
 * Runs are kept short, because a signal that arrives as a run ends makes the worker replay the
 * whole run within the time of one workflow task (10 s). For a run of 4,100 events, that takes 5 to
 * 9 s on a busy worker.
 */
const longestRunEvents = 1_500;

export async function migrateFleet(
  request: MigrateFleetRequest | { readonly state: HandedOver },
): Promise<MigrateFleetResult> {
  const nowMs = Date.now();
  const state =
    'state' in request
      ? unpackFleet(presentFleetState(request.state), nowMs, rules.handsReportsOver())
      : new FleetState(request, nowMs);
  if ('fleet' in request) takeSigned(state, request);
  if ('fleet' in request) beginReading(state);
  if ('fleet' in request && rules.rescuesByDefault()) state.rescues = true;
  const log: FleetLog = new AuditLog(
    state,
    (asked) => applyRequest(state, fleetRequests, asked),
    () => wasStored(state) || state.outcome !== null,
  );
  const isStored = keepStored(state, () => storedFleet(state));
  // Reports may have come with the start.
  chooseReportRules(state);
  serveFleet(state, log, isStored);
  CancellationScope.current().cancelRequested.catch(() => cancelFleet(state, log));
  return CancellationScope.nonCancellable(() => migrate(state, log, isStored));
}

async function migrate(
  state: FleetState,
  log: FleetLog,
  isStored: () => boolean,
): Promise<MigrateFleetResult> {
  const rollouts = new ClusterRollouts(state, new Outbox(signalInBatches()));
  const run = { state, rollouts, log };
  setHandler(signedOrdersSignal, (given) => rollouts.passOn(given));
  const isShown = showFleet(state);
  void sendNotices(state);
  // An earlier run had not heard from these clusters. They report to this run when they are
  // queried.
  const open = clustersAt(state, 'under-way', 'failed');
  void rollouts.coordinate(open.filter(({ absent, report }) => !absent && report === null));

  void showMissing(state, log);
  // An abandon does not wait for the loop, because an action may wait for the store for ever.
  const outcome = (await unlessAbandoned(state, untilEnd(run))) ?? 'abandoned';

  state.outcome = outcome;
  if (outcome === 'abandoned') state.waiting = null;
  const { rolloutId } = state.request;
  const key = workflowInfo().runId;
  log.add(fleetLine(state, { action: 'end', reason: outcome, key }));
  const end = [
    `the rollout ${rolloutId} has ended: ${outcome}`,
    totalEffectText(knownEffect(state).effect),
  ];
  notify(state, 'ended', end.filter(Boolean).join('; '));
  const isQuiet = () => log.isWritten && state.notices.length === 0 && isShown();
  await condition(() => isQuiet() && rollouts.areDelivered && isStored() && areAnswered(state));
  const reason = (state.abandon ?? state.rollback)?.reason ?? null;
  return { outcome, counts: countsOf(state), reason };
}

async function untilEnd(run: FleetRun): Promise<RolloutOutcome> {
  const { state, rollouts, log } = run;
  const freezeCheck = new FreezeCheck(state);
  void freezeCheck.watchForLift();
  for (;;) {
    chooseRules(state);
    beginStoring(state);
    noteStalls(state, Date.now());
    noteFrozenWave(state, Date.now());
    const action = nextAction(state, Date.now());
    show(state, log, Date.now());
    if (action.do === 'end') return action.outcome;
    if (isLong()) {
      await condition(
        () => rollouts.areDelivered && (areAnswered(state) || state.abandon !== undefined),
      );
      if (state.abandon !== undefined) return 'abandoned';
      return continueAsNew<typeof migrateFleet>({ state: packFleet(state) });
    }
    if (freezeCheck.delays(action)) await untilNews(state, alarmMs(state, Date.now()));
    else await carryOut(fleetActions, run, action);
  }
}

/** The loop cannot show that the pinned configuration is missing, because it waits for it. */
async function showMissing(state: FleetState, log: FleetLog): Promise<never> {
  for (;;) {
    await condition(() => state.log.missing !== undefined);
    show(state, log, Date.now());
    await condition(() => state.log.missing === undefined);
  }
}

function isLong(): boolean {
  const { continueAsNewSuggested, historyLength } = workflowInfo();
  return continueAsNewSuggested || historyLength > longestRunEvents;
}

function isFinalizeOrdered(state: FleetState): boolean {
  return clustersAt(state, 'soaked').every(({ report }) => report?.stage === 'finalizing');
}

/**
 * Whether a finalize must be requested again, although no cluster says so any more. A refusal
 * withdraws the request, and a cluster forgets its refusal when a member is skipped.
 */
function isRefusalOver(state: FleetState): boolean {
  const { wasFinalizeRefused, waiting, clusters } = state;
  if (wasFinalizeRefused !== true || waiting?.kind !== 'finalize') return false;
  return !clusters.some(({ hasRefused }) => hasRefused) && !isFinalizeOrdered(state);
}

/** Sends one notification for each wait. */
function show(state: FleetState, log: FleetLog, nowMs: number): void {
  state.reachedWave = shownWave(state);
  const waiting = waitingOf(state, nowMs);
  const isNew = waiting !== null && waiting.kind !== state.waiting?.kind;
  state.waiting = waiting;
  const asksAgain = isRefusalOver(state) && rules.asksAgainAfterRefusal();
  if (asksAgain || clustersAt(state, 'under-way', 'between-steps', 'failed').length > 0) {
    delete state.hasAskedToFinalize;
    delete state.wasFinalizeRefused;
  }
  if (state.clusters.some(({ hasRefused }) => hasRefused)) state.wasFinalizeRefused = true;
  if (waiting === null || !(isNew || asksAgain)) return;
  const { kind, reason } = waiting;
  if (kind === 'wave-approval') {
    // Another wait, such as that for the store, may have interrupted a wait that was notified.
    if (state.askedWave === waveNumber(state) && rules.asksOncePerWave()) return;
    state.askedWave = waveNumber(state);
  }
  if (kind === 'finalize') {
    // A pause or a refused finalize interrupts this wait. A cluster notifies of its own refusal.
    if (
      (state.hasAskedToFinalize === true || isFinalizeOrdered(state)) &&
      rules.asksOnceToFinalize()
    )
      return;
    state.hasAskedToFinalize = true;
  }
  if (waitRuleOf(kind).person === 'at-once') notifyOfWait(state, waiting);
  if (kind === 'budget') log.add(fleetLine(state, { action: 'budget-spent', reason }));
}

function showFleet(state: FleetState): () => boolean {
  const values = () => {
    const { waiting } = state;
    const [shown, present] = [shownWave(state), waveNumber(state)];
    const wave = shown !== present && rules.keepsShownWave() ? shown : present;
    return {
      QuorumshiftState: waiting === null ? stageOf(state) : `waiting-${waiting.kind}`,
      QuorumshiftWave: wavesOf(state)[wave]?.name ?? 'done',
    };
  };
  const { searchAttributes = [] } = state.request;
  return keepShown(searchAttributes, { values, isOver: () => state.outcome !== null });
}

/** Sends notifications through the store, one at a time, until the workflow ends. */
async function sendNotices(state: FleetState): Promise<never> {
  const subject = fleetWorkflowId(state.request.fleet);
  const nextId = noticeIds('fleet');
  for (;;) {
    await condition(() => state.notices.length > 0);
    const [first, ...later] = state.notices;
    if (first === undefined) continue;
    const notice = { ...first, id: first.id ?? nextId(first.kind) };
    state.notices = [notice, ...later];
    await untilStored(state, () => storeCalls().notify({ ...notice, subject }));
    state.notices = state.notices.slice(1);
  }
}
