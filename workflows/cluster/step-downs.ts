/**
 * Each step-down costs the group an election. If the same member wins it twice, the others probably
 * cannot lead, so the rollout holds with every member running (AVAIL-7). Pure.
 */
import { overrideText } from '../../core/migration/overrides.ts';
import { hasTrait } from '../../core/raft/programs.ts';
import { waitFor } from '../shared/actions.ts';
import type { ClusterAction } from './action.ts';
import { releaseLeader, type TransferRound } from './parts/transfer.ts';
import { memberNamed, siteTermsOf, type ClusterState } from './state.ts';

export const mostStepDowns = 2;

/** A request that has no effect is repeated after this time, and later less and less often. */
const firstRepeatMs = 15_000;
const longestRepeatMs = 5 * 60_000;

export interface Leader {
  readonly from: string;
  readonly isRollback: boolean;
}

function roundOf({ transfer }: ClusterState, { from, isRollback }: Leader): TransferRound | null {
  return transfer.from === from && transfer.round?.isRollback === isRollback
    ? transfer.round
    : null;
}

/**
 * How often the member has stepped down, given that the last check shows it as the leader again.
 */
export function stepDownsOf(state: ClusterState, leader: Leader): number {
  const round = roundOf(state, leader);
  if (round === null) return 0;
  const raft =
    state.checks.group?.members.find(({ member }) => member === leader.from)?.raft ?? null;
  const tookEffect = hasTrait(raft, 'hidesTerm')
    ? state.transfer.problem === null
    : raft?.term !== round.term;
  return round.stepDowns + (tookEffect ? 1 : 0);
}

/** The round with one more request, which is made in this term. */
export function nextRound(state: ClusterState, leader: Leader, term: string): TransferRound {
  const requests = (roundOf(state, leader)?.requests ?? 0) + 1;
  return { isRollback: leader.isRollback, term, requests, stepDowns: stepDownsOf(state, leader) };
}

export function repeatAfterMs(state: ClusterState, leader: Leader): number {
  const doublings = Math.max(0, (roundOf(state, leader)?.requests ?? 0) - 3);
  return Math.min(longestRepeatMs, firstRepeatMs * 2 ** doublings);
}

export function mayStopLeader(state: ClusterState): boolean {
  return siteTermsOf(state).allow.includes('stop-leader');
}

export function endHold(state: ClusterState): void {
  releaseLeader(state, mayStopLeader(state));
}

/** Only a resume ends the hold, because a fleet gives the cluster's slot away meanwhile. */
export function whileHeld(state: ClusterState, leader: Leader): ClusterAction | null {
  if (roundOf(state, leader)?.isHeld !== true) return null;
  const reason = `${leader.from} has stepped down twice, and is the leader again, so the others may be unable to lead; no member is stopped`;
  const repair =
    'fix the cause, which the logs of the others show, and resume for two more attempts';
  const remedy = leader.isRollback
    ? `${repair}; to roll back the leader as it is, with no writes until it is back, resume with "--allow stop-leader"`
    : `${repair}; stopping the leader would fail all writes meanwhile, so roll back, ${overrideText('stop-leader')}`;
  return waitFor({ kind: 'failed', reason, remedy });
}

/**
 * The hold of a leader that is still to be migrated. It outlasts the leader's migration, which the
 * end of a window or a freeze may roll back, and no other member begins meanwhile.
 */
export function whileLeaderIsDue(state: ClusterState): ClusterAction | null {
  const { from = '' } = state.transfer;
  const { stage, back } = memberNamed(state, from) ?? {};
  const isDue = stage === 'pending' || (stage === 'moving' && (back?.next ?? 'again') === 'again');
  return isDue ? whileHeld(state, { from, isRollback: false }) : null;
}
