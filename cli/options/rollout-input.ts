/**
 * Builds the rollouts for a start, a plan or a schedule. It follows the API's current inventory or,
 * without an API, the given file or the control store's inventory.
 */
import { randomUUID } from 'node:crypto';

import type { ControlPlane } from '../../client/control-plane.ts';
import {
  readInventory,
  readPolicy,
  type DeclaredInventory,
} from '../../control/inventory/inventory-file.ts';
import {
  clusterRollouts,
  type RolloutName,
  type Selection,
} from '../../control/rollouts/rollout-input.ts';
import { fail } from '../../core/errors.ts';
import { isStanding, type Override } from '../../core/migration/overrides.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi, withControlPlane, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import type { ControlStoreOptions } from './control-store-options.ts';
import { shareWithDev } from './dev-inventory.ts';

export interface RolloutInputOptions extends ConnectionOptions, ControlStoreOptions {
  readonly inventory?: string;
  readonly policy: string;
  readonly allow?: readonly Override[];
  readonly id?: string;
  readonly followInventory?: boolean;
  /** The work starts or schedules the rollouts, so a local `dev` is to show their inventory. */
  readonly isStart?: boolean;
}

/**
 * Runs `work` with the rollouts of the clusters that are selected.
 * @throws errors in the files; `rollout.invalid`, also if the given inventory is not the one that
 *   the control plane follows
 */
export async function withRollouts<T>(
  options: RolloutInputOptions,
  selection: Selection,
  work: (plane: ControlPlane, rollouts: readonly ClusterRollout[]) => Promise<T>,
): Promise<T> {
  const { inventory: file } = options;
  const [declared, { policy, name }] = await Promise.all([
    givenInventory(options),
    rolloutTerms(options),
  ]);
  const rolloutsOf = (inventory: DeclaredInventory) =>
    clusterRollouts(families, { inventory, policy, selection, name });
  const given = declared === null ? [] : rolloutsOf(declared);
  return withControlPlane(options, async (plane) => {
    const present = await plane.inventory();
    if (present === null) {
      const result = await work(plane, given);
      if (declared !== null && options.isStart === true) await shareWithDev(declared, options);
      return result;
    }
    const rollouts = rolloutsOf(present);
    if (file !== undefined) requireSame(file, given, rollouts);
    return work(plane, rollouts);
  });
}

/** The policy with the command's overrides, and the rollout's id. @throws `policy.invalid` */
export async function rolloutTerms(
  options: RolloutInputOptions,
): Promise<{ readonly policy: ClusterRollout['policy']; readonly name: RolloutName }> {
  const read = await readPolicy(families, options.policy);
  const allow = [...new Set([...(read.allow ?? []), ...(options.allow ?? [])])].filter(isStanding);
  const policy = allow.length === 0 ? read : { ...read, allow };
  const rolloutId = options.id ?? `r-${randomUUID().slice(0, 8)}`;
  return { policy, name: { rolloutId, requestedBy: identity() } };
}

/** Reads the inventory from its file or from the control store. Null if the API has it. */
async function givenInventory(options: RolloutInputOptions): Promise<DeclaredInventory | null> {
  if (options.inventory !== undefined) return readInventory(families, options.inventory);
  if (byApi(options) !== null) return null;
  const { storedInventory } = await import('./control-store-options.ts');
  if (options.controlConfig !== undefined || options.followInventory === true)
    return storedInventory(options);
  throw fail('usage.invalid', {
    reason: '--inventory is required without --api or --control-config',
  });
}

/** Checks that the given inventory matches the control plane's. @throws `rollout.invalid` */
function requireSame(
  file: string,
  given: readonly ClusterRollout[],
  present: readonly ClusterRollout[],
): void {
  const texts = new Map(present.map((rollout) => [rollout.cluster, canonicalJson(rollout)]));
  const same = (rollout: ClusterRollout) => texts.get(rollout.cluster) === canonicalJson(rollout);
  const differing = [
    ...given.filter((rollout) => !same(rollout)),
    ...present.filter(({ cluster }) => given.every((rollout) => rollout.cluster !== cluster)),
  ];
  if (differing.length === 0) return;
  const names = differing.map(({ cluster }) => cluster);
  const shown = names.slice(0, 5).join(', ');
  const more = names.length > 5 ? ` and ${names.length - 5} more` : '';
  throw fail('rollout.invalid', {
    subject: `inventory ${file}`,
    reason: `it differs from the API's current inventory in ${shown}${more}; omit --inventory, or have an administrator store it with "quorumshift inventory put <file>"`,
  });
}

/** The inventory's clusters. If a policy file is named, their members have its targets. */
export async function clustersWithTargets(inventory: DeclaredInventory, policyFile?: string) {
  if (policyFile === undefined) return inventory.clusters;
  const policy = await readPolicy(families, policyFile);
  const name = { rolloutId: 'check', requestedBy: 'check' };
  return clusterRollouts(families, { inventory, policy, name });
}
