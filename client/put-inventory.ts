/**
 * Stores an inventory without undoing a migration (OPS-26). A file in git may still name a member's
 * old storage, so a source changes only if the member's machine does not contradict it.
 */
import type { HostedReplica } from '../activities/contract.ts';
import { auditUnfrozen } from '../control/freezes/change-freezes.ts';
import type { DeclaredInventory } from '../control/inventory/inventory-file.ts';
import {
  inventoryDigest,
  type InventoryReplacement,
} from '../control/inventory/inventory-table.ts';
import { relocated, type Relocation } from '../control/inventory/relocations.ts';
import { hasHadRun } from '../control/runs/had-run.ts';
import type { ControlStore } from '../control/store/control-store.ts';
import { hasCode, messageOf } from '../core/errors.ts';
import { canonicalJson } from '../core/text/canonical-json.ts';
import type { KeptSource } from '../schemas/http/inventory.ts';
import { controlPlaneFamilies as families } from '../storage/families/registry.ts';
import type { Asked } from '../workflows/questions/read-machines.ts';
import { presentSources, sameInstance } from './current-sources.ts';

export type AskMachines = (hosts: string[]) => Promise<Asked<readonly HostedReplica[]>[]>;

/** @throws `inventory.changed`, `request.exists`, `inventory.loss` */
export async function putInventory(
  store: ControlStore,
  ask: AskMachines,
  given: InventoryReplacement & Required<Pick<InventoryReplacement, 'losses'>>,
) {
  const takesAny = given.expected === null || given.expected.includes('*');
  for (;;) {
    const { tag, members } = await store.inventories.relocations(given.content);
    const kept = await keptSources(store, ask, members);
    const content =
      kept.length === 0
        ? given.content
        : canonicalJson(relocated(JSON.parse(given.content) as DeclaredInventory, kept));
    const digest = kept.length === 0 ? given.digest : inventoryDigest(content);
    // An `inventory update` may come between the comparison and the change.
    const isRepeated = takesAny && tag !== null;
    const expected = isRepeated ? [tag] : given.expected;
    try {
      const done = await store.inventories.replace({ ...given, content, digest, expected });
      if (!given.dryRun) await auditUnfrozen(store, { ...done, by: given.by });
      return { content, done: { ...done, ...(kept.length > 0 && { kept }) } };
    } catch (error) {
      if (!isRepeated || !hasCode(error, 'inventory.changed')) throw error;
    }
  }
}

/**
 * Returns the members that keep their storage. If a member's machine cannot tell where the storage
 * is, the member keeps the stored source.
 */
export async function keptSources(
  store: ControlStore,
  ask: AskMachines,
  all: readonly Relocation[],
): Promise<KeptSource[]> {
  const known = new Set<string>();
  for (const cluster of new Set(all.map((one) => one.cluster))) {
    // An enrolled cluster counts too, because `migrate` may have moved it, and `migrate` writes a
    // different audit log.
    if ((await hasHadRun(store, cluster)) || (await store.inventories.enrollment(cluster)))
      known.add(cluster);
  }
  const doubted = all.filter(({ cluster }) => known.has(cluster));
  if (doubted.length === 0) return [];
  const hosts = [...new Set(doubted.map(({ given }) => given.host))].toSorted();
  const asked = await ask(hosts).catch((error: unknown) =>
    hosts.map((host) => ({ host, answer: null, problem: messageOf(error) })),
  );
  const clusters = doubted.map(({ cluster, given }) => ({ cluster, labels: {}, members: [given] }));
  const { moved, unsettled } = presentSources(families, { version: 1, clusters }, asked);
  const places = new Map(moved.map(({ replica, to }) => [replica, to]));
  const doubts = new Map(unsettled.map(({ replica, note }) => [replica, note]));
  return doubted.flatMap(({ cluster, given, stored }) => {
    const replica = `${cluster}/${given.member}`;
    const [place = stored, doubt = null] = [places.get(replica), doubts.get(replica)];
    if (!places.has(replica) && doubt === null) return [];
    const to = sameInstance(families, place, stored) ? stored : place;
    return { replica, declared: given.source, to, doubt };
  });
}
