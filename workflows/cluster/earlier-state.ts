/** Converts the state that a cluster's workflow of an earlier release has handed over. Pure. */
import type { ClusterOrder, Decision } from '../messages.ts';
import type { Direction, Finding, Lifecycle, Preflight, Reason, Stages } from './stages.ts';
import type { ClusterState } from './state.ts';

/** Before 0.12.0. A run continues as new only before its outcome is decided. */
export interface FirstClusterState extends Omit<ClusterState, 'version' | keyof Stages> {
  readonly version: 1;
  readonly early?: readonly ClusterOrder[];
  readonly found: 'no' | 'asked' | 'yes';
  readonly away: Finding['away'];
  readonly isOver?: false;
  readonly outcome: null;
  readonly reason: null;
  readonly rollback: Decision | null;
  readonly rollsBackAll?: boolean;
  readonly rollbackPauses?: number;
  readonly isChecked: boolean;
  readonly problem: { waiting: Reason; untilMs: number | null; next?: string } | null;
}

export function presentClusterState(given: ClusterState | FirstClusterState): ClusterState {
  if (given.version !== 1) return given;
  const { early, found, away, isOver: _over, outcome: _outcome, reason: _reason, ...rest } = given;
  const { rollback, rollsBackAll, rollbackPauses, isChecked, problem, ...kept } = rest;

  let lifecycle: Lifecycle = { is: 'finding', hasAsked: found === 'asked', away };
  if (kept.rollout === null) lifecycle = { is: 'unread', early: early ?? [] };
  else if (found === 'yes') lifecycle = { is: 'migrating' };

  // Without a count, no pause came after the request.
  const pauses = rollbackPauses ?? Number.MAX_SAFE_INTEGER;
  let direction: Direction;
  if (rollback === null) direction = { is: 'forward' };
  else if (found !== 'yes') direction = { is: 'back-once-found', decision: rollback, pauses };
  else direction = { is: rollsBackAll === true ? 'all-back' : 'member-back', decision: rollback };

  let preflight: Preflight;
  if (isChecked || problem === null) preflight = { is: isChecked ? 'passed' : 'due' };
  else if (problem.untilMs === null) preflight = { is: 'failed', waiting: problem.waiting };
  else preflight = { ...problem, is: 'waiting', untilMs: problem.untilMs };

  return { ...kept, version: 2, lifecycle, direction, preflight };
}
