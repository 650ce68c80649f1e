/**
 * Owner, group, permissions, ACLs and extended attributes of an instance go with its state: a
 * service that runs as a user of its own can open what was made for it, and nobody else can read
 * what only that user could.
 */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { makeDirectories } from '../../files/durable-files.ts';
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
 * The owner of its first place, who may write also where the instance is a read-only backup. Others
 * may what they may in every place. Null where files have no owners, and while nothing is there.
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
    // In another group's place the group's members are others.
    const group = place.gid === first.gid ? place.mode & groupBits : (place.mode & otherBits) << 3;
    mode &= ~(groupBits | otherBits) | group | (place.mode & otherBits);
  }
  return { uid: first.uid, gid: first.gid, mode, ...uniformAccess({ tops }) };
}

/**
 * Makes the instance's directories, empty, for `access`: what is staged there is private from its
 * first byte on. A shared one that is there stays as it is.
 */
export async function makePlaces(
  { families, files }: Where,
  uris: InstanceUris,
  access: PathAccess | null,
): Promise<void> {
  if (access === null) return;
  for (const { path } of families.familyOf(uris).places(uris)) await makeFor(files, path, access);
}

/** As {@link makePlaces}, for what came from no instance: for the owner of their parent alone. */
export async function makePrivatePlaces(
  { families, files }: Where,
  uris: InstanceUris,
): Promise<void> {
  for (const path of ownPaths(families, uris)) {
    if ((await files.stat(path)) !== null) continue;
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

/** The directory and its missing parents, durably; those that are there stay as they are. */
export async function makeFor(
  files: FileLayer,
  path: string,
  access: PathAccess | null,
): Promise<void> {
  if ((await files.stat(path)) !== null) return;
  if (dirname(path) !== path) await makeFor(files, dirname(path), access);
  await makeDirectories(files, path);
  if (access !== null) await files.giveAccess?.(path, access);
}

/** Gives it all that was written to the instance's own places. */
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
