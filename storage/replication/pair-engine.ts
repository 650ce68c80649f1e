/**
 * Dual write: one engine over a primary and its mirror (DUAL-1 to DUAL-8). A mutation is durable
 * when both have it. If a mirror fails or is too slow, the policy may detach it. That is durable
 * before the primary continues alone.
 *
 * Both sides get the same mutation at the same time, with two exceptions:
 *
 * - A mutation that publishes a snapshot or drops the beginning of the log goes to the primary
 *   first.
 * - A mutation that removes something is named durably in the watermark beforehand, and the name is
 *   cleared afterwards. So recovery can complete it (storage/replication/recovery/recover-pair.ts).
 *   This is done without a mirror too, for the sake of a later mirror.
 */
import { assert, fail, messageOf } from '../../core/errors.ts';
import type { Instance, Mutation, ReadOptions } from '../contracts.ts';
import { lastIndexOf, termAt, type EntryBatch } from '../entry-batch.ts';
import type { StoreEngine } from '../managed-instance.ts';
import type { MutationPlan } from '../mutation-plan.ts';
import { cutOf, missingEntries } from '../state-judge.ts';
import { ChangeTracker } from './change-tracker.ts';
import { LatencyWindow } from './latency-window.ts';
import { entryTerm } from './log-match.ts';
import { inTime } from './mirror-limit.ts';
import { splitMutation, type PairWindow } from './pair-window.ts';
import { AppendedTerms } from './recovery/appended-terms.ts';
import type { LogPosition, NamedLogChange, Watermark } from './recovery/watermark.ts';
import { SlowMirrorWatch, type SlowMirrorLimit } from './slow-mirror.ts';
import { PairSnapshots, preparedOn, tagOf } from './snapshots/pair-snapshots.ts';
import { WriterPauses } from './writer-pauses.ts';

/** The policy for a mirror that fails or is too slow. */
export interface MirrorPolicy {
  /**
   * `detach`: the primary continues alone, once {@link PairOptions.detached} has resolved. `fail`:
   * the operation fails, and nothing more is applied until the pair is opened again.
   */
  readonly onFailure: 'detach' | 'fail';
  /**
   * How long the mirror may take for one mutation, or for a part of a snapshot, beyond the primary;
   * unlimited if null.
   */
  readonly limitMs: number | null;
  /** With `detach`: when a persistently slow mirror is detached; never if null or absent. */
  readonly slow?: SlowMirrorLimit | null;
}

/** How long appends take on each side, how much longer on the mirror, and their pauses. */
export class PairLatencies {
  readonly primary: LatencyWindow = new LatencyWindow();
  readonly mirror: LatencyWindow = new LatencyWindow();
  readonly lag: LatencyWindow = new LatencyWindow();
  readonly pauses: WriterPauses = new WriterPauses();
}

export interface PairOptions {
  readonly primary: Instance;
  readonly mirror: Instance | null;
  readonly watermark: Watermark;
  readonly window: PairWindow;
  readonly policy: MirrorPolicy;
  /** Records durably that the mirror is detached, before anything is acknowledged without it. */
  readonly detached: (cause: Error, mirror: Instance) => Promise<void>;
  /** Where latencies are recorded. If absent, they are kept only here. */
  readonly latencies?: PairLatencies;
  /** `leftIsClosed` of the previous pair; absent if there was none. */
  readonly leftBefore?: Promise<void>;
}

/** Whether the library's snapshots, or its term and vote, are not all in this store. */
function keepsPartElsewhere({ next, append }: MutationPlan): boolean {
  const last = append.at(-1);
  const seen = last === undefined ? 0n : termAt(last, last.count - 1);
  const { meta, snapshot } = next;
  const isBehind = meta.term < seen || meta.term < (snapshot?.lastIncludedTerm ?? 0n);
  return isBehind || missingEntries(cutOf(next)) !== null;
}

export class PairEngine implements StoreEngine {
  readonly snapshots: PairSnapshots;
  readonly #options: PairOptions;
  readonly #terms = new AppendedTerms();
  readonly #trackers = new Set<ChangeTracker>();
  readonly #latencies: PairLatencies;
  /** Watches the current mirror. */
  #slow: SlowMirrorWatch | null = null;
  #primary: Instance;
  #mirror: Instance | null;
  /** A detached mirror, after every write to it has returned. */
  #left: Promise<void>;
  #isClosed = false;
  #mirrorIsLate = false;

  constructor(options: PairOptions) {
    this.#options = options;
    this.#primary = options.primary;
    this.#mirror = options.mirror;
    this.#latencies = options.latencies ?? new PairLatencies();
    this.#left = options.leftBefore ?? Promise.resolve();
    this.#watchMirror();
    this.snapshots = new PairSnapshots({
      primary: () => this.#primary,
      mirror: () => this.#mirror,
      leave: (mirror, reason) => this.#leave(mirror, reason),
      limitMs: options.policy.limitMs,
    });
  }

