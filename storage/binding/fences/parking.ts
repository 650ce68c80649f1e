/**
 * Finds an instance's current location (CUT-9): the paths that its URIs name or, while it is
 * parked, names derived from them and a tag. Every instance that a record names is opened through
 * this module.
 */
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import type { InstanceRef } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { withoutOptions } from '../../uris/instance-uris.ts';
import { resolveExisting } from './fence-obstacles.ts';
import { parkedName } from './path-fence.ts';
import { enclosingDirectory, innerPaths } from './in-place.ts';

/** The URIs under which `ref` can be opened now. */
export function urisNow(families: FamilyRegistry, ref: InstanceRef): InstanceUris {
  return ref.parkedTag === null ? ref.uris : parkedUris(families, ref.uris, ref.parkedTag);
}

export function parkedUris(
  families: FamilyRegistry,
  uris: InstanceUris,
  tag: string,
): InstanceUris {
  return movedUris(families, uris, (path) => parkedName(path, tag));
}

/** The same instance with each of its {@link ownPaths} moved by `move`. */
export function movedUris(
  families: FamilyRegistry,
  uris: InstanceUris,
  move: (path: string) => string,
): InstanceUris {
  const outer = enclosingDirectory(families, uris);
  const family = families.familyOf(uris);
  return family.relocate(uris, outer === null ? move : (path) => join(move(outer), basename(path)));
}

/** Whether both name one instance, wherever it is stored. */
export function isSame(a: InstanceRef, b: InstanceRef): boolean {
  return sameUris(a.uris, b.uris);
}

export function sameUris(a: InstanceUris, b: InstanceUris): boolean {
  return isDeepStrictEqual(identityOf(a), identityOf(b));
}

function identityOf({ log, meta, snapshot, ...rest }: InstanceUris): unknown {
  return { ...rest, uris: [log, meta, snapshot].map(withoutOptions) };
}

/** Whether both name one instance, however they are written and by whichever links. */
export async function isSameInstance(
  where: { readonly files: FileLayer; readonly families: FamilyRegistry },
  a: InstanceUris,
  b: InstanceUris,
): Promise<boolean> {
  return sameUris(a, b) || sameUris(await realUris(where, a), await realUris(where, b));
}

async function realUris(
  { files, families }: { readonly files: FileLayer; readonly families: FamilyRegistry },
  uris: InstanceUris,
): Promise<InstanceUris> {
  const real = new Map<string, string>();
  for (const path of innerPaths(families, uris)) real.set(path, await resolveExisting(files, path));
  return families.familyOf(uris).relocate(uris, (path) => real.get(path) ?? path);
}

/** The paths that the instance does not share, which are fenced, parked and moved. */
export function ownPaths(families: FamilyRegistry, uris: InstanceUris): string[] {
  const outer = enclosingDirectory(families, uris);
  return outer === null ? innerPaths(families, uris) : [outer];
}

/** The instance's unshared directories that exist; for a link, the one that it leads to. */
export async function ownDirectories(
  { files, families }: { readonly files: FileLayer; readonly families: FamilyRegistry },
  uris: InstanceUris,
): Promise<string[]> {
  const directories: string[] = [];
  for (const named of innerPaths(families, uris)) {
    const path = await resolveExisting(files, named);
    if ((await files.stat(path))?.kind === 'directory') directories.push(path);
  }
  return directories;
}
