/**
 * POSIX ACLs (acl(5)) as Linux stores them in extended attributes: a version, then entries of tag,
 * permissions and id, ordered by tag and id (<linux/posix_acl_xattr.h>).
 *
 * On a file with an ACL, the group bits of the mode are the ACL's mask. A {@link PathAccess} has
 * the mask applied instead: its group bits are what the owning group may really do.
 */
import type { NamedRights, PathAccess } from './file-layer.ts';

export const accessAclName = 'system.posix_acl_access';
export const defaultAclName = 'system.posix_acl_default';

const version = 2;
const headerBytes = 4;
const entryBytes = 8;
const noId = 0xff_ff_ff_ff;
const tags = { owner: 1, user: 2, owningGroup: 4, group: 8, mask: 16, other: 32 } as const;

type Entry = readonly [tag: number, rights: number, id: number];

/** What a file's mode and its ACL (in base64, or null) allow together. */
export function withAcl({ uid, gid, mode }: PathAccess, acl: string | null): PathAccess {
  if (acl === null) return { uid, gid, mode };
  const mask = (mode >> 3) & 0o7;
  const bytes = Buffer.from(acl, 'base64');
  const named: Record<string, number> = {};
  let group = mask;
  for (let at = headerBytes; at + entryBytes <= bytes.length; at += entryBytes) {
    const [tag, rights] = [bytes.readUInt16LE(at), bytes.readUInt16LE(at + 2) & mask];
    if (tag === tags.owningGroup) group = rights;
    if (tag === tags.user) named[`user:${bytes.readUInt32LE(at + 4)}`] = rights;
    if (tag === tags.group) named[`group:${bytes.readUInt32LE(at + 4)}`] = rights;
  }
  return { uid, gid, mode: (mode & ~0o070) | (group << 3), named };
}

/**
 * What `user:<id>` or `group:<id>` may do, as one octal digit. The groups of a user are not known
 * here, so a user without an entry counts as one of the others.
 */
export function rightsOf({ uid, gid, mode, named }: PathAccess, who: string): number {
  if (who === `user:${uid}`) return (mode >> 6) & 0o7;
  if (who === `group:${gid}`) return ((mode >> 3) & 0o7) | (named?.[who] ?? 0);
  return named?.[who] ?? mode & 0o7;
}

/** The mode and the ACL (in base64; null where it needs none) of a directory or a file. */
export function storedAccess(
  access: PathAccess,
  kind: 'file' | 'directory',
): { readonly mode: number; readonly acl: string | null } {
  const mode = kind === 'directory' ? access.mode : access.mode & 0o666;
  const [owner, group, other] = [(mode >> 6) & 0o7, (mode >> 3) & 0o7, mode & 0o7];
  const named = namedEntries(access.named ?? {}, kind === 'directory' ? 0o7 : 0o6);
  if (named.length === 0) return { mode, acl: null };
  // Linux ignores an ACL whose mask is empty, and with it the entries that keep somebody out.
  const mask = named.reduce((all, [, rights]) => all | rights, group) || other;
  const entries: Entry[] = [
    [tags.owner, owner, noId],
    [tags.owningGroup, group, noId],
    [tags.mask, mask, noId],
    [tags.other, other, noId],
    ...named,
  ];
  return { mode: (mode & ~0o070) | (mask << 3), acl: encode(entries) };
}

function namedEntries(named: NamedRights, allowed: number): Entry[] {
  return Object.entries(named).map(([who, rights]) => {
    const [kind, id] = who.split(':');
    return [kind === 'user' ? tags.user : tags.group, rights & allowed, Number(id)];
  });
}

function encode(entries: readonly Entry[]): string {
  const bytes = Buffer.alloc(headerBytes + entries.length * entryBytes);
  let at = bytes.writeUInt32LE(version);
  for (const [tag, rights, id] of entries.toSorted((a, b) => a[0] - b[0] || a[2] - b[2])) {
    at = bytes.writeUInt32LE(id, bytes.writeUInt16LE(rights, bytes.writeUInt16LE(tag, at)));
  }
  return bytes.toString('base64');
}
