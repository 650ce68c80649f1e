/** The rules of next-action.ts for a rollout's gates (ROLL-10). Pure. */
import type { GateMoment, GateNames } from '../../core/gates/gates.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { holdsBack } from '../../core/migration/hold-table.ts';
import { isPhase } from '../../core/phases.ts';
import { waitFor } from '../shared/actions.ts';
import { isPassed } from '../shared/gate-passes.ts';
import {
  gatedSoakEndsMs,
  untilPassed,
  type GateQuestion,
  type GateWait,
} from '../shared/gate-rules.ts';
import type { ClusterAction } from './action.ts';
import { checkAgainMs, unlessFoundDown } from './group-risk.ts';
import { finalizeOf, permissionOf, whileFrozen, whilePaused } from './held.ts';
import { isGone } from './member/removal.ts';
import { candidateOf, type Member } from './members.ts';
import { areFound, isOver } from './parts/stages.ts';
import { goBack } from './rollback-rules.ts';
import { goingBack, membersAt, rolloutOf, type ClusterState } from './state.ts';

/** The gates of the policy, without those that a person has let the rollout pass. */
export function unpassedGates(state: ClusterState): GateNames {
  return Object.fromEntries(
    Object.entries(rolloutOf(state).policy.gates ?? {}).map(([moment, names]) => [
      moment,
      names.filter((gate) => !isPassed(state, gate)),
    ]),
  );
}

/** @param subjects the members whose migrations the answers count for */
function questionOf(
  state: ClusterState,
  moment: GateMoment,
  members: readonly Member[],
  subjects = members,
): GateQuestion {
  const { cluster, rolloutId, policy } = rolloutOf(state);
  return {
    moment,
    names: unpassedGates(state)[moment] ?? [],
    fleet: state.fleet.coordinator?.replace(/^fleet\//, '') ?? null,
    cluster,
    members: members.map(({ spec: { member, host } }) => ({ member, host })),
    run: `${clusterWorkflowId(cluster)}/${rolloutId}`,
    occasion: subjects.map(({ spec, step, attempt }) => `${spec.member}/${step}/${attempt}`).join(),
    passCommand: (gate) => `quorumshift cluster pass-gate ${cluster} ${gate} --reason <why>`,
    policy: { ...policy.replica, soakSeconds: policy.soakSeconds },
  };
}

/**
 * Shows the wait for a gate's first answer as ordinary progress, because that wait needs no
 * operator.
 */
function shown(wait: GateWait | null): ClusterAction | null {
  if (wait === null || wait.isBlocked) return wait;
  return { ...wait, waiting: { ...wait.waiting, kind: 'member' } };
}

/**
 * Makes an action that puts a running member at risk wait for the gates. The gates are the last
 * check, so that a gate's side effects and its pass are recent.
 */
export function behindGates(
  state: ClusterState,
  member: Member,
  action: ClusterAction,
  nowMs: number,
): ClusterAction {
  const isRisk = action.do === 'begin' || action.do === 'transfer' || action.do === 'permit';
  if (!isRisk || !holdsBack('gate', permissionOf(member))) return action;
  const hasBegun = state.members.some(({ migrationId }) => migrationId !== null);
  const first = questionOf(state, 'beforeCluster', state.members, []);
  const wait =
    (hasBegun ? null : untilPassed(state, first, nowMs)) ??
    untilPassed(state, questionOf(state, 'beforeMember', [member]), nowMs);
  if (wait === null) return action;
  if (member.stage === 'pending' || candidateOf(member).staysUp) return shown(wait) ?? action;
  // The member's migration has changed nothing yet, but it holds the locks of all groups in its
  // process.
  if (wait.isBlocked && !isPhase(member.report?.phase ?? ''))
    return goBack(member, { next: 'again', reason: wait.waiting.reason }, nowMs);
  if (member.report?.phase !== 'stop') return shown(wait) ?? action;
  const untilMs = Math.min(wait.untilMs, checkAgainMs(state, wait.waiting, nowMs));
  return unlessFoundDown(state, member, shown({ ...wait, untilMs }) ?? action, nowMs) ?? action;
}

function isForward(state: ClusterState): boolean {
  const isOpen = areFound(state) && !isOver(state) && state.controls.abandon === null;
  return isOpen && goingBack(state).length === 0;
}

/**
 * The question for the soak's gates, which are asked from the first cutover on, once for the whole
 * cluster. Their soak time counts from the last cutover. The gates are not asked once a finalize
 * can no longer be undone.
 */
export function soakQuestion(state: ClusterState): GateQuestion | null {
  if (state.rollout?.policy.gates?.soak === undefined || !isForward(state)) return null;
  const soaking = membersAt(state, 'soaking').filter((one) => !isGone(one));
  if (soaking.length === 0 || soaking.some(({ ordered }) => ordered.final?.sentMs != null))
    return null;
  const newest = soaking.toSorted((a, b) => (b.movedAs ?? 0) - (a.movedAs ?? 0)).slice(0, 1);
  return questionOf(state, 'soak', soaking, newest);
}

function toBeFinalized(state: ClusterState): Member[] {
  return membersAt(state, 'soaking').filter(({ ordered }) => ordered.final?.sentMs === null);
}

/** An automatic finalize also waits until the latest answers of the soak's gates are passes. */
function whileSoakFails(state: ClusterState, nowMs: number): GateWait | null {
  const soak = finalizeOf(state) === 'auto-finalize' ? soakQuestion(state) : null;
  return soak && untilPassed(state, soak, nowMs);
}

/**
 * The question for the gates before finalize. Null unless a finalize is decided and only those
 * gates delay it.
 */
export function finalizeQuestion(state: ClusterState, nowMs: number): GateQuestion | null {
  if (state.rollout?.policy.gates?.beforeFinalize === undefined || !isForward(state)) return null;
  const [due, action] = [toBeFinalized(state), finalizeOf(state)];
  const held = whilePaused(state, action) ?? whileFrozen(state, action, nowMs);
  if (due.length === 0 || (held ?? whileSoakFails(state, nowMs)) !== null) return null;
  return questionOf(state, 'beforeFinalize', due);
}

/** The wait of a decided finalize for its gates; null if there is no such wait. */
export function untilFinalizePassed(state: ClusterState, nowMs: number): ClusterAction | null {
  const due = toBeFinalized(state);
  if (due.length === 0 || !holdsBack('gate', finalizeOf(state))) return null;
  const own = untilPassed(state, questionOf(state, 'beforeFinalize', due), nowMs);
  return inBackground(whileSoakFails(state, nowMs) ?? own);
}

/** The wait while a gate keeps the soak's time from counting; otherwise null. */
export function whileSoakStands(state: ClusterState, nowMs: number): ClusterAction | null {
  const question = soakQuestion(state);
  const wait = question && untilPassed(state, question, nowMs);
  return wait?.isBlocked ? inBackground(wait) : null;
}

/**
 * The time at which the gates will have passed for the whole soak. Null if that time has come and
 * the gates still pass.
 */
export function gatesEndMs(state: ClusterState, nowMs: number): number | null {
  const question = soakQuestion(state);
  if (question === null) return null;
  const isOld = untilPassed(state, question, nowMs) !== null;
  return gatedSoakEndsMs(state, question, nowMs) ?? (isOld ? nowMs : null);
}

/**
 * Waits without asking the gates. These gates are asked outside the loop, and the end of each round
 * wakes the loop.
 */
function inBackground(wait: GateWait | null): ClusterAction | null {
  const action = shown(wait);
  return action?.do === 'wait' ? waitFor(action.waiting) : null;
}
