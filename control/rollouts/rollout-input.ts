/** Builds the input of rollouts from inventory and policy: the clusters, with their targets. */
import { isDeepStrictEqual } from 'node:util';

import { fail, QuorumshiftError } from '../../core/errors.ts';
import { contractVersion } from '../../core/ids.ts';
import { hasLabels, labelsOf } from '../../core/roles.ts';
import {
  clusterRolloutSchema,
  type ClusterRollout,
  type RolloutMember,
} from '../../schemas/cluster-rollout.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { DeclaredCluster, DeclaredInventory } from '../inventory/inventory-file.ts';
import { indexOf } from '../inventory/inventory-index.ts';
import { expandTemplate, unknownPlaceholder, type TemplateNames } from './target-template.ts';
import { directoryOf, sharedPaths } from '../../storage/binding/fences/in-place.ts';

/** Selects clusters of an inventory; by default all of them. */
export interface Selection {
  /** These clusters, in this order. The default is the inventory's order. */
  readonly clusters?: readonly string[];
  /** Only clusters that have all of these labels. */
  readonly labels?: Readonly<Record<string, string>>;
}

export interface RolloutName {
  readonly rolloutId: string;
  readonly requestedBy: string;
}

/**
 * Parses labels such as `env=prod`, as commands and API filters give them. @throws `usage.invalid`
 */
export function parseLabels(texts: readonly string[]): Record<string, string> {
  const labels = labelsOf(texts);
  if (typeof labels === 'string') throw fail('usage.invalid', { reason: labels });
  return labels;
}

/** @throws `rollout.invalid` for a name that the inventory lacks, or when nothing is selected */
export function selectClusters(
  inventory: DeclaredInventory,
  { clusters: names, labels = {} }: Selection,
): DeclaredInventory {
  const index = indexOf(inventory);
  const clusters =
    names === undefined
      ? index.withLabels(labels)
      : [...new Set(names)].map(find).filter((cluster) => hasLabels(cluster.labels, labels));
  if (clusters.length === 0) {
    const reason = `none of its ${inventory.clusters.length} clusters is selected`;
    throw fail('rollout.invalid', { subject: 'the inventory', reason });
  }
  return { ...inventory, clusters };

  function find(name: string): DeclaredCluster {
    const cluster = index.byName.get(name);
    if (cluster !== undefined) return cluster;
    throw fail('rollout.invalid', {
      subject: `cluster "${name}"`,
      reason: 'the inventory has no cluster of this name',
    });
  }
}

/**
 * The rollouts of these clusters, in the inventory's order. Their targets must not collide with any
 * location in the whole inventory.
 * @throws `rollout.invalid`
 */
export function clusterRollouts(
  families: FamilyRegistry,
  given: {
    readonly inventory: DeclaredInventory;
    readonly policy: RolloutPolicy;
    /** Defaults to all clusters. */
    readonly selection?: Selection;
    readonly name: RolloutName;
    /** Members that are already in the family of their target stay at their paths. */
    readonly keepsPaths?: boolean;
  },
): ClusterRollout[] {
  const { inventory, policy, name } = given;
  const { clusters } = selectClusters(inventory, given.selection ?? {});
  checkOrder(policy, clusters);
  const places = indexOf(inventory).places(families);
  return clusters.map((cluster) => {
    const members = membersOf(families, cluster, given);
    for (const { member, host, source, target: uris } of members) {
      // Skip a member that is already on its target, because the inventory was updated after a
      // rollout.
      if (uris === null || isDeepStrictEqual(uris, source)) continue;
      const owner = `the target of ${cluster.cluster}/${member}`;
      // In place, the target may overlap the member's own source.
      const isInPlace = sharedPaths(families, { source, target: uris }) !== null;
      const as = isInPlace ? `the source of ${cluster.cluster}/${member}` : owner;
      const taken = places.take({ host, uris, owner: as });
      if (taken !== null) {
        throw invalid(cluster, `on machine "${host}", ${owner} is ${taken.owner}: ${taken.place}`);
      }
    }
    return rolloutOf(cluster, members, policy, name);
  });
}

function rolloutOf(
  cluster: DeclaredCluster,
  members: readonly RolloutMember[],
  policy: RolloutPolicy,
  { rolloutId, requestedBy }: RolloutName,
): ClusterRollout {
  const given = {
    contractVersion,
    rolloutId,
    cluster: cluster.cluster,
    members,
    policy,
    requestedBy,
  };
  const parsed = clusterRolloutSchema.safeParse(given, inPlainWords);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw invalid(cluster, `${issue?.path.join('.') ?? ''} ${issue?.message ?? 'is invalid'}`);
}

function membersOf(
  families: FamilyRegistry,
  { cluster, members }: DeclaredCluster,
  { policy, keepsPaths = false }: { readonly policy: RolloutPolicy; readonly keepsPaths?: boolean },
): RolloutMember[] {
  return members.map(({ member, host, agentId, raftId, source }) => {
    const target = memberTarget(families, policy, { cluster, member, host, source });
    const stays =
      keepsPaths &&
      target !== null &&
      families.familyOf(source).name === families.familyOf(target).name;
    return { member, host, agentId, raftId, source, target: stays ? source : target };
  });
}

/**
 * A member's target under the policy; null if its storage does not move.
 * @throws `rollout.invalid`
 */
export function memberTarget(
  families: FamilyRegistry,
  { shape, target, compact }: RolloutPolicy,
  { source, ...names }: TemplateNames & { readonly source?: InstanceUris },
): InstanceUris | null {
  if (shape === 'binary') return null;
  if (target === null) return compact === true ? (source ?? null) : null;
  const unknown = unknownPlaceholder(target);
  const subject = `${names.cluster}/${names.member}`;
  if (unknown !== null) {
    throw fail('rollout.invalid', { subject, reason: `its target has "${unknown}"` });
  }
  try {
    const path = source && directoryOf(families, source);
    const uris = expandTemplate(families, target, { ...names, ...(path && { path }) });
    // A workflow recognises a compaction by equal URIs.
    return compact === true && source && isSameStorage(families, source, uris) ? source : uris;
  } catch (error) {
    if (!(error instanceof QuorumshiftError)) throw error;
    throw fail('rollout.invalid', { subject, reason: error.message }, { cause: error });
  }
}

function isSameStorage(families: FamilyRegistry, source: InstanceUris, target: InstanceUris) {
  const isSameFamily = families.familyOf(source).name === families.familyOf(target).name;
  return isSameFamily && sharedPaths(families, { source, target })?.enclosed === null;
}

/** A name that no cluster has is a typo. A name that only some clusters have is valid. */
function checkOrder({ order }: RolloutPolicy, clusters: readonly DeclaredCluster[]): void {
  const names = new Set(clusters.flatMap(({ members }) => members.map(({ member }) => member)));
  const unknown = order.find((name) => !names.has(name));
  if (unknown === undefined) return;
  const reason = `"order" names the member "${unknown}", which none of its clusters has`;
  throw fail('rollout.invalid', { subject: 'the policy', reason });
}

function invalid({ cluster }: DeclaredCluster, reason: string): QuorumshiftError {
  return fail('rollout.invalid', { subject: `cluster "${cluster}"`, reason });
}
