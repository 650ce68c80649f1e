/** Compares the inventory of a fleet's file with the stored one. */
import { auditUnfrozen } from '../../control/freezes/change-freezes.ts';
import { unfrozenBy } from '../../core/migration/inventory-coverage.ts';
import { inventoryChanges } from '../../control/inventory/inventory-changes.ts';
import type { DeclaredCluster, DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { inventoryDigest, revisionTag } from '../../control/inventory/inventory-table.ts';
import { MachinePlaces } from '../../control/inventory/overlapping-paths.ts';
import { relocated, relocations } from '../../control/inventory/relocations.ts';
import { freezeText } from '../../core/migration/freezes.ts';
import { listText } from '../../core/situation/sentences.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { fieldDifferences } from '../../core/text/field-differences.ts';
import { unfrozenText } from '../../core/view/freeze-view.ts';
import { keptSourceText } from '../../core/view/kept-source.ts';
import type { AppliedChange } from '../../schemas/http/apply.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { keptSources } from '../put-inventory.ts';
import { checkEmptied, prunes, type ApplyStep, type Planning } from './apply-plan.ts';

/** @returns the inventory after the apply, in which undeclared clusters follow those of the file */
export async function planInventory(
  planning: Planning,
  declared: DeclaredInventory | null,
): Promise<{ inventory: DeclaredInventory; steps: ApplyStep[] }> {
  const { store, identity: by } = planning.editor;
  const stored = await store.inventories.current();
  const before = stored?.inventory ?? { version: 1, clusters: [] };
  if (declared === null) return { inventory: before, steps: [] };
  const kept = await keptSources(store, planning.ask, relocations(before, declared));
  planning.notes.push(...kept.map(keptSourceText));
  const names = new Set(declared.clusters.map(({ cluster }) => cluster));
  const earlier = new Set(await store.inventories.applied());
  const others = before.clusters.filter(
    ({ cluster }) =>
      !names.has(cluster) && !(earlier.has(cluster) && prunes(planning, `cluster ${cluster}`)),
  );
  const own = relocated(declared, kept).clusters;
  const inventory = { version: 1, clusters: [...own, ...others] } as const;
  const changes = changesOf(before, inventory, (name) => names.has(name) && !earlier.has(name));
  if (changes.length === 0) return { inventory, steps: [] };
  if (own.length === 0)
    checkEmptied(planning, ['inventory', 'clusters'], inventoryChanges(before, inventory).removed);
  checkPlaces(planning, others, own);
  await checkFreezes(planning, before, inventory);
  const content = canonicalJson(inventory);
  const digest = inventoryDigest(content);
  const replacement = {
    content,
    digest,
    by,
    dryRun: false,
    expected: stored && [revisionTag(stored)],
    excluded: stored === null ? ['*'] : [],
    applied: [...names, ...others.map(({ cluster }) => cluster).filter((one) => earlier.has(one))],
  };
  const run = async (): Promise<void> =>
    auditUnfrozen(store, { ...(await store.inventories.replace(replacement)), by });
  const line = { action: 'inventory.put', subject: 'inventory', reason: '', digests: [digest] };
  return { inventory, steps: [{ changes, line, run }] };
}

function changesOf(
  before: DeclaredInventory,
  after: DeclaredInventory,
  isAdopted: (name: string) => boolean,
): AppliedChange[] {
  const { removed, changed, reordered } = inventoryChanges(before, after);
  const old = new Map(before.clusters.map((one) => [one.cluster, one]));
  const differing = new Set(changed);
  const ofClusters = after.clusters.flatMap((one): AppliedChange | [] => {
    const change = { kind: 'cluster' as const, name: one.cluster, differences: [] };
    const was = old.get(one.cluster);
    const text = one.members.map(({ member, host }) => `${member} on ${host}`).join(', ');
    if (was === undefined) return { ...change, action: 'create', text };
    if (!differing.has(one.cluster))
      return isAdopted(one.cluster) ? { ...change, action: 'adopt' } : [];
    return {
      ...change,
      action: 'update',
      differences: fieldDifferences(fieldsOf(was), fieldsOf(one)),
    };
  });
  const moved = `these clusters change their order: ${listText(reordered ?? [])}`;
  return [
    ...ofClusters,
    ...removed.map((name): AppliedChange => ({
      action: 'delete',
      kind: 'cluster',
      name,
      differences: [],
    })),
    ...(reordered
      ? [
          {
            action: 'update' as const,
            kind: 'inventory' as const,
            name: '',
            text: moved,
            differences: [],
          },
        ]
      : []),
  ];
}

/** A source whose three URIs are equal is one field, as in a file. */
function fieldsOf({ labels, members }: DeclaredCluster): object {
  const entries = members.map(({ member, source, ...rest }) => {
    const isShort = Object.values(source).every((uri) => uri === source.log);
    return [member, { ...rest, source: isShort ? source.log : source }] as const;
  });
  return { labels, order: entries.map(([member]) => member), members: Object.fromEntries(entries) };
}

/**
 * Checks that the file's clusters share no path with the other stored clusters. The file was
 * validated alone, and a cluster that it renames is still stored under its old name.
 */
function checkPlaces(
  { problems }: Planning,
  others: readonly DeclaredCluster[],
  own: readonly DeclaredCluster[],
): void {
  const places = new MachinePlaces(families);
  for (const { cluster, members } of [...others, ...own]) {
    for (const { member, host, source: uris } of members) {
      const taken = places.take({ host, uris, owner: `${cluster}/${member}` });
      if (taken === null) continue;
      problems.push({
        path: ['inventory', 'clusters', cluster, 'members', member, 'source'],
        message: `the stored inventory has ${taken.owner} at ${taken.place} on machine "${host}", and two replicas cannot share a path`,
      });
    }
  }
}

/**
 * Refuses to take a cluster out of a freeze that a person has created, because nobody watches an
 * apply.
 */
async function checkFreezes(
  { editor: { store }, notes, problems }: Planning,
  { clusters: before }: DeclaredInventory,
  { clusters: after }: DeclaredInventory,
): Promise<void> {
  const applied = new Set((await store.freezes.applied()).map(({ id }) => id));
  for (const one of unfrozenBy({ before, after }, await store.freezes.open())) {
    const { freeze, clusters } = one;
    if (applied.has(freeze.id)) notes.push(unfrozenText(one));
    else
      problems.push({
        path: ['inventory', 'clusters', ...clusters.slice(0, 1)],
        message: `it would take ${listText(clusters)} out of a freeze that no apply has declared: ${freezeText(freeze)}. Apply it after that freeze, or use "quorumshift inventory put <file>" with --unfreeze`,
      });
  }
}
