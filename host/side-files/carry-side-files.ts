/**
 * Carries the side files that a program has written itself to the other side of its pair (CUT-23).
 * They bypass dual write, so each step of a migration looks for changes first.
 *
 * The ledger names the old and the new version before a copy is replaced, and only the new one
 * afterwards. After a crash between the two, either version is recognized as a copy.
 */
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';

import { fail } from '../../core/errors.ts';
import type { BindingRecord, MirrorState } from '../../schemas/binding-record.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { makeFor } from '../../storage/binding/locations/instance-access.ts';
import { otherFilesOf } from '../../storage/binding/locations/other-files.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import {
  readLedger,
  versionOf,
  writeLedger,
  type Ledger,
  type LedgerEntry,
} from '../../storage/binding/record/side-file-ledger.ts';
import type { Instance, InstanceUris, SideFiles } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { isErrno, replaceDurably } from '../../storage/files/durable-files.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { isSameContent, sideFilePrefix, sideFilesOf } from '../../storage/side-files.ts';
import { newerVersion, type Version } from './newer-version.ts';

export interface Carrying {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly pair: Pair;
  /** Checks both sides before a change, because a wiped or restored disk looks like one too. */
  readonly isIntact: () => Promise<boolean>;
}

/** The primary and the second side, which is a mirror or was one. Their log URIs name them. */
interface Sides {
  readonly primaryLog: string;
  readonly secondLog: string;
  /** Where the second side is now. */
  readonly secondUris: InstanceUris;
  readonly isDetached: boolean;
  readonly open: ReadonlyMap<string, Instance>;
}

interface Seen {
  /** The side files of each open side, by its log URI in the record. */
  readonly found: ReadonlyMap<string, SideFiles>;
  /** Those in the state that the client sees. */
  readonly served: SideFiles;
  /** The sides that store them as files. No program changes those of any other. */
  readonly writable: readonly string[];
}

/** The current version of one file, and the versions that it replaces. */
interface Decision extends Version {
  readonly name: string;
  readonly replaces: readonly (Buffer | undefined)[];
}

/**
 * Gives both sides the current version of each side file. Before dual write, it only makes the
 * primary's state show its files, which the copy then carries. A detached side only gives files.
 * @returns false, without a change, if there is no second side or one is not intact
 * @throws `mirror.file-conflict`
 */
export async function carrySideFiles(carrying: Carrying): Promise<boolean> {
  const { store, pair, isIntact } = carrying;
  const record = await store.read();
  const second = record?.mirror ?? (record?.former?.next === 'keep' ? record.former : null);
  if (record === null || second === null) return false;
  const sides = sidesOf(carrying, record, second);
  const seen = await readSides(carrying, sides);
  if (seen === null) return true;

  const stored = await readLedger(store, [sides.primaryLog, sides.secondLog]);
  const ledger = ledgerOf(stored, record, second);
  const decisions = decide(ledger, seen);
  const changes = decisions.filter(({ replaces }) => replaces.length > 0);
  const during = withDecisions(ledger, decisions);
  if (changes.length > 0) {
    if (!(await isIntact())) return false;
    await writeLedger(store, during);
  }
  await applyChanges(carrying, { sides, seen, changes });
  // A copy in progress, or a mirror that was just detached, may still have an earlier version.
  const after = pair.engine.mirror === null ? during : settled(ledger, decisions);
  if (changes.length > 0 || !isDeepStrictEqual(after, stored)) await writeLedger(store, after);
  return true;
}

function sidesOf(
  { families, pair }: Carrying,
  record: BindingRecord,
  { ref }: Pick<MirrorState, 'ref'>,
): Sides {
  const { primary, mirror } = pair.engine;
  const [primaryLog, secondLog] = [record.primary.uris.log, ref.uris.log];
  const open = new Map([[primaryLog, primary]]);
  if (mirror !== null) open.set(secondLog, mirror);
  return {
    primaryLog,
    secondLog,
    secondUris: urisNow(families, ref),
    isDetached: !record.mirror,
    open,
  };
}

/** Reads the side files of both sides. Returns null if neither side has or can get any. */
async function readSides({ families, store, pair }: Carrying, sides: Sides): Promise<Seen | null> {
  const { primaryLog, secondLog, secondUris, isDetached, open } = sides;
  const served = sideFilesOf(pair.instance.state().meta);
  const left: SideFiles = isDetached
    ? (await otherFilesOf({ families, files: store.files }, secondUris)).sideFiles
    : new Map();
  const writable = [...open].filter(([, side]) => side.noteSideFiles).map(([log]) => log);
  if (left.size > 0) writable.push(secondLog);
  if (served.size === 0 && writable.length === 0) return null;

  const found = new Map<string, SideFiles>();
  for (const [log, side] of open) found.set(log, await filesOnDisk(families, store, side));
  // Nothing checks a detached side, so a file that it lacks does not count as removed.
  if (left.size > 0) found.set(secondLog, new Map([...(found.get(primaryLog) ?? []), ...left]));
  return { found, served, writable };
}

