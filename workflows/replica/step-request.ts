/** Builds the requests to the replica's machine, with addressee, lease and approval. */
import type { Addressee, StepRequest } from '../../activities/contract.ts';
import { contractVersion, inPlaceContractVersion } from '../../core/ids.ts';
import { never, type ReplicaState } from './state.ts';

export function addresseeOf({ machine, input, lastSeen, reversion }: ReplicaState): Addressee {
  const { agentId, computer } = machine;
  const on = computer !== undefined && { computer };
  const seen = reversion === undefined && lastSeen && { lastSeen };
  return { contractVersion, agentId: agentId ?? '', ...on, ...seen, replica: input.replica };
}

/** Builds the next request. Each one gets a new step number, and so a higher fencing token. */
export function nextStepRequest(state: ReplicaState): StepRequest {
  const { machine, input, view } = state;
  const { approval } = state.decided;
  machine.step += 1;
  return {
    ...addresseeOf(state),
    ...(view?.inPlace && { contractVersion: inPlaceContractVersion }),
    migrationId: input.migrationId,
    lease: view?.lease ?? 0,
    step: machine.step,
    mayContinue: true,
    ...(approval && { approved: { digest: approval.digest, generation: approval.generation } }),
    ...(approval && approval.untilMs < never && { notAfterMs: approval.untilMs }),
  };
}
