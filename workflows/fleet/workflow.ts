/**
 * Migrates many clusters: wave after wave, in a sliding window of children, within the slots of
 * machines and the failure budget. The order of clusters is that of the pinned configuration, which
 * is read page by page. No progress is lost if this workflow is lost. Clusters continue
 * independently and report to whichever run exists, and ended clusters are in the store. A new
 * start with the same rollout id continues the rollout. The loop is `untilEnd`, and next-action.ts
 * has its decisions.
 */
import {
  allHandlersFinished,
  CancellationScope,
  condition,
  continueAsNew,
  workflowInfo,
} from '@temporalio/workflow';

import { totalEffectText } from '../../core/migration/compaction.ts';
import type { FleetCheckpoint } from '../../schemas/checkpoint/checkpoint.ts';
import type { MigrateFleetRequest, MigrateFleetResult, RolloutOutcome } from '../messages.ts';
import { carryOut } from '../shared/actions.ts';
import { unlessAbandoned } from '../shared/audit-log.ts';
import { HoldCheck } from '../shared/hold-check.ts';
import { needsStore } from '../shared/stored-run.ts';
import { untilNews } from '../shared/wait-for-event.ts';
import { fleetActions } from './actions.ts';
import { noteStalls } from './attention.ts';
import { fleetLine } from './audit-lines.ts';
import { begin } from './beginning.ts';
import { checkpointOf, foundOf, type Found } from './checkpoint.ts';
import { holdQuestion, noteFrozenWave } from './frozen.ts';
import { alarmMs, nextAction } from './next-action.ts';
import { knownEffect } from './parts/tally.ts';
import { cancelFleet, repeatRequests, type FleetRun } from './requests.ts';
import { sendNotices, show, showFleet, showMissing } from './shown.ts';
import { clustersAt, countsOf, notify, rollbackOf } from './state.ts';
import { reportedDecisions } from '../shared/decisions.ts';

export async function migrateFleet(
  argument: MigrateFleetRequest | FleetCheckpoint,
  found?: Found,
): Promise<MigrateFleetResult> {
  const { cancelRequested } = CancellationScope.current();
  // `begin` starts the loops that deliver orders, which a cancellation must not end.
  return CancellationScope.nonCancellable(() => {
    const { run, isStored } = begin(argument, found);
    cancelRequested.catch(() => cancelFleet(run.state, run.log));
    return migrate(run, isStored);
  });
}

async function untilEnd(run: FleetRun): Promise<RolloutOutcome> {
  const { state, rollouts, log } = run;
  const holdCheck = new HoldCheck(state, holdQuestion(state));
  for (;;) {
    if (state.inbox.length > 0 && !needsStore(state)) repeatRequests(state, log);
    noteStalls(state, Date.now());
    noteFrozenWave(state, Date.now());
    const action = nextAction(state, Date.now());
    show(state, log, Date.now());
    if (action.do === 'end') return action.outcome;
    if (isLong()) {
      await condition(
        () =>
          rollouts.areDelivered && (allHandlersFinished() || state.controls.abandon !== undefined),
      );
      if (state.controls.abandon !== undefined) return 'abandoned';
      return continueAsNew<typeof migrateFleet>(checkpointOf(state), foundOf(state));
    }
    const givesSlot = ['begin', 'begin-second-step', 'skip-frozen'].includes(action.do);
    if (holdCheck.delays(givesSlot ? 'begin' : null))
      await untilNews(state, alarmMs(state, Date.now()));
    else await carryOut(fleetActions, run, action);
  }
}

async function migrate(run: FleetRun, isStored: () => boolean): Promise<MigrateFleetResult> {
  const { state, log, rollouts } = run;
  const isShown = showFleet(state);
  void sendNotices(state);
  // An earlier run had not heard from these clusters. They report to this run when they are
  // queried.
  const open = clustersAt(state, 'under-way', 'failed');
  void rollouts.coordinate(open.filter(({ absent, report }) => !absent && report === null));

  void showMissing(state, log);
  // An abandon does not wait for the loop, because an action may wait for the store for ever.
  const outcome = (await unlessAbandoned(state.controls, untilEnd(run))) ?? 'abandoned';

  state.outcome = outcome;
  if (outcome === 'abandoned') state.waiting = null;
  const { rolloutId } = state.request;
  const key = workflowInfo().runId;
  const reason = (state.controls.abandon ?? rollbackOf(state))?.reason ?? null;
  const ending = {
    id: rolloutId,
    outcome,
    reason,
    endedMs: Date.now(),
    ...reportedDecisions(state),
  };
  log.add({ ...fleetLine(state, { action: 'end', reason: outcome, key }), ending });
  const end = [
    `the rollout ${rolloutId} has ended: ${outcome}`,
    totalEffectText(knownEffect(state).effect),
  ];
  // The notification takes its outcome and its totals from the report.
  await condition(() => log.isWritten);
  notify(state, 'ended', end.filter(Boolean).join('; '));
  const isQuiet = () => log.isWritten && state.notices.length === 0 && isShown();
  await condition(() => isQuiet() && rollouts.areDelivered && isStored() && allHandlersFinished());
  return { outcome, counts: countsOf(state), reason, ...state.log.ended };
}

/**
 * Runs are kept short, because a signal that arrives as a run ends makes the worker replay the
 * whole run within the time of one workflow task (10 s). For a run of 4,100 events, that takes 5 to
 * 9 s on a busy worker.
 */
const longestRunEvents = 1_500;

function isLong(): boolean {
  const { continueAsNewSuggested, historyLength } = workflowInfo();
  return continueAsNewSuggested || historyLength > longestRunEvents;
}