/** Tells each open side what it has on disk, and writes the changed files through the pair. */
async function applyChanges(
  carrying: Carrying,
  { sides, seen, changes }: { sides: Sides; seen: Seen; changes: readonly Decision[] },
): Promise<void> {
  const { store, pair } = carrying;
  for (const change of changes) await keepReplaced(store, change);
  for (const [log, files] of seen.found) await sides.open.get(log)?.noteSideFiles?.(files);
  if (changes.length === 0) return;
  const auxiliary = new Map(
    changes.map(({ name, bytes }) => [sideFilePrefix + name, bytes ?? null]),
  );
  await pair.instance.apply({ meta: { auxiliary } });
  if (seen.writable.length < 2) return;
  const [primary, second] = [pair.engine.primary.uris, sides.secondUris];
  for (const { name, side } of changes) {
    const [from, to] = side === sides.primaryLog ? [primary, second] : [second, primary];
    await keepPrivate(carrying, { name, from, to });
  }
}

async function filesOnDisk(
  families: FamilyRegistry,
  { files }: RecordStore,
  side: Instance,
): Promise<SideFiles> {
  if (side.noteSideFiles === undefined) return sideFilesOf(side.state().meta);
  return (await otherFilesOf({ families, files }, side.uris)).sideFiles;
}

/** Returns the stored ledger or a new one. That of an earlier, reversed pair does not count. */
function ledgerOf(
  stored: Ledger | null,
  { primary }: BindingRecord,
  { ref, wasPrimary }: Pick<MirrorState, 'ref' | 'wasPrimary'>,
): Ledger {
  if (stored !== null && (wasPrimary || stored.source === primary.uris.log)) return stored;
  const [source, target] = wasPrimary ? [ref, primary] : [primary, ref];
  return { source: source.uris.log, target: target.uris.log, entries: [] };
}

/**
 * Decides which version of each side file is current, and which versions it replaces.
 * @throws `mirror.file-conflict`
 */
function decide(
  { source, target, entries }: Ledger,
  { found, served, writable }: Seen,
): Decision[] {
  const everywhere = [served, ...found.values()];
  const names = new Set(everywhere.flatMap((files) => [...files.keys()]));
  return [...names].toSorted().map((name) => {
    const on = (side: string): Version => ({ side, bytes: found.get(side)?.get(name) });
    const entry = entries.find((one) => one.name === name);
    const [only = source] = found.keys();
    const newer = found.size === 1 ? on(only) : newerVersion(on(source), on(target), entry);
    const current = newer ?? (writable.length > 1 ? null : on(writable[0] ?? only));
    if (current === null) throw fail('mirror.file-conflict', { name, source, target });
    const { side, bytes } = current;
    const versions = everywhere.map((files) => files.get(name));
    return { name, side, bytes, replaces: versions.filter((one) => !isSameContent(one, bytes)) };
  });
}

/** Adds the old and the new version of each file to the ledger. */
function withDecisions(ledger: Ledger, decisions: readonly Decision[]): Ledger {
  const entries = new Map(ledger.entries.map((entry) => [entry.name, entry]));
  for (const { name, side, bytes, replaces } of decisions) {
    const added = [...replaces, bytes].flatMap((one) => (one ? [versionOf(one)] : []));
    const earlier = entries.get(name)?.copies.filter((one) => !added.includes(one)) ?? [];
    entries.set(name, { name, origin: side, copies: [...earlier, ...new Set(added)] });
  }
  return { ...ledger, entries: [...entries.values()] };
}

/** The ledger once both sides have the current versions. */
function settled(ledger: Ledger, decisions: readonly Decision[]): Ledger {
  const entries = decisions.flatMap(({ name, side, bytes }): LedgerEntry[] =>
    bytes ? [{ name, origin: side, copies: [versionOf(bytes)] }] : [],
  );
  return { ...ledger, entries };
}

/** Saves a file's previous version in the state directory, in case its change was a mistake. */
async function keepReplaced(
  { files, directory }: RecordStore,
  { name, replaces }: Decision,
): Promise<void> {
  const last = replaces.findLast((one) => one !== undefined);
  if (last === undefined) return;
  const kept = join(directory.root, 'replaced-files');
  const owner = await files.accessOf?.(directory.root, { alone: true });
  await makeFor(files, kept, owner ? { uid: owner.uid, gid: owner.gid, mode: 0o700 } : null);
  const temporary = join(kept, 'quorumshift-copy.tmp');
  await replaceDurably(files, { path: join(kept, basename(name)), temporary }, last);
}

/** Takes from a new copy the permissions that its original does not give. */
async function keepPrivate(
  { families, store: { files } }: Carrying,
  { name, from, to }: { name: string; from: InstanceUris; to: InstanceUris },
): Promise<void> {
  if (files.accessOf === undefined) return;
  const pathIn = (uris: InstanceUris): string => join(ownPaths(families, uris)[0] ?? '', name);
  try {
    const { mode } = await files.accessOf(pathIn(from));
    const access = await files.accessOf(pathIn(to));
    await files.giveAccess?.(pathIn(to), { ...access, mode: access.mode & (mode | 0o700) });
  } catch (error) {
    // The file was removed, or the copy is another user's and was there before.
    if (!isErrno(error, 'ENOENT') && !isErrno(error, 'EPERM')) throw error;
  }
}
