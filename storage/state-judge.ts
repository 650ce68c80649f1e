/**
 * Decides whether a node could start on a state (FAM-10, I5): what it would refuse, misread or
 * silently lose. It inspects the parts of a state while something else reads them, so it costs next
 * to nothing.
 */
import { fail } from '../core/errors.ts';
import type { DurableState, Family, Instance, SnapshotMeta } from './contracts.ts';
import { termAt, type EntryBatch } from './entry-batch.ts';
import { externalSnapshotsKey } from './meta-rules.ts';

/** What is known of a state before its log has been read. */
export interface JudgedCut {
  readonly firstIndex: bigint;
  /** Current term. */
  readonly term: bigint;
  readonly snapshotIndex: bigint | null;
  /** Whether the program keeps its snapshot elsewhere. */
  readonly hasExternalSnapshots?: boolean;
}

/** Entries of one term; both indexes are inclusive. */
interface TermRun {
  readonly term: bigint;
  readonly firstIndex: bigint;
  readonly lastIndex: bigint;
}

export class StateJudge {
  readonly #cut: JudgedCut;
  readonly #problems: string[];
  #lastTerm = 0n;
  #termAtSnapshot: bigint | null = null;
  #fell = false;
  /** The index after the last entry seen. */
  #next = 0n;

  /** @param hazards what the storage itself says a node would lose or misread */
  constructor(cut: JudgedCut, hazards: readonly string[] = []) {
    this.#cut = cut;
    this.#problems = [...hazards, ...(missingEntries(cut) ?? [])];
  }

  static of(instance: Instance): StateJudge {
    return new StateJudge(cutOf(instance.state()), instance.hazards);
  }

  /** The term of the log's last entry. */
  get lastTerm(): bigint {
    return this.#lastTerm;
  }

  /** What was found so far. If empty, a node can start. */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /** Adds the problems that an image reports about its source. */
  found(problems: readonly string[]): void {
    this.#problems.push(...problems);
  }

  /** Checks the next entries of the log, and skips those that it has already seen. */
  entries(batch: EntryBatch): void {
    // Most entries have the previous entry's term. A bigint for each would cost more than all the
    // rest.
    for (let i = 0; i < batch.count;) {
      const next = nextTerm(batch, i);
      const lastIndex = batch.firstIndex + BigInt(next) - 1n;
      this.run({ term: termAt(batch, i), firstIndex: batch.firstIndex + BigInt(i), lastIndex });
      i = next;
    }
  }

  /**
   * Checks a run of entries of one term, as {@link entries} checks a batch. Terms never decrease
   * along a log.
   */
  run({ term, firstIndex, lastIndex }: TermRun): void {
    if (lastIndex < this.#next) return;
    this.#next = lastIndex + 1n;
    if (!this.#fell && (term < this.#lastTerm || term < 1n)) {
      this.#fell = true;
      this.#problems.push(`the term at index ${firstIndex} is ${term} after ${this.#lastTerm}`);
    }
    this.#lastTerm = term;
    const { snapshotIndex } = this.#cut;
    const isSnapshots = snapshotIndex !== null && snapshotIndex >= firstIndex;
    if (isSnapshots && snapshotIndex <= lastIndex) this.#termAtSnapshot = term;
  }

  /** Checks the snapshot and the stored term against the log. Call it after the last entry. */
  end(snapshot: SnapshotMeta | null): void {
    const { term } = this.#cut;
    const inLog = this.#termAtSnapshot;
    if (snapshot !== null && inLog !== null && inLog !== snapshot.lastIncludedTerm) {
      const { lastIncludedIndex: index, lastIncludedTerm } = snapshot;
      this.#problems.push(
        `the snapshot at ${index} has term ${lastIncludedTerm}, the log ${inLog}`,
      );
    }
    const ofSnapshot = snapshot?.lastIncludedTerm ?? 0n;
    const [part, highest] =
      this.#lastTerm >= ofSnapshot ? ['log', this.#lastTerm] : ['snapshot', ofSnapshot];
    if (term < highest) {
      this.#problems.push(`the stored term is ${term}, but the ${part} has term ${highest}`);
    }
  }

  /**
   * Refuses the state if any problem was found.
   * @throws `state.unsound` with everything that was found
   */
  require(action: string, instance: string): void {
    if (this.#problems.length === 0) return;
    throw fail('state.unsound', { action, instance, problems: this.#problems.join('; ') });
  }
}

/** The next entry after `i` with another term; `count` where there is none. */
function nextTerm({ bytes, offsets, count, oneTerm }: EntryBatch, i: number): number {
  if (oneTerm === true) return count;
  const term = offsets[i] as number;
  for (let next = i + 1; next < count; next += 1) {
    const at = offsets[next] as number;
    for (let byte = 7; byte >= 0; byte -= 1) {
      if (bytes[at + byte] !== bytes[term + byte]) return next;
    }
  }
  return count;
}

/**
 * Checks an instance that no storage host has written, before it is served. Uses only its state and
 * its last entry, whatever its size. A crash may have left a snapshot that a leader sent beside an
 * entry of another term, which the library settles when it starts.
 * @throws `state.unsound`
 */
export async function requireStartable(instance: Instance, action: string): Promise<void> {
  const { lastIndex, firstIndex, snapshot } = instance.state();
  const judge = StateJudge.of(instance);
  if (lastIndex >= firstIndex && lastIndex !== snapshot?.lastIncludedIndex) {
    for await (const batch of instance.read(lastIndex, lastIndex)) judge.entries(batch);
  }
  judge.end(snapshot);
  judge.require(action, instance.uris.log);
}

/**
 * Refuses a log that ends below the snapshot which its program keeps elsewhere, for a target that
 * cannot have a gap. That snapshot is no part of the state, so a copy cannot empty the log as it
 * does for any other.
 * @throws `log.behind-snapshot`
 */
export function requireContinuable(
  source: Pick<Instance, 'uris' | 'state' | 'externalIndex'>,
  target: Pick<Family, 'name' | 'limits'>,
): void {
  const { firstIndex, lastIndex: last } = source.state();
  const { externalIndex: snapshot = last } = source;
  if (target.limits.isGapless !== true || last < firstIndex || last >= snapshot) return;
  const names = { instance: source.uris.log, family: target.name };
  throw fail('log.behind-snapshot', { ...names, last: String(last), snapshot: String(snapshot) });
}

export function cutOf({ firstIndex, meta, snapshot }: DurableState): JudgedCut {
  const snapshotIndex = snapshot?.lastIncludedIndex ?? null;
  const hasExternalSnapshots = meta.auxiliary.has(externalSnapshotsKey);
  return { firstIndex, term: meta.term, snapshotIndex, hasExternalSnapshots };
}

/** Describes the missing entries; null if there are none. */
export function missingEntries(cut: JudgedCut): [string] | null {
  const { firstIndex, snapshotIndex, hasExternalSnapshots = false } = cut;
  const covered = snapshotIndex ?? 0n;
  if (firstIndex <= covered + 1n || hasExternalSnapshots) return null;
  const missing = `${covered + 1n}..${firstIndex - 1n}`;
  return [`entries ${missing} are missing: the log begins at ${firstIndex}`];
}
