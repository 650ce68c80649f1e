/**
 * Watches a nearly full disk while the node runs on its target (SPACE-6). Each probe reports
 * whether the disk is nearly full. The watch continues during every other wait, because a full disk
 * crashes the node and prevents its rollback, and a trim is then the way out.
 */
import type { Finding, SpaceAnswer } from '../../activities/contract.ts';
import { replicaText } from '../../core/ids.ts';
import { addOverrides, isAllowed } from '../../core/migration/overrides.ts';
import { lowSpaceRemedy, type LowSpace } from '../../core/migration/space-budget.ts';
import { factsOf } from '../../core/migration/step-facts.ts';
import type { StepResult } from '../../schemas/binding-record.ts';
import type { AgentCalls } from '../shared/agent-calls.ts';
import { failureOn, hasFailedWith } from '../shared/failures.ts';
import type { NoticeEvent } from '../shared/notices.ts';
import { signedOf } from '../shared/signed-orders.ts';
import type { ReplicaAction } from './action.ts';
import { isPaused } from './decisions.ts';
import { isOwned } from './ownership.ts';
import { isReverted } from './reversion.ts';
import { isSoaking, phaseOf, type ReplicaState } from './state.ts';
import { addresseeOf } from './step-request.ts';

/** A burst of writes can fill a small disk between two probes. */
const watchEveryMs = 10_000;

/**
 * Returns `watch-space` if a check or a trim is due. Otherwise returns `action`, and shortens a
 * wait so that it ends at the next check.
 */
export function watchingSpace(
  state: ReplicaState,
  action: ReplicaAction,
  nowMs: number,
): ReplicaAction {
  const { space, machine } = state;
  const isReachable = isOwned(machine) && machine.away === null && !machine.doubt;
  if (space === undefined || !isReachable || !isOnTarget(state) || action.do === 'end')
    return action;
  if (wantsTrim(state)) return { do: 'watch-space' };
  if (action.do !== 'wait') return action;
  const dueMs = space.checkedMs + watchEveryMs;
  if (nowMs >= dueMs && state.waiting?.kind === action.waiting?.kind) return { do: 'watch-space' };
  return { ...action, untilMs: Math.min(action.untilMs ?? Infinity, Math.max(dueMs, nowMs + 1)) };
}

export async function watchSpace({
  state,
  calls,
}: {
  readonly state: ReplicaState;
  readonly calls: AgentCalls;
}): Promise<void> {
  const { input, view } = state;
  const { resumes } = state.controls;
  const trims = wantsTrim(state);
  const answer = await calls.probe
    .watchSpace({
      ...addresseeOf(state),
      migrationId: input.migrationId,
      lease: view?.lease ?? 0,
      trims,
      ...(trims && { site: addOverrides(state.controls), ...signedOf(state) }),
    })
    .catch((error: unknown) => {
      if (hasFailedWith(error, ['record.reverted'])) throw error;
      // The probes and the steps deal with a machine that does not answer.
      return {
        space: { low: state.space?.low ?? null },
        trimFailure: failureOn(input.host, error).reason,
      };
    });
  noteFreeSpace(state, answer);
  if (trims && state.space?.low?.mayTrim === true)
    state.space.failedTrim = { reason: answer.trimFailure ?? 'it had no effect', resumes };
}

export function noteFreeSpace(state: ReplicaState, { space, writes }: SpaceAnswer): void {
  state.soak.writes = writes;
  if (space === undefined) delete state.space;
  else state.space = { ...state.space, ...space, checkedMs: Date.now() };
}

export function noteFreeSpaceOfStep(state: ReplicaState, result: StepResult): void {
  const { lowSpace: reason, mayTrim = false } = factsOf(result, 'probe') ?? {};
  if (reason !== undefined)
    noteFreeSpace(state, { space: { low: reason === null ? null : { reason, mayTrim } } });
}

/**
 * Describes the shortage of space. Null unless the disk is low. A failed trim is offered again only
 * after a resume.
 */
export function lowSpaceOf(state: ReplicaState): LowSpace | null {
  const { low = null, failedTrim } = state.space ?? {};
  if (low === null || !isOnTarget(state)) return null;
  if (failedTrim?.resumes !== state.controls.resumes || !low.mayTrim) return low;
  return { reason: `${low.reason}; the trim failed: ${failedTrim.reason}`, mayTrim: false };
}

/** A warning for the status, if the disk is low. */
export function spaceFindings(state: ReplicaState): Finding[] {
  const low = lowSpaceOf(state);
  if (low === null) return [];
  const { replica, policy } = state.input;
  const remedy = lowSpaceRemedy(replicaText(replica), { ...policy, ...low });
  const limit = 'room for writes and a rollback';
  return [
    {
      check: 'free space in the soak',
      ok: true,
      status: 'warning',
      measured: low.reason,
      limit,
      remedy,
    },
  ];
}

export function spaceEvent(state: ReplicaState): NoticeEvent | null {
  const [found] = spaceFindings(state);
  if (found === undefined || wantsTrim(state)) return null;
  return { key: 'low', kind: 'waiting', text: `${found.measured} (${found.remedy})` };
}

function isOnTarget(state: ReplicaState): boolean {
  return (isSoaking(state) || phaseOf(state) === 'rollback-stop') && !isReverted(state);
}

function wantsTrim(state: ReplicaState): boolean {
  const isPermitted = isAllowed(
    addOverrides(state.controls, state.input.policy.allow),
    'trim-source',
  );
  return isPermitted && !isPaused(state) && lowSpaceOf(state)?.mayTrim === true;
}
