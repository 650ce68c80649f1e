/** Applies what an earlier release's workflow knew, and no record has (OPS-24). Pure. */
import type { HandedOverMigration } from '../messages.ts';
import { applyRequest, isNew, type PendingRequest } from '../shared/requests.ts';
import { noteProblem } from './parts/trouble.ts';
import { replicaRequests, type ReplicaRequests } from './requests.ts';
import { restoreSoak } from './soak-time.ts';
import { isSoaking, phaseOf, type ReplicaState } from './state.ts';

/** The earlier workflow has checked and logged the requests. */
export function takeHandedOver(state: ReplicaState, given: HandedOverMigration): void {
  const { requests, ...found } = given;
  for (const request of requests as readonly PendingRequest<ReplicaRequests>[])
    if (isNew(state, request.given)) applyRequest(state, replicaRequests, request);
  state.handedOver = { ...found, resumes: state.controls.resumes };
}

/** Call it once the replica is owned, because its record may have moved on. */
export function continueHandedOver(state: ReplicaState): void {
  const { failure, soak, resumes } = state.handedOver ?? {};
  delete state.handedOver;
  if (soak !== undefined && isSoaking(state)) restoreSoak(state, soak);
  if (failure?.phase !== phaseOf(state) || resumes !== state.controls.resumes) return;
  noteProblem(state, failure.problem, failure.choices);
}
