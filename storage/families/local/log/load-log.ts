/**
 * What braft would find when it opens a log directory, without its side effects. Where braft would
 * delete or truncate, the result lists that in `repairs`. A writer does these repairs durably, and
 * a reader skips them.
 */
import { join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { FileHandle, FileLayer, FileStat } from '../../../files/file-layer.ts';
import { decodeLogMeta } from '../format/messages.ts';
import { maxSmallFileBytes, readProtobufFile } from '../format/protobuf-file.ts';
import { logMetaName, parseLogName } from '../format/segment-name.ts';
import { refuseSegment, scanSegment, type SegmentEnd } from './segment-scan.ts';
import { RecordOffsets, Segment } from './segment.ts';
import { isTornWrite } from './torn-write.ts';

/** How many segments are scanned at once, so that reads overlap with checks. */
const scansAtOnce = 2;
/** Concurrent stat calls. A Raft process is waiting for them. */
const statsAtOnce = 64;

export interface LoadedLog {
  readonly firstIndex: bigint;
  readonly lastIndex: bigint;
  /** Closed ones in order, then the open one. */
  readonly segments: readonly Segment[];
  /** If false, there is no `log_meta`, and braft would delete every segment. */
  readonly hasLogMeta: boolean;
  /** Indexes that braft would offer and not find; null when there are none. */
  readonly hole: string | null;
  readonly repairs: {
    /** Files below the first index, or doomed by their name. */
    readonly remove: readonly string[];
    /** Files with bytes after their last good record. */
    readonly cut: readonly { readonly path: string; readonly bytes: number }[];
  };
  readonly warnings: readonly string[];
  /** The warnings that mean that braft would lose or misread entries. */
  readonly hazards: readonly string[];
}

export interface LoadOptions {
  /**
   * Makes what is read durable, and treats zeros up to the end of the open segment as a torn write
   * (an extension that was never synced), on which braft refuses to start.
   */
  readonly forWriting: boolean;
  /** Closed segments are judged by their names, and checked when they are read. */
  readonly defersClosed?: boolean;
  /** What {@link checkSegmentsAhead} has found. */
  readonly checked?: Map<string, unknown> | undefined;
}

/** A closed segment that was walked and synced, and that nobody has written since. */
class CheckedSegment {
  readonly #stat: FileStat;
  readonly offsets: RecordOffsets;

  constructor(stat: FileStat, offsets: RecordOffsets) {
    this.#stat = stat;
    this.offsets = offsets;
  }

  isOf({ bytes, modifiedNs }: FileStat): boolean {
    const { modifiedNs: before } = this.#stat;
    return before !== undefined && modifiedNs === before && bytes === this.#stat.bytes;
  }

  /** Finds the checked segment of this file, even if it was renamed. */
  static in(checked: Map<string, unknown> | undefined, stat: FileStat | null) {
    const found = stat === null ? undefined : checked?.get(`${stat.device}:${stat.inode}`);
    return stat !== null && found instanceof CheckedSegment && found.isOf(stat) ? found : null;
  }

  addTo(checked: Map<string, unknown>): void {
    checked.set(`${this.#stat.device}:${this.#stat.inode}`, this);
  }
}

/**
 * Walks the closed segments of a log that braft still writes, and records them in `checked`. A
 * segment that vanishes or changes meanwhile, or has a fault, is skipped, and checked when the log
 * is opened.
 */
export async function checkSegmentsAhead(
  files: FileLayer,
  directory: string,
  checked: Map<string, unknown>,
): Promise<void> {
  for (const name of await files.list(directory)) {
    const found = parseLogName(name);
    const stat = found.kind === 'closed' ? await files.stat(join(directory, name)) : null;
    if (found.kind !== 'closed' || stat === null) continue;
    if (CheckedSegment.in(checked, stat) !== null) continue;
    const segment = new Segment({ directory, first: found.first, namedLast: found.last });
    try {
      await new Loading(files, { forWriting: true }).scanAll([segment]);
    } catch {
      continue;
    }
    const { offsets } = segment;
    if (offsets.end === stat.bytes) new CheckedSegment(stat, offsets).addTo(checked);
  }
}

/** How often loading is retried if segments are closed or dropped during each attempt. */
const mostLoads = 10;

/**
 * Another process may write the log meanwhile, and rename or remove a segment before it is opened.
 * The log is then loaded again.
 * @throws `data.corrupt` for what braft refuses
 */
export async function loadLog(
  files: FileLayer,
  directory: string,
  options: LoadOptions,
): Promise<LoadedLog> {
  for (let load = 1; ; load += 1) {
    const names = await files.list(directory);
    try {
      return await loadListed(files, { directory, names, options });
    } catch (error) {
      const now = new Set(await files.list(directory));
      if (load === mostLoads || names.every((name) => now.has(name))) throw error;
    }
  }
}

async function loadListed(
  files: FileLayer,
  {
    directory,
    names,
    options,
  }: { directory: string; names: readonly string[]; options: LoadOptions },
): Promise<LoadedLog> {
  const meta = await readProtobufFile(files, join(directory, logMetaName), maxSmallFileBytes);
  const doomed = names.filter((name) => parseLogName(name).kind === 'doomed');
  if (meta === null) return withoutLogMeta(names);
  const { firstLogIndex } = decodeLogMeta(meta.message);
  const loading = new Loading(files, options);
  const closed = loading.keepClosed(closedSegments(directory, names), firstLogIndex);
  const open = findOpen(directory, names);
  // If an open segment overlaps them, some are never read, and so never checked.
  const defers = options.defersClosed === true && !overlaps(open, closed);
  for (const segment of closed) segment.deferred = defers;
  await loading.scanAll([...(defers ? [] : closed), ...(open === null ? [] : [open])]);
  return loading.result({
    firstIndex: firstLogIndex,
    closed,
    open,
    doomed: doomed.map((name) => join(directory, name)),
  });
}

function withoutLogMeta(names: readonly string[]): LoadedLog {
  const segments = names.filter((name) => ['closed', 'open'].includes(parseLogName(name).kind));
  const warning = `log_meta is missing, so braft would treat the log as empty and delete ${segments.length} segment file(s)`;
  const warnings = segments.length > 0 ? [warning] : [];
  return {
    firstIndex: 1n,
    lastIndex: 0n,
    segments: [],
    hasLogMeta: false,
    hole: null,
    repairs: { remove: [], cut: [] },
    warnings,
    hazards: warnings,
  };
}

/** By first index; several names for one segment (unpadded, or with a suffix) are one. */
function closedSegments(directory: string, names: readonly string[]): Segment[] {
  const found = new Map<bigint, bigint>();
  for (const name of names) {
    const parsed = parseLogName(name);
    if (parsed.kind !== 'closed') continue;
    const other = found.get(parsed.first);
    if (other !== undefined && other !== parsed.last) {
      refuseSegment(join(directory, name), 0, `another segment begins at ${parsed.first} too`);
    }
    found.set(parsed.first, parsed.last);
  }
  return [...found]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([first, last]) => new Segment({ directory, first, namedLast: last }));
}