  get pauses(): WriterPauses {
    return this.#latencies.pauses;
  }

  get watermark(): Watermark {
    return this.#options.watermark;
  }

  /**
   * Learns of every mutation from now on, until it is {@link untrack}ed.
   * @param like an active tracker, whose changes the new one starts with
   */
  track(like?: ChangeTracker): ChangeTracker {
    const tracker = new ChangeTracker(like);
    this.#trackers.add(tracker);
    return tracker;
  }

  untrack(tracker: ChangeTracker): void {
    this.#trackers.delete(tracker);
  }

  /** Begins dual write. `mirror` must equal the primary, and no write may be in progress. */
  attach(mirror: Instance): void {
    assert(this.#mirror === null, 'a pair has one mirror');
    assert(!this.snapshots.areWritten, 'no snapshot is being written');
    this.#mirror = mirror;
    this.#watchMirror();
  }

  #watchMirror(): void {
    const { onFailure, slow } = this.#options.policy;
    const isWatched = onFailure === 'detach' && slow !== null && slow !== undefined;
    this.#latencies.lag.clear();
    this.#latencies.mirror.clear();
    this.#slow = isWatched ? new SlowMirrorWatch(slow, this.#latencies.lag) : null;
  }

  /** Exchanges primary and mirror. Both must be equal, and no write may be in progress. */
  swap(): void {
    assert(this.#mirror !== null, 'a cutover goes to the mirror');
    assert(!this.snapshots.areWritten, 'no snapshot is being written');
    [this.#primary, this.#mirror] = [this.#mirror, this.#primary];
    this.#watchMirror();
  }

  /** Ends dual write. The caller must close the mirror. */
  detach(): Instance {
    const mirror = this.#mirror;
    assert(mirror !== null, 'a mirror is there to be detached');
    this.#mirror = null;
    return mirror;
  }

  /** Resolves when every write to a detached mirror has returned (DUAL-8). */
  get leftIsClosed(): Promise<void> {
    return this.#left;
  }

  /** Whether the pair is closed and a write to its mirror has not returned yet. */
  get mirrorIsLate(): boolean {
    return this.#mirrorIsLate;
  }

  /** By how much the sides may differ after a crash. */
  get window(): PairWindow {
    return this.#options.window;
  }

  get primary(): Instance {
    return this.#primary;
  }

  get mirror(): Instance | null {
    return this.#mirror;
  }

  async commit(plan: MutationPlan): Promise<void> {
    try {
      await this.#commit(plan);
    } catch (error) {
      this.snapshots.abandon();
      throw error;
    }
  }

  async #commit(plan: MutationPlan): Promise<void> {
    for (const tracker of this.#trackers) tracker.note(plan);
    const named = namedChange(plan, this.#primary.state().firstIndex);
    const { watermark, window } = this.#options;
    if (!watermark.isStored && keepsPartElsewhere(plan)) await watermark.store();
    if (named !== null) await watermark.name(named, await this.#positionBelow(plan));
    for (const part of splitMutation(mutationOf(plan), window)) await this.#apply(part);
    if (plan.snapshot !== undefined) {
      watermark.holdsSnapshot(plan.snapshot.meta.lastIncludedIndex);
    }
    if (named !== null) await watermark.clearName();
    if (plan.snapshot !== undefined) this.snapshots.published(plan.snapshot);
    for (const batch of plan.append) this.#terms.note(batch);
    const last = plan.append.at(-1);
    if (last !== undefined) {
      watermark.acknowledged({ index: lastIndexOf(last), term: termAt(last, last.count - 1) });
    }
  }

  read(from: bigint, to: bigint, options: Required<ReadOptions>): AsyncIterable<EntryBatch> {
    return this.#primary.read(from, to, options);
  }

  /** Waits for the mirror, even a detached one, but no longer than for a mutation. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.snapshots.abandon();
    await this.watermark.settled();
    const primary = this.#primary.close();
    const mirror = this.#mirror?.close();
    const returned = Promise.allSettled([this.#left, this.snapshots.mirrorReturned, mirror]);
    this.#left = returned.then(() => {});
    const { limitMs } = this.#options.policy;
    const after = primary.catch(() => {});
    try {
      await inTime(this.#left, { limitMs, after });
    } catch {
      this.#mirrorIsLate = this.#mirror !== null;
      void this.#left.then(() => (this.#mirrorIsLate = false));
    }
    await primary;
    if (!this.#mirrorIsLate) await mirror;
  }

  /** The highest position that the change leaves as it is, at most what was acknowledged. */
  async #positionBelow({ resetTo, lastKept }: MutationPlan): Promise<LogPosition> {
    const { lastAcknowledged, state } = this.#options.watermark;
    const { index, term } = lastAcknowledged ?? state;
    if (resetTo !== undefined) return { index: 0n, term: 0n };
    if (lastKept === undefined || lastKept >= index) return { index, term };
    const known = lastKept < this.#primary.state().firstIndex ? null : this.#terms.of(lastKept);
    return { index: lastKept, term: known ?? (await entryTerm(this.#primary, lastKept)) ?? 0n };
  }

  async #apply(part: Mutation): Promise<void> {
    const mirror = this.#mirror;
    const { snapshot, truncate, entries } = part;
    const primaryFirst = snapshot !== undefined || (truncate && 'firstKept' in truncate);
    const begun = performance.now();
    const onPrimary = timed(this.#primary.apply(forPrimary(part)), begun);
    if (mirror === null) {
      const took = await onPrimary;
      if (entries !== undefined) this.#latencies.primary.note(took);
      return;
    }
    if (primaryFirst) await onPrimary;
    const onMirror = timed(mirror.apply(forMirror(part, mirror)), begun);
    const [primary, mirrored] = await Promise.allSettled([
      onPrimary,
      inTime(onMirror, { limitMs: this.#options.policy.limitMs, after: onPrimary }),
    ]);
    if (primary.status === 'rejected') throw primary.reason;
    if (mirrored.status === 'rejected') return this.#leave(mirror, mirrored.reason);
    if (entries !== undefined) await this.#noteAppend(primary.value, mirrored.value);
  }

  /**
   * Records an append's latencies, and detaches a mirror that has been persistently slow. It is
   * called when both sides have the append.
   */
  async #noteAppend(primaryMs: number, mirrorMs: number): Promise<void> {
    const { primary, mirror, lag } = this.#latencies;
    primary.note(primaryMs);
    mirror.note(mirrorMs);
    lag.note(Math.max(0, mirrorMs - primaryMs));
    const reason = this.#slow?.exceeded() ?? null;
    if (reason !== null && this.#mirror !== null) {
      await this.#leave(this.#mirror, new Error(reason));
    }
  }

  async #leave(mirror: Instance, reason: unknown): Promise<void> {
    const cause = fail(
      'pair.mirror-failed',
      {
        primary: this.#primary.uris.log,
        mirror: mirror.uris.log,
        reason: messageOf(reason),
      },
      { cause: reason },
    );
    // After the store is closed, only another process may change the record.
    if (this.#options.policy.onFailure === 'fail' || this.#isClosed) throw cause;
    await this.#options.detached(cause, mirror);
    // Two failed operations may detach it at the same time.
    const closed = this.#mirror === mirror ? mirror.close() : undefined;
    this.#mirror = null;
    // It only waits for the writes to the mirror. Whether they fail says nothing new.
    const returned = Promise.allSettled([this.#left, this.snapshots.mirrorReturned, closed]);
    this.#left = returned.then(() => {});
  }
}

/** How long after `begun` it was done, in milliseconds. */
async function timed(work: Promise<void>, begun: number): Promise<number> {
  await work;
  return performance.now() - begun;
}

/** What the watermark must name before the plan has any effect; null when it only adds. */
function namedChange(plan: MutationPlan, firstIndex: bigint) {
  const log = namedLogChange(plan, firstIndex);
  const snapshot = plan.snapshot && {
    index: plan.snapshot.meta.lastIncludedIndex,
    tag: tagOf(plan.snapshot),
  };
  return log === null && snapshot === undefined ? null : { log, snapshot: snapshot ?? null };
}

/**
 * Names a change of the log for the watermark. A reset changes where the log begins. A reset to the
 * present first index only removes entries, so it is named as a truncation.
 */
function namedLogChange(plan: MutationPlan, firstIndex: bigint): NamedLogChange | null {
  const { resetTo, append } = plan;
  if (resetTo !== undefined && resetTo !== firstIndex) return { kind: 'reset', to: resetTo };
  const lastKept = resetTo === undefined ? plan.lastKept : resetTo - 1n;
  if (lastKept === undefined) return null;
  const [first] = append;
  if (first === undefined) return { kind: 'truncate', lastKept };
  return { kind: 'replace', index: first.firstIndex, term: termAt(first, 0) };
}

function mutationOf(plan: MutationPlan): Mutation {
  const { snapshot, resetTo, firstKept, lastKept, append, metaUpdate } = plan;
  const [first] = append;
  return {
    ...(snapshot && { snapshot }),
    ...(resetTo !== undefined && { reset: resetTo }),
    ...(firstKept !== undefined && { truncate: { firstKept } }),
    ...(lastKept !== undefined && { truncate: { lastKept } }),
    ...(first && { entries: { after: first.firstIndex - 1n, batches: append } }),
    ...(metaUpdate && { meta: metaUpdate }),
  };
}

function forPrimary({ snapshot, ...rest }: Mutation): Mutation {
  return snapshot === undefined ? rest : { ...rest, snapshot: preparedOn(snapshot, 'primary') };
}

function forMirror({ snapshot, ...rest }: Mutation, mirror: Instance): Mutation {
  return snapshot === undefined ? rest : { ...rest, snapshot: preparedOn(snapshot, { mirror }) };
}
