/** The rules of next-action.ts for the gates of a single migration (ROLL-10). Pure. */
import { replicaText, replicaWorkflowId } from '../../core/ids.ts';
import { holdsBack, type HeldAction } from '../../core/migration/hold-table.ts';
import type { MigrationGates } from '../../schemas/gates.ts';
import { isPassed } from '../shared/gate-passes.ts';
import {
  gatedSoakEndsMs,
  roundOf,
  untilPassed,
  type GateQuestion,
  type GateWait,
} from '../shared/gate-rules.ts';
import type { ReplicaAction } from './action.ts';
import { whilePaused, withoutRisk } from './held.ts';
import { isSoaking, requestedDirection, type ReplicaState } from './state.ts';

function questionOf(state: ReplicaState, moment: keyof MigrationGates): GateQuestion {
  const { replica, host, migrationId, policy } = state.input;
  return {
    moment,
    names: (state.gateNames?.[moment] ?? []).filter((gate) => !isPassed(state, gate)),
    fleet: null,
    cluster: replica.cluster,
    members: [{ member: replica.member, host }],
    run: `${replicaWorkflowId(replica)}/${migrationId}`,
    occasion: moment === 'beforeMember' ? '' : `${state.view?.generation}`,
    passCommand: (gate) => `quorumshift pass-gate ${replicaText(replica)} ${gate} --reason <why>`,
    policy,
  };
}

/**
 * The wait for the gates. Null once the gates have a recent pass, or if no gate applies to the
 * action.
 */
export function untilGatesPass(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
): GateWait | null {
  if (!holdsBack('gate', action)) return null;
  return untilPassed(state, questionOf(state, 'beforeMember'), nowMs);
}

/**
 * Waits for the gates' first pass without holding the group's lock. If that pass expires while the
 * migration waits for its group, {@link untilGatesPass} asks the gates again.
 */
export function whileGated(
  state: ReplicaState,
  action: HeldAction,
  nowMs: number,
): ReplicaAction | null {
  const wait = untilGatesPass(state, action, nowMs);
  if (wait === null || roundOf(state, questionOf(state, 'beforeMember'))?.blocker === null)
    return null;
  return withoutRisk(state, wait, nowMs);
}

export function soakQuestion(state: ReplicaState, nowMs: number): GateQuestion | null {
  if (state.gateNames?.soak === undefined || state.outcome !== null) return null;
  const isForward = isSoaking(state) && requestedDirection(state) === null;
  const isHeld = state.decided.cancelled || whilePaused(state, 'soak', nowMs) !== null;
  return isForward && !isHeld ? questionOf(state, 'soak') : null;
}

/**
 * The remaining wait for the soak's gates. Null once they have passed for the whole soak, and still
 * pass.
 */
export function untilSoakPassed(
  state: ReplicaState,
  nowMs: number,
): { readonly endsMs: number; readonly blocked: GateWait['waiting'] | null } | null {
  const question = questionOf(state, 'soak');
  const wait = untilPassed(state, question, nowMs);
  const endsMs = gatedSoakEndsMs(state, question, nowMs);
  if (wait === null && endsMs === null) return null;
  return { endsMs: endsMs ?? nowMs, blocked: wait?.isBlocked ? wait.waiting : null };
}

export function untilFinalizePassed(state: ReplicaState, nowMs: number): GateWait | null {
  return untilPassed(state, questionOf(state, 'beforeFinalize'), nowMs);
}
