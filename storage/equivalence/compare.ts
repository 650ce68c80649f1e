/**
 * Compares two whole states (EQ-1, EQ-3). One pass reads both back and gives both digests and, if
 * they differ, the first differing entry.
 */
import { assert } from '../../core/errors.ts';
import type { Difference, EquivalenceReport } from '../../schemas/equivalence-report.ts';
import { prefetch } from '../bulk/prefetch.ts';
import type { Instance } from '../contracts.ts';
import { canonicalBytes, lastIndexOf, sliceBatch, type EntryBatch } from '../entry-batch.ts';
import type { DigestVersion } from '../image/digest/digest-tree.ts';
import { readImage, verifiedState } from '../image/image-reader.ts';
import type { ImageBytes } from '../image/image-source.ts';
import { Pacer } from '../image/rate-limit.ts';
import type { StateDigest } from '../image/state-section.ts';
import {
  readState,
  requireUnchanged,
  type TransferOptions,
  type TransferProgress,
} from '../image/state-stream.ts';
import type { StateJudge } from '../state-judge.ts';
import { logDifference, metaDifference, snapshotDifference, type EntryPair } from './difference.ts';
import type { MadeLeaf, ReadBack } from './read-back.ts';
import { Side } from './side.ts';
import { checkStated } from './single-payload-check.ts';

export type Comparison =
  | {
      readonly equal: true;
      readonly a: StateDigest;
      readonly b: StateDigest;
      /** The bytes read from both sides. */
      readonly bytesRead: number;
    }
  | { readonly equal: false; readonly report: EquivalenceReport };

export interface JudgedOptions extends TransferOptions {
  /** Receives the log of `a` as it is read, to decide whether a node could start on that state. */
  readonly judge?: StateJudge;
}

export interface CompareOptions extends JudgedOptions {
  /**
   * What is known about these two instances. Known parts are not read, and equal parts are added.
   */
  readonly readBack?: ReadBack;
  /** The version of the digest to compare by, if it is not the newest. */
  readonly digestVersion?: DigestVersion;
}

/**
 * Compares two instances by reading all of both concurrently. The progress and the rate limit count
 * the bytes of both.
 * @throws `image.source-changed`, `data.corrupt`, `snapshot.file-missing`; the signal's reason
 */
export async function compareInstances(
  a: Instance,
  b: Instance,
  { readBack, judge, digestVersion, ...options }: CompareOptions = {},
): Promise<Comparison> {
  const before = { a: a.state(), b: b.state() };
  const isSameRange =
    before.a.firstIndex === before.b.firstIndex && before.a.lastIndex === before.b.lastIndex;
  // If the two do not even hold the same indexes, everything is read, for the report.
  const kept = isSameRange ? readBack : undefined;
  const known = kept && { known: kept.leaves.asNow(), knownFile: kept.knownFile };
  const read = { passing: true, ...known, ...(digestVersion && { digestVersion }) };
  const made: MadeLeaf[] = [];
  const leafMade = (firstIndex: bigint, hash: Buffer) => void made.push({ firstIndex, hash });
  // Families keep different kinds of checksums, so only sides of the same family can have equal
  // ones.
  const statesPayloads = a.family === b.family;
  const sides = {
    a: new Side({
      name: a.uris.log,
      open: () => readState(a, { ...read, ...(judge && { judge }) }),
      digest: { ...known, ...(kept && { leafMade }) },
    }),
    b: new Side({
      name: b.uris.log,
      open: () => readState(b, { ...read, statesPayloads }),
      check: (entries) => checkStated(b, entries),
      digest: { ...known },
    }),
  };
  const comparison = await compareSides(sides, {
    ...options,
    passedEqual: () => kept?.addLeaves(made.splice(0)),
    ended: () => kept?.addFiles(sides.a.files, sides.b.files),
  });
  requireUnchanged(a, before.a);
  requireUnchanged(b, before.b);
  return comparison;
}

/**
 * Compares an instance with an image by reading all of both. The image is read only once.
 * @throws `image.corrupt`, `image.unsupported-version`, `image.source-changed`, `data.corrupt`,
 *   `snapshot.file-missing`; the signal's reason
 */
export async function compareWithImage(
  instance: Instance,
  image: ImageBytes,
  { judge, ...options }: JudgedOptions = {},
): Promise<Comparison> {
  const before = instance.state();
  const sides = {
    a: new Side({
      name: instance.uris.log,
      open: () => readState(instance, { passing: true, ...(judge && { judge }) }),
    }),
    b: new Side({
      name: 'image',
      open: (digester) => verifiedState(prefetch(readImage(image, { passing: true })), digester),
    }),
  };
  const comparison = await compareSides(sides, options);
  requireUnchanged(instance, before);
  return comparison;
}

interface Sides {
  readonly a: Side;
  readonly b: Side;
}

interface CompareSidesOptions extends TransferOptions {
  /** Called when all entries that both have passed so far are the same. */
  readonly passedEqual?: () => void;
  /** Called when nothing more is read, whether or not the end was reached. */
  readonly ended?: () => void;
}

