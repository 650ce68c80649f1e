/**
 * One set of ACL entries and extended attributes for a whole instance. A copy in another family has
 * other files than its source, so nothing can be carried file by file. Nobody gains the right to
 * read, and {@link PathAccess.lost} names what the common set leaves out.
 */
import type { AccessLoss, Attributes, PathAccess } from './file-layer.ts';
import { defaultAclName, rightsOf } from './posix-acl.ts';

const read = 0o4;
const write = 0o2;

/** A file or directory as it is on disk, or a directory as the summary of all that is in it. */
export interface SeenAccess extends PathAccess {
  readonly path: string;
}

type Extended = Pick<PathAccess, 'named' | 'attributes' | 'lost'>;

/**
 * These describe one file's content, or belong to its file system. On another file they would do
 * harm.
 */
const ofOneFile = [
  /^system\./,
  /^security\.(?!selinux$|SMACK64$)/,
  /^(user|trusted)\.(fuse)?overlay/,
  /^trusted\.(SGI_|gfid|pgfid|glusterfs|afr\.|ec\.|lov|lm[av]|link|fid|som|hsm)/,
];

/** Those of a file's attributes that a copy gets. Its access ACL is carried as `named`. */
export function carriedAttributes(all: Attributes): Attributes {
  const isCarried = (name: string) =>
    name === defaultAclName || !ofOneFile.some((of) => of.test(name));
  return Object.fromEntries(Object.entries(all).filter(([name]) => isCarried(name)));
}

/**
 * @param options.tops the directories whose entries count
 * @param options.inside what is in them, which can only take the right to read away
 * @param options.admitted users and groups that only an ACL above the directories lets in
 */
export function uniformAccess({
  tops,
  inside = [],
  admitted = [],
}: {
  readonly tops: readonly SeenAccess[];
  readonly inside?: readonly SeenAccess[];
  readonly admitted?: readonly string[];
}): Extended {
  const all = [...tops, ...inside];
  const everybody = new Set([...admitted, ...all.flatMap(({ named }) => Object.keys(named ?? {}))]);
  const named = Object.fromEntries(
    [...everybody].map((who) => [who, commonRights(who, { tops, inside })]),
  );
  const attributes = {
    directory: Object.fromEntries(
      tops.toReversed().flatMap((top) => Object.entries(top.attributes?.directory ?? {})),
    ),
    file: sharedByAll(all.map((seen) => seen.attributes?.file).filter((of) => of !== undefined)),
  };
  const lost = [
    ...tops.flatMap((top) => top.lost ?? []),
    ...all.flatMap((seen) => [...lostRights(seen, named), ...lostAttributes(seen, attributes)]),
  ];
  return {
    ...(everybody.size > 0 && { named }),
    attributes,
    ...(lost.length > 0 && { lost: firstOfEach(lost) }),
  };
}

function commonRights(
  who: string,
  { tops, inside }: Record<'tops' | 'inside', readonly SeenAccess[]>,
): number {
  const rights = tops.reduce((left, top) => left & rightsOf(top, who), 0o7);
  // A user who may write there is the service, whose newer files often have no ACL.
  if ((rights & write) !== 0) return rights;
  return inside.every((seen) => (rightsOf(seen, who) & read) !== 0) ? rights : rights & ~read;
}

/** Undefined where there is no file. */
function sharedByAll([first, ...others]: readonly Attributes[]): Attributes | undefined {
  if (first === undefined) return undefined;
  const isShared = ([name, value]: [string, string]) => others.every((of) => of[name] === value);
  return Object.fromEntries(Object.entries(first).filter(isShared));
}

function lostRights(seen: SeenAccess, common: Readonly<Record<string, number>>): AccessLoss[] {
  return Object.entries(seen.named ?? {})
    .filter(([who, rights]) => (rights & (read | write) & ~(common[who] ?? 0)) !== 0)
    .map(([who]) => ({ kind: 'acl', name: who, path: seen.path }));
}

function lostAttributes(
  { path, attributes }: SeenAccess,
  common: NonNullable<PathAccess['attributes']>,
): AccessLoss[] {
  return (['directory', 'file'] as const).flatMap((kind) =>
    Object.entries(attributes?.[kind] ?? {})
      .filter(([name, value]) => common[kind]?.[name] !== value)
      .map(([name]) => ({ kind: 'attribute' as const, name, path })),
  );
}

function firstOfEach(lost: readonly AccessLoss[]): AccessLoss[] {
  return [...new Map(lost.toReversed().map((loss) => [loss.name, loss])).values()];
}