function findOpen(directory: string, names: readonly string[]): Segment | null {
  let first: bigint | undefined;
  for (const name of names) {
    const parsed = parseLogName(name);
    if (parsed.kind !== 'open') continue;
    // braft also treats a copy with a suffix as a second segment.
    if (first !== undefined) {
      refuseSegment(join(directory, name), 0, 'there are two open segments');
    }
    ({ first } = parsed);
  }
  return first === undefined ? null : new Segment({ directory, first, namedLast: null });
}

class Loading {
  readonly #files: FileLayer;
  readonly #forWriting: boolean;
  readonly #checked: Map<string, unknown> | undefined;
  readonly #remove: string[] = [];
  readonly #cut: { path: string; bytes: number }[] = [];
  readonly #warnings: string[] = [];
  readonly #hazards: string[] = [];

  constructor(files: FileLayer, options: LoadOptions) {
    this.#files = files;
    this.#forWriting = options.forWriting;
    this.#checked = options.checked;
  }

  /**
   * braft's checks of the closed segments' names; those wholly below the first index are removed.
   */
  keepClosed(segments: readonly Segment[], firstIndex: bigint): Segment[] {
    const kept: Segment[] = [];
    for (const segment of segments) {
      const last = segment.namedLast ?? segment.last;
      const before = kept.at(-1);
      const expected = before && (before.namedLast ?? before.last) + 1n;
      if (segment.first > last)
        refuseSegment(segment.path, 0, 'the last index in its name is below the first');
      if (expected !== undefined && segment.first !== expected) {
        refuseSegment(
          segment.path,
          0,
          `the previous segment should be followed by index ${expected}`,
        );
      }
      if (expected === undefined && segment.first > firstIndex) {
        refuseSegment(
          segment.path,
          0,
          `the log begins at ${firstIndex}, but its segments begin later`,
        );
      }
      if (expected === undefined && last < firstIndex) this.#remove.push(segment.path);
      else kept.push(segment);
    }
    return kept;
  }

  async scanAll(segments: readonly Segment[]): Promise<void> {
    const queue = await this.#unchecked(segments);
    const scanner = async () => {
      for (let segment = queue.shift(); segment !== undefined; segment = queue.shift()) {
        await this.#scan(segment);
      }
    };
    await Promise.all(Array.from({ length: scansAtOnce }, scanner));
  }

