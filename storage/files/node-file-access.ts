/**
 * Owners and permissions of files on the real disk. Only its service may read a replica's state. So
 * a file that this program makes belongs to the owner of its directory, and nobody can use it who
 * cannot use the directory. ACLs and extended attributes count as permissions (uniform-access.ts).
 */
import {
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  readFileSync,
  statSync,
  type Stats,
} from 'node:fs';
import { lchown, open, readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { fail } from '../../core/errors.ts';
import { isErrno } from './durable-files.ts';
import { readAttribute, readAttributes, writeAttribute } from './extended-attributes.ts';
import type { Attributes, NamedRights, PathAccess } from './file-layer.ts';
import { accessAclName, defaultAclName, rightsOf, storedAccess, withAcl } from './posix-acl.ts';
import { carriedAttributes, uniformAccess, type SeenAccess } from './uniform-access.ts';

/** Permission bits: those of the group and of all others, each to read, write and search. */
const groupBits = 0o070;
const otherBits = 0o007;
const permissionBits = 0o7777;

/**
 * How many files are sampled to see whether others may read an instance. A log has thousands of one
 * kind.
 */
const filesLookedAt = 1_000;

/**
 * The names of this program's own files, such as stamps. Earlier releases made them without an ACL.
 */
const ownName = /^\.?quorumshift/;

/** What a new file or directory takes from its directory: the mode to make it with, an owner. */
export interface Inherited {
  readonly mode: number;
  /** Null if the process's own user and group are right, or if it may not set others. */
  readonly owner: Pick<PathAccess, 'uid' | 'gid'> | null;
  /** The users and groups that the directory's ACL names; absent where it has none. */
  readonly named?: NamedRights;
}

export function inheritedAccess(path: string, mode: number): Inherited {
  const parent = statSync(dirname(path), { throwIfNoEntry: false });
  if (parent === undefined) return { mode, owner: null };
  const access = withAcl(parent, readAttribute(`${dirname(path)}/.`, accessAclName));
  const closed = closedBits(access, 0o5);
  const isForeign = process.geteuid?.() === 0 && parent.uid !== 0;
  const owner = isForeign ? { uid: parent.uid, gid: parent.gid } : null;
  return { mode: mode & ~closed, owner, ...(access.named && { named: access.named }) };
}

/**
 * Gives a file or directory that this process has just made the ACL entries of its directory.
 * Without them, a service that has the directory by its ACL could not use it.
 */
export function inheritAcl(fd: number, path: string, named: NamedRights): void {
  const found = fstatSync(fd);
  const own = withAcl(found, readAttribute(path, accessAclName));
  const access = { ...own, named: { ...own.named, ...named } };
  const { acl } = storedAccess(access, found.isDirectory() ? 'directory' : 'file');
  // It is refused in a container that does not map an entry's user. The file is usable without.
  if (acl !== null) writeAttribute(fd, { name: accessAclName, value: acl });
}

/**
 * The bits of the group, and of all others, if they lack the permissions in `needed` (one digit).
 */
function closedBits({ mode }: Pick<Stats, 'mode'>, needed: number): number {
  const isClosedTo = (shift: number) => ((mode >> shift) & needed) !== needed;
  return (isClosedTo(3) ? groupBits : 0) | (isClosedTo(0) ? otherBits : 0);
}

/**
 * Who may use the directory's content: its owner and permissions, less those whom a directory above
 * it, or its files, keep out. A file has just its own.
 */
export async function accessOf(directory: string, { alone = false } = {}): Promise<PathAccess> {
  const real = await realpath(directory);
  const top = seenAccess(real, await stat(real));
  if (alone || top.attributes?.file !== undefined)
    return { ...top, mode: top.mode & permissionBits };
  const { uid, gid, mode } = top;
  const above = await directoriesAbove(real);
  const inside = await contentOf(real);
  const content = inside.filter(({ path }) => !ownName.test(basename(path)));
  let closed = closedBits(top, 0o5);
  for (const found of above) {
    const reachable = closedBits(found, 0o1);
    // In a directory of another group, the group's members count as others.
    const group = found.gid === gid ? reachable & groupBits : (reachable & otherBits) << 3;
    closed |= group | (reachable & otherBits);
  }
  for (const found of inside) closed |= closedBits(found, found.attributes?.file ? 0o4 : 0o5);
  const access = {
    uid,
    gid,
    mode: mode & permissionBits & ~closed,
    ...uniformAccess({
      tops: [top],
      inside: content,
      admitted: admittedBy(above).filter((who) => rightsOf(top, who) !== 0),
    }),
  };
  return { ...access, uid: lockedOutService(access, { top, content }) ?? uid };
}

/**
 * Finds a service that could not use the copy. A service may write to a directory that it does not
 * own, and keep its files private, as bbolt does. A copy with `access` would lock that service out,
 * so the service has to own the copy.

 * @returns its user; null if there is none, or if it would gain the private files of another user
 */
function lockedOutService(
  access: PathAccess,
  { top, content }: { readonly top: PathAccess; readonly content: readonly PathAccess[] },
): number | null {
  const service = content.find(({ uid }) => uid !== 0 && uid !== top.uid);
  if (service === undefined) return null;
  const { uid, gid } = service;
  if (content.some((found) => found.uid !== uid && (found.mode & 0o004) === 0)) return null;
  const isWriter = (of: PathAccess) =>
    [`user:${uid}`, `group:${gid}`].some((who) => (rightsOf(of, who) & 0o2) !== 0);
  // Which other groups the user has is not known.
  const mayWrite = isWriter(top) || (top.mode & 0o020) !== 0;
  const keepsGroup = (top.mode & 0o002) === 0 && (access.mode & 0o020) !== 0;
  return mayWrite && !isWriter(access) && !keepsGroup ? uid : null;
}

function seenAccess(path: string, found: Stats): SeenAccess {
  const all = readAttributes(path);
  const attributes = { [found.isDirectory() ? 'directory' : 'file']: carriedAttributes(all) };
  return { path, ...withAcl(found, all[accessAclName] ?? null), attributes };
}

async function directoriesAbove(path: string): Promise<PathAccess[]> {
  const above = dirname(path);
  if (above === path) return [];
  const access = withAcl(await stat(above), readAttribute(above, accessAclName));
  return [access, ...(await directoriesAbove(above))];
}

/** The users and groups that pass these directories only because an ACL names them. */
function admittedBy(above: readonly PathAccess[]): string[] {
  const closed = above.filter(({ mode }) => (mode & 0o1) === 0);
  const named = closed.flatMap((directory) => Object.keys(directory.named ?? {}));
  return named.filter((who) => above.every((directory) => (rightsOf(directory, who) & 0o1) !== 0));
}

async function contentOf(directory: string): Promise<SeenAccess[]> {
  const content: SeenAccess[] = [];
  let left = filesLookedAt;
  const waiting = [directory];
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    // A replica that runs makes and removes files.
    for (const name of await readdir(next).catch(noneIfGone)) {
      if (left === 0) return content;
      left -= 1;
      const path = join(next, name);
      const found = lstatSync(path, { throwIfNoEntry: false });
      if (found === undefined || !(found.isFile() || found.isDirectory())) continue;
      const seen = seenAccess(path, found);
      // A file that has just been removed would seem to have no ACL.
      if (existsSync(path)) content.push(seen);
      if (found.isDirectory()) waiting.push(path);
    }
  }
  return content;
}