async function compareSides(sides: Sides, options: CompareSidesOptions): Promise<Comparison> {
  const { a, b } = sides;
  const meter = new PairMeter(a, b, options);
  try {
    const entry = await firstDifferentEntry(sides, meter, options.passedEqual);
    await Promise.all([drain(a, meter), drain(b, meter)]);
    meter.report('done');
    const digests = { a: a.digest(), b: b.digest() };
    const bytesRead = a.bytes + b.bytes;
    if (digests.a.root === digests.b.root) return { equal: true, ...digests, bytesRead };
    return { equal: false, report: reportOf(sides, digests, entry) };
  } finally {
    await Promise.all([a.close(), b.close()]);
    options.ended?.();
  }
}

/** Walks both logs to their ends; the first difference at an index that both hold. */
async function firstDifferentEntry(
  { a, b }: Sides,
  meter: PairMeter,
  passedEqual: () => void = () => {},
): Promise<EntryPair | null> {
  let found: EntryPair | null = null;
  for (;;) {
    const [left, right] = await Promise.all([a.entries(), b.entries()]);
    if (left === null && right === null) return found;
    if (left === null || right === null) {
      const longer = left === null ? b : a;
      await longer.pass((left ?? right)?.count ?? 0);
    } else if (left.firstIndex !== right.firstIndex) {
      await passBelow(left.firstIndex < right.firstIndex ? [a, left, right] : [b, right, left]);
    } else {
      found = await passBoth({ a, b, left, right }, found);
      if (found === null) passedEqual();
    }
    await meter.moved('log');
  }
}

/** Compares the entries that both sides have at hand, and moves past them. */
async function passBoth(
  { a, b, left, right }: { a: Side; b: Side; left: EntryBatch; right: EntryBatch },
  found: EntryPair | null,
): Promise<EntryPair | null> {
  const count = Math.min(left.count, right.count);
  const part = { a: sliceBatch(left, 0, count), b: sliceBatch(right, 0, count) };
  const equal = canonicalBytes(part.a).equals(canonicalBytes(part.b));
  const difference = found ?? (equal ? null : differenceIn(part.a, part.b));
  const shared = new Map<bigint, Buffer>();
  await a.pass(count, equal ? { shared, twin: part.b } : null);
  await b.pass(count, equal ? { shared, twin: part.a } : null);
  return difference;
}

/** Passes the entries below the other side's first index. */
async function passBelow([side, lower, higher]: [Side, EntryBatch, EntryBatch]): Promise<void> {
  const gap = higher.firstIndex - lower.firstIndex;
  await side.pass(gap > BigInt(lower.count) ? lower.count : Number(gap));
}

function differenceIn(a: EntryBatch, b: EntryBatch): EntryPair | null {
  for (let i = 0; i < a.count; i += 1) {
    const pair = { a: sliceBatch(a, i, i + 1), b: sliceBatch(b, i, i + 1) };
    if (canonicalBytes(pair.a).equals(canonicalBytes(pair.b))) continue;
    // The memory of passed entries is reused.
    return { index: lastIndexOf(pair.a), a: ownCopy(pair.a), b: ownCopy(pair.b) };
  }
  return null;
}

function ownCopy(entry: EntryBatch): EntryBatch {
  return { ...entry, bytes: Buffer.from(entry.bytes) };
}

async function drain(side: Side, meter: PairMeter): Promise<void> {
  while ((await side.next()) !== null) await meter.moved('snapshot');
}

/** Progress and pace of a comparison: bytes of both sides. */
class PairMeter {
  readonly #sides: readonly [Side, Side];
  readonly #options: TransferOptions;
  readonly #pacer: Pacer;
  #bytesDone = 0;

  constructor(a: Side, b: Side, options: TransferOptions) {
    this.#sides = [a, b];
    this.#options = options;
    const { rateLimit: limit, signal, giveWay } = options;
    this.#pacer = new Pacer({ limit, signal, giveWay });
  }

  async moved(phase: TransferProgress['phase']): Promise<void> {
    const before = this.#bytesDone;
    this.report(phase);
    await this.#pacer.moved(this.#bytesDone - before);
  }

  /** Counts the entries of both sides, like the bytes. */
  report(phase: TransferProgress['phase']): void {
    const [a, b] = this.#sides;
    this.#bytesDone = a.bytes + b.bytes;
    this.#options.onProgress?.({
      phase,
      entriesDone: a.entriesDone + b.entriesDone,
      entriesTotal: a.entriesTotal + b.entriesTotal,
      bytesDone: this.#bytesDone,
    });
  }
}

function reportOf(
  sides: { readonly a: Side; readonly b: Side },
  digests: { readonly a: StateDigest; readonly b: StateDigest },
  entry: EntryPair | null,
): EquivalenceReport {
  const { a, b } = digests;
  const found = [
    logDifference({ a: a.range, b: b.range }, entry),
    metaDifference(a.detail.meta, b.detail.meta),
    snapshotDifference(a.detail, b.detail),
  ];
  const differences = found.filter((difference) => difference !== null);
  const [first] = differences;
  assert(first !== undefined, 'different digests have a difference');
  return {
    format: 'quorumshift-equivalence-report/1',
    equal: false,
    summary: summarise(first),
    a: { name: sides.a.name, digest: a.root },
    b: { name: sides.b.name, digest: b.root },
    differences,
  };
}

function summarise(difference: Difference): string {
  const { part, kind, index, path, a, b } = difference;
  const place = index === null ? ` ${path}` : ` at index ${index}`;
  return `${part}${place} (${kind}): ${a} versus ${b}`;
}
