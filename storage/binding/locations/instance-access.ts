/**
 * An instance's owner, group, permissions, ACLs and extended attributes move with its state. A
 * service that runs as its own user can therefore open the copy, and data that only that user could
 * read stays private.
 */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { makeDirectories, syncName } from '../../files/durable-files.ts';
import type { FileLayer, PathAccess } from '../../files/file-layer.ts';
import { uniformAccess } from '../../files/uniform-access.ts';
import { ownDirectories, ownPaths } from '../fences/parking.ts';

interface Where {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
}

const ownerBits = 0o700;
const groupBits = 0o070;
const otherBits = 0o007;

/**
 * The owner is that of the first directory, and may write even if the instance is a read-only
 * backup. Others get only the permissions that they have on every directory. Null if files have no
 * owners, or if nothing exists yet.
 */
export async function instanceAccess(where: Where, uris: InstanceUris): Promise<PathAccess | null> {
  const { accessOf } = where.files;
  if (accessOf === undefined) return null;
  const directories = await ownDirectories(where, uris);
  const tops = await Promise.all(
    directories.map(async (path) => ({ ...(await accessOf(path)), path })),
  );
  const [first, ...others] = tops;
  if (first === undefined) return null;
  let mode = first.mode | ownerBits;
  for (const place of others) {
    // In a directory of another group, the group's members count as others.
    const group = place.gid === first.gid ? place.mode & groupBits : (place.mode & otherBits) << 3;
    mode &= ~(groupBits | otherBits) | group | (place.mode & otherBits);
  }
  return { uid: first.uid, gid: first.gid, mode, ...uniformAccess({ tops }) };
}

/**
 * Creates the instance's empty directories with `access`, so that staged data is private from its
 * first byte. An existing shared directory is unchanged.
 */
export async function makePlaces(
  { families, files }: Where,
  uris: InstanceUris,
  access: PathAccess | null,
): Promise<void> {
  if (access === null) return;
  for (const { path } of families.familyOf(uris).places(uris)) await makeFor(files, path, access);
}

/**
 * As {@link makePlaces}, for data without a source instance. Only the parent's owner gets access.
 */
export async function makePrivatePlaces(
  { families, files }: Where,
  uris: InstanceUris,
): Promise<void> {
  for (const path of ownPaths(families, uris)) {
    if ((await files.stat(path)) !== null) {
      await syncName(files, path);
      continue;
    }
    await makeDirectories(files, path);
    const access = await files.accessOf?.(path);
    if (access === undefined) continue;
    await files.giveAccess?.(path, { uid: access.uid, gid: access.gid, mode: 0o700 });
  }
}

/** Whether every user of the machine may read it. */
export function isPublic(access: PathAccess | null): boolean {
  if (access === null) return false;
  return [access.mode, ...Object.values(access.named ?? {})].every((may) => (may & 0o5) === 0o5);
}

/** Durably creates the directory and its missing parents. Existing ones are unchanged. */
export async function makeFor(
  files: FileLayer,
  path: string,
  access: PathAccess | null,
): Promise<void> {
  if ((await files.stat(path)) !== null) return syncName(files, path);
  if (dirname(path) !== path) await makeFor(files, dirname(path), access);
  await makeDirectories(files, path);
  if (access !== null) await files.giveAccess?.(path, access);
}

/** Applies the access settings to everything in the instance's own directories. */
export async function giveInstance(
  { families, files }: Where,
  uris: InstanceUris,
  access: PathAccess | null,
): Promise<void> {
  if (access === null) return;
  for (const path of ownPaths(families, uris)) {
    if ((await files.stat(path)) !== null) await files.giveAccess?.(path, access);
  }
}