function noneIfGone(error: unknown): string[] {
  if (isErrno(error, 'ENOENT')) return [];
  throw error;
}

/**
 * Gives the file, or the directory and all in it, this owner and these permissions; durable. An
 * ACL that it has inherited from its directory stays where `access` has none.
 * @throws `instance.acl-not-carried`
 */
export async function giveAccess(path: string, access: PathAccess): Promise<void> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  const { uid, gid } = access;
  const isOwned = found.uid === uid && found.gid === gid;
  if (!found.isFile() && !found.isDirectory()) {
    if (!isOwned) await lchown(path, uid, gid);
    return;
  }
  const kind = found.isDirectory() ? 'directory' : 'file';
  const { mode, acl } = storedAccess(access, kind);
  const wanted = { ...access.attributes?.[kind], ...(acl !== null && { [accessAclName]: acl }) };
  const differs = Object.entries(wanted).some(([name, is]) => readAttribute(path, name) !== is);
  if (!isOwned || differs || (found.mode & permissionBits) !== mode) {
    // Not by path, because a link that has replaced the file would be followed.
    const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      if (!isOwned) await file.chown(uid, gid);
      // First, because the mode alone would give the ACL's mask to the owning group.
      setAttributes(file.fd, path, wanted);
      await file.chmod(mode);
      await file.sync();
    } finally {
      await file.close();
    }
  }
  if (!found.isDirectory()) return;
  for (const name of await readdir(path)) await giveAccess(join(path, name), access);
}

/**
 * Sets the extended attributes. Only an ACL must be set. Other attributes must not hold up a
 * rollback, and `plan` warns about those that cannot be set
 * (storage/binding/locations/access-checks.ts).
 */
function setAttributes(fd: number, path: string, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes)) {
    const refusal = writeAttribute(fd, { name, value });
    if (refusal === null || (name !== accessAclName && name !== defaultAclName)) continue;
    const reason = `the file system refuses the ACL (${refusal})`;
    throw fail('instance.acl-not-carried', { instance: path, reason });
  }
}

/**
 * Restores ownership after an engine has written to another user's directory. That user could not
 * open the files that root created there.
 */
export async function giveBack(directory: string): Promise<void> {
  if (process.geteuid?.() === 0) await giveAccess(directory, await accessOf(directory));
}

/** Why this process cannot create files for this owner; null when it can. */
export function ownerProblem({ uid, gid }: PathAccess): string | null {
  const own = process.geteuid?.() ?? uid;
  const groups = [process.getegid?.() ?? gid, ...(process.getgroups?.() ?? [])];
  if ((own === uid && groups.includes(gid)) || mayChangeOwners()) return null;
  const whose = `${nameIn('/etc/passwd', uid)}, group ${nameIn('/etc/group', gid)}`;
  return `its files belong to user ${whose}, and this process runs as ${nameIn('/etc/passwd', own)} and cannot change their owner`;
}

/**
 * Whether this process has CAP_CHOWN, the first of capabilities(7): root may lack it in a
 * container.
 */
function mayChangeOwners(): boolean {
  const effective = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  return effective !== undefined && (BigInt(`0x${effective}`) & 1n) === 1n;
}

/** The name beside the number, where this machine's own list has one. */
function nameIn(list: string, id: number): string {
  const lines = readFileSync(list, 'utf8').split('\n');
  const name = lines.map((line) => line.split(':')).find((fields) => fields[2] === String(id))?.[0];
  return name === undefined ? String(id) : `${name} (${id})`;
}
