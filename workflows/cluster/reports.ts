/** Reports a rollout's state to its fleet after each change that matters to the fleet. */
import type { Account } from '../../core/situation/answers.ts';
import { without } from '../../core/without.ts';
import { clusterReportSignal, type RolloutWaiting, type SentClusterReport } from '../messages.ts';
import { noteworthy } from '../shared/decisions.ts';
import type { Outbox } from '../shared/outbox.ts';
import { keepSent } from '../shared/send-latest-value.ts';
import { clusterAccounts, shownAccounts } from './accounts.ts';
import { attentionOf, hasPause } from './attention.ts';
import { isBlocked } from './blocked.ts';
import { departedOf, isGroupDeleted } from './departure-advice.ts';
import { noteReported, noteUnfollowed } from './parts/fleet-link.ts';
import { endReasonOf, isOver, outcomeOf, rollbackOf } from './parts/stages.ts';
import {
  membersAt,
  movedCount,
  stageOf,
  unreadRollout,
  waitsForSlot,
  type ClusterState,
} from './state.ts';
import { clusterEffect, departureOf, waitingOf } from './status.ts';

/**
 * Sends the fleet a report whenever something that matters to it has changed.
 * @returns a function that tells whether every report has been sent
 */
export function reportToFleet(state: ClusterState, outbox: Outbox): () => boolean {
  const { fleet } = state;
  const fingerprint = () => {
    const { coordinator, asked } = fleet;
    const stands = [stageOf(state, Date.now()), waitKey(waitingOf(state)), movedCount(state)];
    const undecided = membersAt(state, 'failed', 'rolled-back');
    const failed = undecided.map(({ spec, reason }) => [spec.member, reason]);
    return JSON.stringify([
      coordinator,
      asked,
      stands,
      failed,
      outcomeOf(state),
      departedOf(state),
      ...needsOf(state),
    ]);
  };
  const hasNews = () => state.rollout !== null || state.log.missing !== undefined || isOver(state);
  const canReport = () => fleet.coordinator !== null && hasNews();
  return keepSent({
    value: () =>
      canReport() && !isAboutToRetry(state) && !isAboutToFinalize(state) ? fingerprint() : null,
    send: async () => {
      if (fleet.coordinator === null) return;
      const report = clusterReport(state, fleet.reports + 1, Date.now());
      noteReported(state, report);
      const { asked } = fleet;
      const isThere = await outbox.send(fleet.coordinator, clusterReportSignal, report);
      // The fleet is gone, unless it has contacted this cluster again during the send.
      if (!isThere && fleet.asked === asked) noteUnfollowed(state);
    },
  });
}

/**
 * Whether the rollout has failed, and a resume is waiting for its audit line. The fleet would
 * mistake a report at this moment for another failure, and would take back the slot that it has
 * just given.
 */
function isAboutToRetry(state: ClusterState): boolean {
  const isResumed = state.log.lines.some(({ request }) => request?.name === 'resume');
  if (!isResumed) return false;
  return stageOf(state, Date.now()) === 'failed' || state.waiting?.kind === 'failed';
}

/**
 * Whether a finalize is waiting for its audit line while an earlier refusal is still in the state.
 * The fleet would mistake that refusal for the answer to its order.
 */
function isAboutToFinalize({ log, finalizing }: ClusterState): boolean {
  const isOrdered = log.lines.some(({ request }) => request?.name === 'complete');
  return isOrdered && finalizing.refusal !== undefined;
}

/**
 * The parts of a wait whose change causes a report. A member's progress and the results of checks
 * are omitted, because they change too often.
 */
function waitKey(waiting: RolloutWaiting | null): readonly string[] | null {
  if (waiting === null || waiting.kind === 'member') return null;
  const { kind, reason, code } = waiting;
  if (kind !== 'health') return [kind, reason];
  return code === 'preflight.failed' ? [kind, code] : [kind];
}

function needsOf(state: ClusterState): unknown[] {
  const { attention = null } = attentionOf(state);
  return [hasPause(state), waitKey(attention), attention?.next, forFleet(clusterAccounts(state))];
}

function forFleet(accounts: readonly Account[]): Account[] {
  return noteworthy(accounts.filter(({ holds, ask }) => holds ?? ask));
}

/** Everything that a fleet knows about the rollout. @param seq raised with each report */
function clusterReport(state: ClusterState, seq: number, nowMs: number): SentClusterReport {
  const { cluster, rolloutId, members } = state.rollout ?? unreadRollout(state);
  const [undecided] = membersAt(state, 'failed', 'rolled-back');
  // The brief search for members adds no accounts, or a resumed fleet would keep an account for
  // every member of thousands of clusters.
  const { lifecycle } = state.stages;
  const isBriefSearch = lifecycle.is === 'finding' && lifecycle.away.length === 0;
  const rollback = rollbackOf(state);
  // A fleet forgets the machines of a soaking cluster, but needs them again to give the cluster a
  // slot for a rollback.
  const namesHosts = waitsForSlot(state, nowMs) || state.fleet.isAmended || rollback !== null;
  const decisions = state.decisions.filter(({ subject }) => subject === state.fleet.coordinator);
  return {
    cluster,
    rolloutId,
    seq,
    slotMs: state.fleet.slotMs,
    // An unread rollout has no members, and `stageOf` would conclude that all have migrated.
    stage:
      state.rollout === null && outcomeOf(state) === null ? 'preflight' : stageOf(state, nowMs),
    waiting: waitingOf(state),
    moved: movedCount(state),
    total: members.length,
    outcome: outcomeOf(state),
    reason: endReasonOf(state) ?? departureOf(state)?.reason ?? undecided?.reason ?? null,
    ...(departedOf(state).length > 0 && { departed: departedOf(state) }),
    ...(hasPause(state) && { paused: true }),
    accounts: forFleet(isBriefSearch ? clusterAccounts(state) : shownAccounts(state)),
    ...attentionOf(state),
    ...clusterEffect(state),
    ...(outcomeOf(state) !== null && rollback && { rollback: without(rollback, ['passes']) }),
    ...(decisions.length > 0 && { decisions }),
    ...(isBlocked(state) && { isBlocked: true }),
    ...(state.earlyEnd.reason !== undefined && { hasGivenUp: true }),
    ...(isGroupDeleted(state) && { isDeleted: true }),
    ...(namesHosts && { hosts: members.map(({ host }) => host) }),
  };
}
