/** Builds an inventory, and a fleet's rollouts, from the replicas that storage hosts have. */
import { isDeepStrictEqual } from 'node:util';

import { askMachines, type FoundReplica } from '../../client/discovery/ask-machines.ts';
import { assembleGroups, type IncompleteGroup } from '../../client/discovery/assemble-groups.ts';
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { clusterRollouts, memberTarget } from '../../control/rollouts/rollout-input.ts';
import { fail } from '../../core/errors.ts';
import { contractVersion, replicaText } from '../../core/ids.ts';
import { deleteCommand } from '../../core/raft/departure.ts';
import { countText } from '../../core/text/amount-text.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { byApi } from '../connection/connection.ts';
import { oneLine, toJson, type OutputFormat } from '../text/output.ts';
import { selectionOf, type SelectionOptions } from './cluster-selection.ts';
import { withControlStore } from './control-store-options.ts';
import { shareWithDev } from './dev-inventory.ts';
import { rolloutTerms, type RolloutInputOptions } from './rollout-input.ts';
import { withTemporal, type TemporalOptions } from './temporal-options.ts';
import { writeLine } from '../text/terminal-text.ts';

export interface DiscoveryOptions extends TemporalOptions, SelectionOptions {
  readonly discover?: readonly string[];
  readonly skipIncomplete?: boolean;
  readonly relocate?: boolean;
  readonly output: OutputFormat;
}

/**
 * Builds an inventory from the replicas that these machines report. It has at least one cluster.
 * @throws `discovery.no-answer`, `discovery.incomplete`
 */
export async function discoveredInventory(
  hosts: readonly string[],
  options: DiscoveryOptions,
): Promise<DeclaredInventory> {
  const listed = await withTemporal(options, (given) => askMachines(given, hosts));
  const found = withoutDeleted(listed, options);
  if (found.length === 0)
    throw fail('discovery.incomplete', { problems: 'these storage hosts have no replicas' });
  const { complete, incomplete } = assembleGroups(found, selectionOf(options).clusters);
  if (incomplete.length > 0) {
    const share = `${incomplete.length} of ${countText(complete.length + incomplete.length, 'group')}`;
    if (options.skipIncomplete !== true || complete.length === 0)
      throw fail('discovery.incomplete', {
        problems: `${share} cannot be migrated${reasonsText(incomplete)}`,
      });
    report(options, { t: 'skipped', incomplete }, `skipped ${share}${reasonsText(incomplete)}`);
  }
  return { version: 1, clusters: complete };
}

/** Omits the replicas that their services have deleted, and reports how to delete their copies. */
function withoutDeleted(
  listed: readonly FoundReplica[],
  options: DiscoveryOptions,
): FoundReplica[] {
  const deleted = listed
    .filter((one) => 'isDeleted' in one)
    .map(({ host, replica }) => ({ host, replica: replicaText(replica) }));
  if (deleted.length > 0) {
    const commands = deleted.map(
      ({ host, replica }) => `\n  on ${host}: ${deleteCommand(replica)}`,
    );
    const text = `ignored ${countText(deleted.length, 'deleted replica')}, whose copies still take space${commands.join('')}`;
    report(options, { t: 'deleted', deleted }, text);
  }
  return listed.filter((one) => !('isDeleted' in one));
}

/** Omits the groups that are already migrated, so that none of them can be the canary. */
export async function discoveredRollouts(
  fleet: string,
  hosts: readonly string[],
  options: DiscoveryOptions & RolloutInputOptions,
): Promise<ClusterRollout[]> {
  if (byApi(options) !== null) {
    const reason =
      'the API follows only its stored inventory, so use --discover without --api or QUORUMSHIFT_API, or store the output of "inventory discover" with "inventory put"';
    throw fail('usage.invalid', { reason });
  }
  const { policy, name } = await rolloutTerms(options);
  const pinned = await pinnedClusters(fleet, hosts, options);
  if (pinned.length > 0)
    return pinned.map(({ cluster, members }) => ({
      contractVersion,
      rolloutId: name.rolloutId,
      requestedBy: name.requestedBy,
      cluster,
      members,
      policy,
    }));
  const inventory = await discoveredInventory(hosts, options);
  const all = clusterRollouts(families, {
    inventory,
    policy,
    name,
    keepsPaths: options.relocate !== true,
  });
  const rollouts = all.filter(hasWork);
  const [groups, migrated] = [all.length, all.length - rollouts.length];
  const elsewhere = all.reduce((sum, rollout) => sum + countElsewhere(rollout), 0);
  const found = `found ${countText(groups, 'group')} on ${countText(hosts.length, 'machine')}: ${rollouts.length} to migrate, ${migrated} already migrated`;
  const kept = `\n${countText(elsewhere, 'member is', 'members are')} in the target’s family at another path, and only --relocate would change that`;
  report(
    options,
    { t: 'discovered', groups, migrated, elsewhere },
    elsewhere === 0 ? found : found + kept,
  );
  if (options.isStart === true) await shareWithDev(inventory, options);
  return rollouts;
}

/**
 * Reads the clusters that the rollout with this id has pinned; none if it has not begun. A rollout
 * that is started again keeps its groups, whose locations have changed since.
 */
async function pinnedClusters(
  fleet: string,
  hosts: readonly string[],
  options: RolloutInputOptions & SelectionOptions,
): Promise<Pick<ClusterRollout, 'cluster' | 'members'>[]> {
  const { id: rolloutId } = options;
  if (rolloutId === undefined) return [];
  const pinned = await withControlStore(options, { create: false }, async (store) => {
    const snapshot = await store.rollouts.pinned({ fleet, rolloutId });
    if (snapshot === null) return [];
    const { clusters: limit } = await store.snapshots.info(snapshot);
    return store.snapshots.first({ snapshot, limit });
  });
  const { clusters } = selectionOf(options);
  const other = pinned.find(
    ({ cluster, members }) =>
      clusters?.includes(cluster) === false || members.some(({ host }) => !hosts.includes(host)),
  );
  if (other === undefined) return pinned;
  const actual = `it includes cluster ${other.cluster}, which these options do not select`;
  throw fail('rollout.conflict', { rollout: rolloutId, actual });
}

function hasWork({ policy, members }: ClusterRollout): boolean {
  if (policy.shape !== 'storage' || policy.compact === true) return true;
  return members.some(({ source, target }) => !isDeepStrictEqual(source, target));
}

function countElsewhere({ cluster, policy, members }: ClusterRollout): number {
  return members.filter(
    (one) => !isDeepStrictEqual(one.target, memberTarget(families, policy, { cluster, ...one })),
  ).length;
}

/**
 * Formats why the groups are incomplete. It writes one line for each reason, because a forgotten
 * machine affects hundreds of groups alike.
 */
function reasonsText(groups: readonly IncompleteGroup[]): string {
  const names = new Map<string, string[]>();
  for (const { cluster, reason } of groups)
    names.set(reason, [...(names.get(reason) ?? []), cluster]);
  return [...names].map(([reason, all]) => `\n  ${all.join(', ')}: ${oneLine(reason)}`).join('');
}

/**
 * Prints a note as text or JSON. It writes to stderr, so that stdout has only the inventory, the
 * plan or the start.
 */
function report({ output }: DiscoveryOptions, value: object, text: string): void {
  writeLine(output === 'text' ? text : toJson(value), process.stderr);
}
