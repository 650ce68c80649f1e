/**
 * Finds the entries that are equal in two logs. The native addon reads, checks and compares both on
 * two threads, usually a whole segment per call.
 */
import { decodeConfiguration } from '../../../braft-payloads/configuration.ts';
import { nativePart, type EqualRecords, type NativePart } from '../../../bulk/native-addon.ts';
import type { EqualRun } from '../../../contracts.ts';
import type { FileHandle } from '../../../files/file-layer.ts';
import { openSegment, walkDeferred } from './load-log.ts';
import { findSegment, lastReadFrom, recordOffset, type ReadableLog } from './log-reader.ts';
import type { Segment } from './segment.ts';

/** Two threads are at work, and a call waits for the one that is done first. */
const callsAtOnce = 3;

type Two<Item> = readonly [Item, Item];

/** Where an entry begins. */
interface Place {
  readonly log: ReadableLog;
  readonly segment: Segment;
  readonly offset: number;
}

interface Call {
  readonly from: bigint;
  readonly to: bigint;
  readonly places: Two<Place>;
  /** Null if the entries must be checked the slow way. */
  readonly found: Promise<EqualRecords | null>;
}

/**
 * Starts at the first index, if both logs have the same one.
 * @throws `data.corrupt`
 */
export async function* equalRuns(
  logs: Two<ReadableLog>,
  native: NativePart | null = nativePart,
): AsyncGenerator<EqualRun> {
  const [{ firstIndex, lastIndex }, other] = logs;
  const end = lastIndex < other.lastIndex ? lastIndex : other.lastIndex;
  if (native === null || firstIndex !== other.firstIndex || end < firstIndex) return;
  let next = firstIndex;
  let offsets = [await firstOffset(logs[0]), await firstOffset(logs[1])] as const;
  const calls: Call[] = [];
  try {
    while (next <= end) {
      while (calls.length < callsAtOnce) {
        const before = calls.at(-1);
        const from = before === undefined ? next : before.to + 1n;
        const places = placesOf(logs, from, before === undefined ? offsets : null);
        if (places === null || from > end) break;
        calls.push(callFor(native, { from, end, places }));
      }
      const call = calls.shift();
      const found = (await call?.found) ?? null;
      if (call === undefined || found === null || found.count === 0) return;
      yield runOf(call.from, found);
      next = call.from + BigInt(found.count);
      offsets = [call.places[0].offset + found.bytes, call.places[1].offset + found.bytes];
      // The call ended early, so the later calls do not continue from it.
      if (next <= call.to) await ended(calls.splice(0));
    }
  } finally {
    await ended(calls);
  }
}

async function ended(calls: readonly Call[]): Promise<void> {
  await Promise.allSettled(calls.map(({ found }) => found));
}

/**
 * The offset of the log's first entry in its segment, which may begin with entries that are gone.
 */
async function firstOffset(log: ReadableLog): Promise<number> {
  const { files, firstIndex } = log;
  const segment = findSegment(log, firstIndex);
  if (segment === null || segment.first === firstIndex) return 0;
  if (segment.deferred) await walkDeferred(files, segment);
  const file = await openSegment(files, segment.path);
  try {
    return await recordOffset(file, segment, segment.position(firstIndex));
  } finally {
    await file.close();
  }
}

/** Null where an offset is needed, and not known. */
function placesOf(
  logs: Two<ReadableLog>,
  index: bigint,
  offsets: Two<number> | null,
): Two<Place> | null {
  const [one, other] = logs.map((log, side) => {
    const segment = findSegment(log, index);
    const offset = segment?.first === index ? 0 : offsets?.[side];
    return segment === null || offset === undefined ? null : { log, segment, offset };
  });
  return one && other ? [one, other] : null;
}

/** Up to the end of one of the two segments. */
function callFor(
  native: NativePart,
  { from, end, places }: { from: bigint; end: bigint; places: Two<Place> },
): Call {
  const lasts = places.map(({ log, segment }) => lastReadFrom(log, segment));
  const to = lasts.reduce((least, last) => (last < least ? last : least), end);
  const found = compare(native, places, { from, to });
  // The error is thrown where this is awaited. Until then it must not count as unhandled.
  found.catch(() => {});
  return { from, to, places, found };
}

async function compare(
  native: NativePart,
  places: Two<Place>,
  { from, to }: { from: bigint; to: bigint },
): Promise<EqualRecords | null> {
  const files: FileHandle[] = [];
  try {
    for (const { log, segment } of places) files.push(await openSegment(log.files, segment.path));
    const [one, other] = files.map(({ descriptor }, side) => {
      const position = places[side]?.offset ?? 0;
      return descriptor === undefined ? null : { file: descriptor, position };
    });
    if (!one || !other) return null;
    const found = await native.compareRecords(one, other, from, Number(to - from) + 1);
    if (found?.configurations.some((payload) => decodeConfiguration(payload) === null)) return null;
    const last = from + BigInt(found?.count ?? 0) - 1n;
    for (const [side, { segment, offset }] of places.entries()) {
      // Bytes after the last record of a segment that was not walked may be an extra record.
      const isLast = segment.deferred && last === segment.last;
      const behind = offset + (found?.bytes ?? 0);
      if (isLast && behind !== (await files[side]?.size())) return null;
    }
    return found;
  } finally {
    for (const file of files) await file.close();
  }
}

function runOf(firstIndex: bigint, found: EqualRecords): EqualRun {
  const { count, bytes, leaves, head, tail, termsFrom } = found;
  const terms = Array.from(found.terms, (term, i) => {
    return { firstIndex: firstIndex + BigInt(termsFrom[i] ?? 0), term };
  });
  return { firstIndex, count, bytes, leaves, head, tail, terms };
}
