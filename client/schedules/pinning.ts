/**
 * Pins and signs a schedule's clusters (OPS-11). Anyone in the namespace can rewrite a schedule in
 * Temporal, and with it the store worker's copy. A new signature therefore covers only what the
 * caller has given, or what a client has declared in the control store.
 */
import { randomUUID } from 'node:crypto';

import type { Client } from '@temporalio/client';

import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { pinnedClusters } from '../../control/rollouts/outdated-schedule.ts';
import { clusterRollouts, type Selection } from '../../control/rollouts/rollout-input.ts';
import { orderKeys, readTrustedKeys } from '../../control/signing/key-directory.ts';
import { ClusterTree } from '../../control/signing/membership.ts';
import { OrderSigner } from '../../control/signing/order-signer.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { DeclaredSchedule } from '../../control/store/schedule-table.ts';
import { assert, fail } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../../schemas/fleet-schedule.ts';
import type { RolloutPolicy } from '../../schemas/rollout-policy.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';

/** The API for an `admin`, or a command on the control machine. */
export interface Editor {
  readonly client: Client;
  readonly store: ControlStore;
  readonly identity: string;
  readonly keyDir?: string | undefined;
}

export const isSame = (a: unknown, b: unknown): boolean => canonicalJson(a) === canonicalJson(b);

export function refusal(schedule: string, reason: string): Error {
  return fail('schedule.not-updated', { schedule, reason });
}

/** @throws `rollout.invalid` */
export async function storedInventory(store: ControlStore): Promise<DeclaredInventory> {
  const found = await store.inventories.current();
  if (found !== null) return found.inventory;
  throw fail('rollout.invalid', {
    subject: 'the inventory',
    reason: 'no inventory is stored; set one with PUT /v1/inventory',
  });
}

/** Builds the rollouts of the selected clusters. @throws `rollout.invalid` */
export function rolloutsFor(
  { identity }: Editor,
  given: { inventory: DeclaredInventory; policy: RolloutPolicy; selection: Selection },
): ClusterRollout[] {
  const { inventory, policy, selection } = given;
  const name = { rolloutId: `r-${randomUUID().slice(0, 8)}`, requestedBy: identity };
  return clusterRollouts(controlPlaneFamilies, { inventory, policy, selection, name });
}

/**
 * Stores the rollouts as a pinned configuration, and returns the fields that a schedule needs to
 * run it. It signs the order if the editor has a key.
 */
export async function pin(editor: Editor, fleet: string, rollouts: readonly ClusterRollout[]) {
  const { store, keyDir, identity: by } = editor;
  const [first] = rollouts;
  assert(first !== undefined, 'a rollout is of one cluster or more');
  const { policy, requestedBy, rolloutId: pinnedId } = first;
  const signer = keyDir === undefined ? null : new OrderSigner({ keyDir, by });
  const signed = await signer?.fleet({ fleet, rolloutId: null }, rollouts);
  const snapshot = await store.snapshots.put(rollouts);
  return { pinnedId, fleet, policy, requestedBy, snapshot, ...(signed && { signed }) };
}

export function declare(
  { store }: Editor,
  { schedule, fleet, snapshot, signed, followInventory = false }: FleetSchedule,
  source: Pick<DeclaredSchedule, 'selection' | 'isFromFile' | 'isApplied'>,
): Promise<void> {
  const { selection, isFromFile, isApplied } = source;
  const declared = { fleet, snapshot, selection, isFromFile, followInventory };
  const optional = { ...(signed && { signed }), ...(isApplied && { isApplied }) };
  return store.schedules.declare(schedule, { ...declared, ...optional });
}

/** The editor's public key. @throws unless machines would accept its signature */
export async function requireKey({ keyDir, identity }: Editor, schedule: string): Promise<string> {
  if (keyDir === undefined)
    throw refusal(schedule, 'it is signed, so set QUORUMSHIFT_KEY_DIR or use an API with a key');
  const key = await new OrderSigner({ keyDir, by: identity }).publicKey();
  if (orderKeys(await readTrustedKeys(keyDir)).includes(key)) return key;
  throw refusal(schedule, `the signing key in ${keyDir} is revoked or not trusted`);
}

export interface Basis extends DeclaredSchedule {
  readonly policy: RolloutPolicy;
  /** Why it must not be signed again; null if it may. */
  readonly doubt: string | null;
}

/**
 * What a new order may inherit. A schedule of an earlier release has no declaration, and selects
 * the clusters that its order covers. Null if the store has lost its configuration.
 */
export async function basisOf(editor: Editor, present: FleetSchedule): Promise<Basis | null> {
  const { store, keyDir } = editor;
  const declared = await store.schedules.declared(present.schedule);
  const { fleet, snapshot, signed } = declared ?? present;
  const clusters = await pinnedClusters(store, snapshot);
  if (clusters.length === 0) return null;
  const { policy } = await store.snapshots.info(snapshot);
  const basis = {
    fleet,
    snapshot,
    policy,
    selection: { clusters: clusters.map(({ cluster }) => cluster) },
    followInventory: false,
    isFromFile: false,
    ...(signed && { signed }),
    ...declared,
  };
  // An interrupted change of the inventory may have left Temporal with a newer configuration.
  const isKnown = basis.followInventory ? present.followInventory : present.snapshot === snapshot;
  if (isKnown !== true || !isSame([fleet, policy], [present.fleet, present.policy]))
    return { ...basis, doubt: 'Temporal has another version of it than the control store' };
  if (keyDir === undefined || (declared !== null && signed === undefined))
    return { ...basis, doubt: null };
  const trusted = orderKeys(await readTrustedKeys(keyDir));
  const { root } = new ClusterTree(clusters.map((one) => ({ ...one, policy })));
  const verifies = readOrders(Object.values(signed ?? {})).some(
    ({ order, key }) =>
      trusted.includes(key) &&
      order.kind === 'rollout' &&
      isSame([order.fleet, order.rolloutId, order.root], [fleet, null, root]),
  );
  return { ...basis, doubt: verifies ? null : 'no trusted key has signed its present order' };
}

/** Returns the basis if a new order may inherit from it. @throws `schedule.not-updated` */
export function trustedBasis(schedule: string, basis: Basis | null): Basis {
  if (basis !== null && basis.doubt === null) return basis;
  const doubt = basis?.doubt ?? 'the control store does not have its configuration';
  throw refusal(
    schedule,
    `${doubt}, so give "schedule update" its --fleet, its --policy, and --label, --clusters or --all-clusters`,
  );
}
