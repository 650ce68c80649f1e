/** Applies what an earlier release's workflow knew, and the control store lacks (OPS-24). */
import { applyRequest, type PendingRequest } from '../shared/requests.ts';
import { wasRequested } from '../shared/stored-run.ts';
import { restoreFailure } from './member/progress.ts';
import { endPreflight } from './parts/stages.ts';
import { noteTransfer } from './parts/transfer.ts';
import { accept, clusterRequests, type ClusterLog } from './requests.ts';
import { memberNamed, type ClusterRequests, type ClusterState } from './state.ts';
import { mostStepDowns } from './step-downs.ts';

/** @param areFound these requests name members by their stages, and the others need not wait */
export function repeatRequests(state: ClusterState, log: ClusterLog, areFound: boolean): void {
  for (const { isLogged, ...one } of state.request.handedOver?.requests ?? []) {
    const request = one as PendingRequest<ClusterRequests>;
    const { name, given } = request;
    if ((name === 'complete' || (name === 'rollback' && given.member !== null)) !== areFound)
      continue;
    if (name === 'throttle' && wasRequested(state, name)) continue;
    if (isLogged) applyRequest(state, clusterRequests, request);
    else accept(state, log, request);
  }
}

/** Call it once the members are found. A resume would try them again, and an upgrade does not. */
export function restoreFailures(state: ClusterState): void {
  const { failed = {}, preflight, heldLeader = '' } = state.request.handedOver ?? {};
  const leader = memberNamed(state, heldLeader);
  if (leader !== undefined) {
    const isRollback = leader.stage === 'soaking' || leader.back !== null;
    const round = { isRollback, requests: 0, stepDowns: mostStepDowns, term: '', isHeld: true };
    noteTransfer(state, { atMs: 0, from: heldLeader, problem: null, round });
  }
  for (const [name, reason] of Object.entries(failed)) {
    const member = memberNamed(state, name);
    if (member?.stage === 'pending' || member?.stage === 'failed')
      restoreFailure(member, reason, true);
  }
  if (preflight === undefined) return;
  const remedy = 'fix the listed problems, then resume to repeat the checks';
  endPreflight(state, { is: 'failed', waiting: { kind: 'failed', reason: preflight, remedy } });
}
