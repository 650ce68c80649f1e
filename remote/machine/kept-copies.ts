/** Finds what migrations have moved aside. */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';

export async function keptBeside(path: string): Promise<string[]> {
  const names = await readdir(dirname(path)).catch(() => []);
  const kept = names.filter((name) => name.startsWith(`${basename(path)}.quorumshift-`));
  return kept.map((name) => join(dirname(path), name));
}

/** Those beside the replica's storage, and those that its last migration has recorded. */
export async function keptCopies(
  { primary, lastEnded }: BindingRecord,
  vaultDb?: string,
): Promise<string[]> {
  const aside = (lastEnded?.leftAside ?? []).flatMap(({ uris }) => pathsOf(uris));
  const paths = [...pathsOf(primary.uris), ...aside, ...(vaultDb === undefined ? [] : [vaultDb])];
  const found = [
    ...aside.filter((path) => basename(path).includes('.quorumshift-') && existsSync(path)),
    ...(await Promise.all(paths.map(keptBeside))).flat(),
  ];
  return [...new Set(found)].filter((path) => !/\.(json|lock)$/.test(path)).toSorted();
}

function pathsOf(uris: InstanceUris): readonly string[] {
  try {
    return ownPaths(controlPlaneFamilies, uris);
  } catch {
    // Only the agent loads the module of such a family.
    return [];
  }
}
