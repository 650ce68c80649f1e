/** Builds the input of rollouts from the current inventory and the API request. */
import { storedInventory } from '../../client/schedules/pinning.ts';
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { clusterRollouts, type Selection } from '../../control/rollouts/rollout-input.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import type { ApiContext } from '../context.ts';
import type { Asker } from './idempotent-changes.ts';

/** The length of an id that is derived from the operation id. */
const idLetters = 12;

export interface RolloutGiven {
  readonly rolloutId?: string;
  readonly policy: RolloutPolicy;
  readonly selection: Selection;
  /** Replaces the members that the inventory has for this cluster. */
  readonly sourced?: Pick<DeclaredCluster, 'cluster' | 'members'>;
}

/** @throws `rollout.invalid`, and `request.not-found` where there is no inventory */
export async function rolloutsOf(
  { store }: Pick<ApiContext, 'store'>,
  given: RolloutGiven,
  { operationId, by }: Asker,
): Promise<ClusterRollout[]> {
  const { policy, selection, sourced } = given;
  const stored = await storedInventory(store);
  const clusters = stored.clusters.map((one) =>
    one.cluster === sourced?.cluster ? { ...one, ...sourced } : one,
  );
  const inventory = { ...stored, clusters };
  const name = { rolloutId: rolloutIdFor(given, operationId), requestedBy: by };
  return clusterRollouts(controlPlaneFamilies, { inventory, policy, selection, name });
}

/** The same call yields the same id, so that a retry finds the rollout that it started. */
export function rolloutIdFor(given: Pick<RolloutGiven, 'rolloutId'>, operationId: string): string {
  return given.rolloutId ?? `r-${operationId.replaceAll('-', '').slice(0, idLetters)}`;
}