  /** Those that were not checked ahead, or have changed since. */
  async #unchecked(segments: readonly Segment[]): Promise<Segment[]> {
    if (this.#checked === undefined) return [...segments];
    const left: Segment[] = [];
    for (let from = 0; from < segments.length; from += statsAtOnce) {
      const some = segments.slice(from, from + statsAtOnce);
      const stats = await Promise.all(some.map(({ path }) => this.#files.stat(path)));
      for (const [i, segment] of some.entries()) {
        const found = segment.open ? null : CheckedSegment.in(this.#checked, stats[i] ?? null);
        if (found === null) left.push(segment);
        else segment.walked(found.offsets);
      }
    }
    return left;
  }

  async #scan(segment: Segment): Promise<void> {
    const { path } = segment;
    const file = await openSegment(this.#files, path);
    try {
      const fileBytes = await file.size();
      const offsets = new RecordOffsets();
      const end = await scanSegment({ file, fileBytes, offsets });
      segment.walked(offsets);
      if (segment.open) {
        const isTorn = end.kind === 'corrupt' && (await isTornWrite(file, fileBytes, offsets));
        this.#judgeOpen(path, { end, at: offsets.end, isTorn });
      } else {
        judgeClosed(segment, { path, end });
      }
      if (offsets.end < fileBytes) this.#cut.push({ path, bytes: offsets.end });
      if (this.#forWriting) await file.sync();
    } finally {
      await file.close();
    }
  }

  #judgeOpen(path: string, found: { end: SegmentEnd; at: number; isTorn: boolean }): void {
    const { end, at, isTorn } = found;
    if (end.kind === 'whole') return;
    if (isTorn && !this.#forWriting) {
      throw fail('log.unfinished-write', { file: path, offset: at });
    } else if (isTorn) {
      this.#warnings.push(`${path}: unsynced zeros from byte ${at} on were truncated`);
    } else if (end.kind === 'torn') {
      const warning = `${path}: the log ends at byte ${at}: ${end.reason}`;
      this.#warnings.push(warning);
      if (end.damaged) this.#hazards.push(warning);
    } else {
      refuseSegment(path, at, end.reason);
    }
  }

  result(found: {
    firstIndex: bigint;
    closed: readonly Segment[];
    open: Segment | null;
    doomed: readonly string[];
  }): LoadedLog {
    const { firstIndex, closed } = found;
    let { open } = found;
    const hole = open && holeBefore(open, { closed, firstIndex });
    if (open !== null && open.last < firstIndex) {
      const { path } = open;
      this.#remove.push(path);
      this.#cut.splice(0, this.#cut.length, ...this.#cut.filter((cut) => cut.path !== path));
      open = null;
    }
    const segments = open === null ? closed : [...closed, open];
    const lastIndex = segments.at(-1)?.last ?? firstIndex - 1n;
    if (hole !== null && open !== null) {
      this.#warnings.push(hole);
      this.#hazards.push(hole);
    }
    return {
      firstIndex,
      lastIndex,
      segments,
      hasLogMeta: true,
      hole: open === null ? null : hole,
      repairs: { remove: [...found.doomed, ...this.#remove], cut: this.#cut },
      warnings: this.#warnings,
      hazards: this.#hazards,
    };
  }
}

/** @throws `data.corrupt` if its name exists but is not a file */
export async function openSegment(files: FileLayer, path: string): Promise<FileHandle> {
  try {
    return await files.open(path, 'read');
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'EISDIR')) {
      return refuseSegment(path, 0, 'it has a segment’s name, but is not a file');
    }
    throw error;
  }
}

/**
 * Walks a closed segment that was deferred, as opening its log would have.
 * @throws `data.corrupt`
 */
export async function walkDeferred(files: FileLayer, segment: Segment): Promise<void> {
  await new Loading(files, { forWriting: false }).scanAll([segment]);
}

/** A closed segment has exactly the records that its name states; a few stray bytes may follow. */
function judgeClosed(segment: Segment, found: { path: string; end: SegmentEnd }): void {
  const { path, end } = found;
  const { offsets, namedLast } = segment;
  const damaged = end.kind === 'corrupt' || end.kind === 'unparsable';
  if (damaged) refuseSegment(path, offsets.end, end.reason);
  if (segment.last === namedLast) return;
  const reason = end.kind === 'torn' ? `, where ${end.reason}` : '';
  refuseSegment(
    path,
    offsets.end,
    `its name ends at ${namedLast}, its records at ${segment.last}${reason}`,
  );
}

function overlaps(open: Segment | null, closed: readonly Segment[]): boolean {
  const last = closed.at(-1)?.namedLast;
  return open !== null && last !== undefined && last !== null && open.first <= last;
}

/** braft only warns about a hole. It then offers the hole's indexes, but cannot read them. */
function holeBefore(
  open: Segment,
  log: { closed: readonly Segment[]; firstIndex: bigint },
): string | null {
  const before = log.closed.at(-1);
  if (before !== undefined && open.first !== before.last + 1n) {
    return `${open.path} begins at ${open.first}, but the segment before it ends at ${before.last}`;
  }
  if (before !== undefined || open.first <= log.firstIndex) return null;
  return `${open.path} begins at ${open.first}, but the log at ${log.firstIndex}`;
}

/** Refuses to write after unreadable entries, although braft would accept them. */
export function requireWritable(log: LoadedLog, directory: string): void {
  if (log.hole !== null)
    throw fail('data.corrupt', { file: directory, offset: 0, reason: log.hole });
  if (log.firstIndex < 1n) {
    const reason = `its first index is ${log.firstIndex}`;
    throw fail('data.corrupt', { file: join(directory, logMetaName), offset: 0, reason });
  }
  if (!log.hasLogMeta) {
    const reason = 'log_meta is missing, so the log is lost or was never complete';
    throw fail('data.corrupt', { file: join(directory, logMetaName), offset: 0, reason });
  }
}
