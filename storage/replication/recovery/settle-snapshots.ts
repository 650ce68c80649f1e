/**
 * Recovers the snapshots of a pair after a crash (DUAL-7). The watermark names the snapshot that
 * was being published, by the tag under which both sides had prepared it. The primary publishes
 * first:
 *
 * - If the primary no longer has it prepared, it has published it. Then the mirror publishes its
 *   own prepared one, and nothing is copied.
 * - If the primary still has it prepared, nobody has published it, and both sides discard it.
 */
import { isDeepStrictEqual } from 'node:util';

import { fail } from '../../../core/errors.ts';
import type {
  FoundSnapshot,
  Instance,
  SnapshotFile,
  SnapshotMeta,
  SnapshotReader,
} from '../../contracts.ts';
import {
  latestTree,
  lostSnapshotFile,
  pathsThatAre,
  requireKept,
  requireSupported,
} from '../../snapshots/snapshot-listing.ts';
import type { RecoverySides, Side } from './plan-recovery.ts';
import type { NamedSnapshot } from './watermark.ts';

/**
 * Leaves the same snapshot on both sides, and nothing prepared. A published snapshot is copied only
 * if the other side lacks it and has none prepared to publish instead.
 */
export async function settleSnapshots(
  sides: RecoverySides,
  named: NamedSnapshot | null,
): Promise<void> {
  const from = await sideToFollow(sides, named);
  let published: FoundSnapshot | null = null;
  if (from !== null) {
    const to = from === 'primary' ? 'mirror' : 'primary';
    published = await follow({ from: sides[from], to: sides[to] }, named);
  } else await requireWholeSnapshot(sides);
  // The mirror first. While it holds a prepared snapshot, the lack of one on the primary shows that
  // the primary has published it.
  await discardFound(sides.mirror, published);
  await discardFound(sides.primary, published);
}

/** A node must not load the primary's snapshot without a file that the mirror still has. */
async function requireWholeSnapshot({ primary, mirror }: RecoverySides): Promise<void> {
  const tree = await latestTree(primary).catch(() => null);
  if (pathsThatAre('absent', tree?.files ?? []).length === 0) return;
  const reason = await lostSnapshotFile(primary, mirror);
  if (reason !== null)
    throw fail('data.corrupt', { file: primary.uris.snapshot, offset: 0, reason });
}

/** Aborts whatever a crash left prepared, except what was published meanwhile. */
export async function discardFound(
  instance: Instance,
  published: FoundSnapshot | null,
): Promise<void> {
  for (const snapshot of await instance.snapshots.found()) {
    if (snapshot !== published) await snapshot.abort();
  }
}

/** The side whose snapshot counts; null when both have the same. */
async function sideToFollow(
  { primary, mirror }: RecoverySides,
  named: NamedSnapshot | null,
): Promise<Side | null> {
  const p = primary.state().snapshot?.lastIncludedIndex ?? -1n;
  const m = mirror.state().snapshot?.lastIncludedIndex ?? -1n;
  if (p !== m) return p > m ? 'primary' : 'mirror';
  // Nothing else reveals a snapshot that replaces another of the same index.
  if (p !== named?.index) return null;
  if ((await preparedAs(mirror, named)) !== null) {
    return (await preparedAs(primary, named)) === null ? 'primary' : null;
  }
  const isOnBoth = named.tag !== null && (await haveSameSnapshot(primary, mirror));
  return isOnBoth ? null : 'primary';
}

/** @returns what `to` had prepared itself, if that is what it has now */
async function follow(
  { from, to }: { readonly from: Instance; readonly to: Instance },
  named: NamedSnapshot | null,
): Promise<FoundSnapshot | null> {
  const published = await from.snapshots.latest();
  if (published === null) return null;
  try {
    const prepared = await preparedAs(to, named);
    if (prepared !== null && isSameSnapshot(prepared, published)) {
      await to.apply({ snapshot: prepared });
      return prepared;
    }
    const reason = await lostSnapshotFile(from, to);
    if (reason !== null)
      throw fail('data.corrupt', { file: from.uris.snapshot, offset: 0, reason });
    await copy(published, to);
    return null;
  } finally {
    await published.close();
  }
}

async function preparedAs(
  instance: Instance,
  named: NamedSnapshot | null,
): Promise<FoundSnapshot | null> {
  const found = await instance.snapshots.found();
  return found.find(({ tag }) => tag === named?.tag) ?? null;
}

/** Publishes on `to` what `from` has published; copies its files. */
export async function copySnapshot(from: Instance, to: Instance): Promise<void> {
  const reader = await from.snapshots.latest();
  if (reader === null) return;
  try {
    await copy(reader, to);
  } finally {
    await reader.close();
  }
}

async function copy(reader: SnapshotReader, to: Instance): Promise<void> {
  requireSupported(reader);
  const writer = await to.snapshots.begin(reader.meta);
  for (const file of reader.files) {
    requireKept(writer, file);
    await writer.file(file, reader.read(file.path));
  }
  await to.apply({ snapshot: await writer.prepare() });
}

/** By metadata and list of files. */
export async function haveSameSnapshot(a: Instance, b: Instance): Promise<boolean> {
  const [x, y] = [await a.snapshots.latest(), await b.snapshots.latest()];
  try {
    return x === null || y === null ? x === y : isSameSnapshot(x, y);
  } finally {
    await x?.close();
    await y?.close();
  }
}

interface Listed {
  readonly meta: SnapshotMeta;
  readonly files: readonly SnapshotFile[];
}

function isSameSnapshot(a: Listed, b: Listed): boolean {
  return isDeepStrictEqual(plain(a), plain(b));
}

/** Converts bytes to text, which compares equal whatever kind of array held them. */
function plain({ meta: { auxiliary, ...rest }, files }: Listed) {
  const values = [...auxiliary].map(([key, value]) => `${key}:${hex(value)}`).toSorted();
  return { ...rest, values, files: files.map(outline) };
}

function outline({ path, bytes, userMeta, listing }: SnapshotFile) {
  return [path, bytes, userMeta && hex(userMeta), listing];
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
