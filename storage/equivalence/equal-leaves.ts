/**
 * Runs ahead of a comparison if the two instances have a faster way to compare their logs. The
 * parts that it finds equal count as read back. The comparison reads the rest, and reports
 * differences.
 */
import { leafAt, leafIndexes } from '../bulk/leaf-hashes.ts';
import type { EqualRun, Instance } from '../contracts.ts';
import { digestContexts } from '../image/digest/digest-tree.ts';
import { LeafHasher } from '../image/digest/leaf-hasher.ts';
import { Pacer } from '../image/rate-limit.ts';
import type { TransferOptions } from '../image/state-stream.ts';
import type { StateJudge } from '../state-judge.ts';
import type { MadeLeaf, ReadBack } from './read-back.ts';

/** What was read of each side. */
export interface ReadAhead {
  readonly entries: number;
  readonly bytes: number;
}

export interface EqualLeavesOptions extends TransferOptions {
  /** Gets the leaves that both hold. */
  readonly readBack: ReadBack;
  /** Sees the terms. */
  readonly judge?: StateJudge;
}

/** @throws `data.corrupt`; the signal's reason */
export async function readEqualLeaves(
  [a, b]: readonly [Instance, Instance],
  { readBack, judge, ...options }: EqualLeavesOptions,
): Promise<ReadAhead> {
  const read = { entries: 0, bytes: 0 };
  // Its calls are too large for a process that others wait for, or that is throttled.
  const isFree = () => (options.rateLimit?.bytesPerSecond ?? null) === null;
  const runs = options.giveWay === undefined && isFree() ? a.equalRuns?.(b) : null;
  if (!runs) return read;
  const { firstIndex, lastIndex } = a.state();
  const entriesTotal = 2 * Number(lastIndex - firstIndex + 1n);
  const pacer = new Pacer({ signal: options.signal });
  const joined = new JoinedLeaves(firstIndex);
  for await (const run of runs) {
    readBack.addLeaves(joined.add(run));
    for (const [i, { term, firstIndex: first }] of run.terms.entries()) {
      const next = run.terms[i + 1]?.firstIndex ?? run.firstIndex + BigInt(run.count);
      judge?.run({ term, firstIndex: first, lastIndex: next - 1n });
    }
    read.entries += run.count;
    read.bytes += run.bytes;
    const entriesDone = 2 * read.entries;
    options.onProgress?.({ phase: 'log', entriesDone, entriesTotal, bytesDone: 2 * read.bytes });
    await pacer.moved(2 * run.bytes);
    if (!isFree()) break;
  }
  return read;
}

/** The leaves of consecutive runs, including leaves that span several runs. */
class JoinedLeaves {
  readonly #parts = new LeafHasher(digestContexts.leaf);
  /** Whether the current leaf has its first entry. The leaf at the log's beginning may not. */
  #isWhole: boolean;

  constructor(firstIndex: bigint) {
    this.#isWhole = firstIndex === leafAt(firstIndex);
  }

  /** The leaves that end in the run. */
  add({ firstIndex, count, head, leaves, tail }: EqualRun): MadeLeaf[] {
    const made: MadeLeaf[] = [];
    this.#parts.update(Buffer.from(head.buffer, head.byteOffset, head.length));
    const next = leafAt(firstIndex);
    if (next > firstIndex + BigInt(count)) return made;
    if (next > firstIndex && this.#isWhole) {
      made.push({ firstIndex: next - leafIndexes, hash: this.#parts.digest() });
    }
    if (leaves.length > 0) made.push({ firstIndex: next, hash: Buffer.from(leaves) });
    this.#parts.reset();
    this.#parts.update(Buffer.from(tail.buffer, tail.byteOffset, tail.length));
    this.#isWhole = true;
    return made;
  }
}
