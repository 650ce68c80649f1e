/**
 * A migration in place leaves no fence at the path (CUT-15). A node that is still configured for
 * the source's family would create its storage inside the target, and start empty. The target
 * therefore gets a guard at each name that such a node would create: a file that it cannot open.
 *
 * Only a family that ignores other files in its directory gets guards. `boltdb` and `wal` guard
 * against each other themselves.
 */
import { basename, join, relative } from 'node:path';

import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readWhole, writeSynced } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { directoryOf, enclosingDirectory, innerPaths, ownNamesOf } from './in-place.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** Later migrations recognise a guard by this text, so it must not change. */
export const guardText: Buffer = Buffer.from(
  'Quorumshift has migrated this directory to another backend family. This file keeps a node that is configured for the earlier family from starting empty. Do not remove it.\n',
);

/**
 * Puts guards against the source's family into the target. Also carries the source's own guards.
 * Durable when resolved, and repeatable.

 * @param sides both parked
 */
export async function leaveGuards(
  { files, families }: Where,
  { source, target }: { readonly source: InstanceUris; readonly target: InstanceUris },
): Promise<void> {
  const [from, to] = [directoryOf(families, source), directoryOf(families, target)];
  const own = ownNamesOf(families, target);
  if (from === null || to === null || own === null) return;
  const names = [
    ...namesThatNodeCreates(families, source),
    ...(await guardsIn(files, from)),
    ...(await deadLinksIn(files, from)),
  ];
  const wanted = names.filter((name) => !own.includes(name));
  if (wanted.length === 0) return;
  const temporary = join(to, 'quorumshift-guard.tmp');
  for (const name of wanted) {
    if ((await files.stat(join(to, name))) !== null) continue;
    await writeSynced(files, temporary, guardText);
    await files.rename(temporary, join(to, name));
  }
  await files.syncDirectory(to);
}

/** The names of the guards in a directory; none if it does not exist. */
export async function guardsIn(files: FileLayer, directory: string): Promise<string[]> {
  if ((await files.stat(directory))?.kind !== 'directory') return [];
  const guards: string[] = [];
  for (const name of await files.list(directory)) {
    const path = join(directory, name);
    const stat = await files.stat(path);
    if (stat?.kind !== 'file' || stat.bytes !== guardText.length) continue;
    if ((await readWhole(files, path, stat.bytes))?.equals(guardText) === true) guards.push(name);
  }
  return guards;
}

/**
 * Lists the dead links in a directory. The guard of a `wal` instance is a symbolic link that leads
 * nowhere.
 */
async function deadLinksIn(files: FileLayer, directory: string): Promise<string[]> {
  if ((await files.stat(directory))?.kind !== 'directory') return [];
  const links: string[] = [];
  for (const name of await files.list(directory)) {
    const path = join(directory, name);
    if ((await files.stat(path))?.kind !== 'other') continue;
    if ((await files.realPath(path).catch(() => null)) === null) links.push(name);
  }
  return links;
}

/**
 * The names that a node creates when it starts empty. Empty for a family that only Quorumshift
 * opens, which never creates lost storage (CUT-14).
 */
function namesThatNodeCreates(families: FamilyRegistry, uris: InstanceUris): string[] {
  const paths = innerPaths(families, uris);
  if (enclosingDirectory(families, uris) !== null) return paths.map((path) => basename(path));
  const [directory, locked] = [paths[0], families.familyOf(uris).programLock?.(uris)];
  if (directory === undefined || locked === undefined) return [];
  return relative(directory, locked).split('/').slice(0, 1);
}
