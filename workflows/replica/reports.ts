/** Reports a migration's state to its rollout after each change that matters to the rollout. */
import { idsOf } from '../../core/decisions/decision.ts';
import { alarmName } from '../../core/migration/host-alarms.ts';
import { memberReportSignal, type SentMemberReport } from '../messages.ts';
import type { Outbox } from '../shared/outbox.ts';
import { keepSent } from '../shared/send-latest-value.ts';
import { replicaAccount } from './account.ts';
import { isPaused } from './decisions.ts';
import { effectOf } from './effect.ts';
import { isOverdue, outageOf } from './outage.ts';
import { hasEndedErased } from './reversion.ts';
import { lowSpaceOf } from './space-watch.ts';
import { isSoaking, phaseOf, rollbackReasonOf, soakProblemOf, type ReplicaState } from './state.ts';
import { endedByResume } from './status.ts';

/**
 * The end of a wait is reported together with the next change, or after this time at the latest.
 * Each report costs two workflow tasks, and most steps end sooner.
 */
const settleMs = 5_000;

/** @returns a function that tells whether every report has been sent */
export function reportToRollout(state: ReplicaState, outbox: Outbox): () => boolean {
  const { rollout } = state;
  const isSent = keepSent({
    value: () => (rollout.coordinator === null ? null : JSON.stringify(fingerprint(state))),
    send: async () => {
      const { coordinator } = rollout;
      if (coordinator === null) return;
      rollout.isGone = !(await outbox.send(coordinator, memberReportSignal, nextReport(state)));
    },
    delayMs: (sent) => (isOnlyEndOfWait(state, sent) ? settleMs : 0),
  });
  const isAnswered = keepSent({
    value: () => (rollout.asker === null ? null : `${rollout.asker}/${rollout.reports}`),
    send: async () => {
      const { asker } = rollout;
      rollout.asker = null;
      if (asker !== null) await outbox.send(asker, memberReportSignal, nextReport(state));
    },
  });
  return () => isSent() && isAnswered();
}

/**
 * Selects the fields whose change causes a report. These are only the fields that a rollout uses or
 * shows, so most steps cause no report.
 */
function fingerprint(state: ReplicaState): readonly unknown[] {
  const { rollout, waiting, view, outcome } = state;
  const { coordinator, asked, cancelledMs } = rollout;
  return [
    // A change of these fields is reported at once (see `isOnlyEndOfWait`).
    [
      coordinator,
      asked,
      cancelledMs,
      view?.rollingBack,
      view?.direction,
      outcome,
      hasFailed(state),
    ],
    // The end of a wait for an operator is also reported at once.
    waiting !== null && endedByResume.includes(waiting.kind),
    [view?.generation, phaseOf(state) === null, isSoaking(state), waiting?.kind, waiting?.reason],
    lowSpaceOf(state),
    // Probes that time out follow each other without a wait, so they would not appear in any wait's
    // reason.
    state.soak.isUnanswered,
    isPausedInStep(state),
    state.alarms?.map(alarmName) ?? [],
    [state.trouble.restart !== undefined, isOverdue(state)],
    [idsOf(state.decisions), isPaused(state), state.trouble.restart?.isGivenUp],
  ];
}

/**
 * Whether the migration is paused during a step. A paused copy is still a running step, so the
 * workflow has no wait to show for that pause.
 */
export function isPausedInStep(state: ReplicaState): boolean {
  return isPaused(state) && state.waiting === null && state.stage === 'running';
}

/** Whether the only change is that a wait is over. */
function isOnlyEndOfWait(state: ReplicaState, sent: string | null): boolean {
  if (sent === null || state.waiting !== null) return false;
  const [urgentThen, neededOperator] = JSON.parse(sent) as readonly unknown[];
  const [urgentNow] = fingerprint(state);
  return neededOperator === false && JSON.stringify(urgentThen) === JSON.stringify(urgentNow);
}

function nextReport(state: ReplicaState): SentMemberReport {
  const { input, view, waiting, outcome, rollout, alarms = [] } = state;
  const lowSpace = lowSpaceOf(state);
  rollout.reports += 1;
  return {
    member: input.replica.member,
    migrationId: input.migrationId,
    inputDigest: state.inputDigest,
    seq: rollout.reports,
    phase: hasEndedErased(state) ? 'ended' : phaseOf(state),
    rollingBack: view?.rollingBack ?? false,
    waiting,
    proof: view?.proof ?? null,
    soakProblem: soakProblemOf(state),
    ...(state.soak.problem === null && state.node.seal?.isCurrent && { isSealed: true }),
    ...(lowSpace && { lowSpace }),
    outcome,
    reason: state.reason ?? rollbackReasonOf(state),
    failed: hasFailed(state),
    lastSeen: state.lastSeen,
    ...(isPausedInStep(state) && { isPausedInStep: true }),
    ...(alarms.length > 0 && { alarms: alarms.map(alarmName) }),
    ...(state.rescue.isRescued &&
      (view?.rollingBack === true || outcome !== null) && { isRescued: true }),
    ...(state.trouble.isRestarted && { isRestarted: true }),
    accounts: [replicaAccount(state)],
    ...(state.decisions.length > 0 && { decisions: state.decisions }),
    ...outageOf(state),
    ...effectOf(state),
    ...(rollout.cancelledMs !== undefined && { cancelledMs: rollout.cancelledMs }),
  };
}

/** Whether the workflow ends with an error, because its migration was refused. */
function hasFailed({ stage, outcome }: ReplicaState): boolean {
  return stage === 'ended' && outcome === null;
}
