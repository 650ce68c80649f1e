/**
 * One replica that a storage host serves: its store, the lock that keeps other processes out, and
 * the epoch that keeps earlier clients out.
 */
import pLimit from 'p-limit';

import { fail } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import type {
  DurableState,
  Mutation,
  ReadOptions,
  SnapshotMeta,
  SnapshotReader,
  SnapshotWriter,
} from '../../storage/contracts.ts';
import { batchBytes, type EntryBatch } from '../../storage/entry-batch.ts';
import { makeDirectories, removeDurably } from '../../storage/files/durable-files.ts';
import type { PathLock } from '../../storage/files/file-layer.ts';
import type { Pipeline } from '../../storage/replication/group-commit.ts';
import { LatencyWindow, type LatencySummary } from '../../storage/replication/latency-window.ts';
import { entryTerm } from '../../storage/replication/log-match.ts';
import { PairLatencies } from '../../storage/replication/pair-engine.ts';
import type { PauseTotal } from '../../storage/replication/writer-pauses.ts';
import { snapshotLoss } from '../disk-checks/lost-snapshot.ts';
import { changeOnDisk } from '../disk-checks/unchanged-storage.ts';
import { holdByHost, requireWithHost, takeFromProcess } from '../handover/handover.ts';
import { EntryRate } from '../metrics/entry-rate.ts';
import type { WatchedAppends } from '../mirror/latency-throttle.ts';
import { LiveMirror } from '../mirror/live-mirror.ts';
import type { ClientConnection } from '../protocol/client-connection.ts';
import { ClientPresence } from './client-presence.ts';
import { LateSyncs } from './deferred-syncs.ts';
import { EpochFile } from './epoch-file.ts';
import { openStore, type OpenStore } from './open-store.ts';
import { lockReplica, recordOf, settleLeft } from './replica-record.ts';
import type { ServedReplicaOptions } from './served-replica-options.ts';

/** Who opens a session. */
export interface SessionOpener {
  /** Identifies this run of the client; empty if it never resumes. */
  readonly opener: string;
  /** The epoch of its own session that it resumes; 0 for a new session. */
  readonly resumes: bigint;
  /** Whether to fail instead of fencing another client that is still connected. */
  readonly refuseInUse?: boolean;
  /** The connection of the call; null or absent if unknown. */
  readonly connection?: ClientConnection | null;
}

/** A client's session; every call of it names its epoch. */
export interface OpenedSession {
  readonly epoch: bigint;
  readonly state: DurableState;
  readonly lastTerm: bigint;
}

export interface ReplicaReport {
  readonly record: BindingRecord;
  readonly state: DurableState;
  readonly epoch: bigint;
  /** Since the store was opened. */
  readonly appendedEntries: bigint;
}

/**
 * The session of the process that has handed the replica over. Its epoch is raised while the
 * storage opens.
 */
interface FirstSession {
  readonly opener: string;
  readonly epoch: Promise<bigint>;
}

/** The figures of {@link ServedReplica.latencies}, for the last minute. */
const recentMs = 60_000;

/**
 * `append` is the time from receiving an append to acknowledging it. The others are for one side.
 */
export type ReplicaLatencies = Readonly<
  Record<'append' | 'primary' | 'mirror' | 'lag', LatencySummary>
>;

/** Latencies over the lifetime of the process. */
class Latencies extends PairLatencies {
  readonly append: LatencyWindow = new LatencyWindow();
}

export class ServedReplica {
  readonly replica: ReplicaName;
  /** Manages the second instance: creation, cutover and rollback. */
  readonly mirror: LiveMirror;
  readonly #options: ServedReplicaOptions;
  readonly #store: RecordStore;
  readonly #lock: PathLock;
  readonly #epoch: EpochFile;
  readonly #latencies: Latencies;
  readonly #servedSince: string;
  #serving: OpenStore;
  /** Until another session has begun. */
  #first: FirstSession | null;
  /** The epoch of the session that may write; 0 until one opens. */
  #admitted = 0n;
  readonly #presence = new ClientPresence();
  readonly #openings = pLimit(1);
  /** Why the store, having failed, could not be opened again. */
  #refusal: Error | null = null;
  /** Another process has written the storage; the watermark does not reflect that. */
  #isRewritten = false;
  readonly #rate = new EntryRate();
  #writtenBytes = 0;
  #closed = false;

  private constructor(parts: {
    options: ServedReplicaOptions;
    store: RecordStore;
    lock: PathLock;
    epoch: EpochFile;
    latencies: Latencies;
    serving: OpenStore;
    first: FirstSession | null;
  }) {
    this.#options = parts.options;
    this.replica = parts.options.replica;
    this.#store = parts.store;
    this.#lock = parts.lock;
    this.#epoch = parts.epoch;
    this.#latencies = parts.latencies;
    this.#servedSince = parts.store.now();
    this.#serving = parts.serving;
    this.#first = parts.first;
    const { families, stateDir, by, digestElsewhere, fullValidationEverySeconds } = parts.options;
    const pair = () => this.#serving;
    const giveWay = () => this.#serving.commits.settled();
    this.mirror = new LiveMirror({
      families,
      store: parts.store,
      stateDir,
      pair,
      giveWay,
      by,
      digestElsewhere,
      reopenElsewhere: parts.options.reopenElsewhere,
      fullValidationEverySeconds,
    });
  }

  /**
   * Takes the replica's lock, reads its record (or writes its first one), and opens its store,
   * recovered.
   * @throws `instance.locked` while another process serves it, `record.conflict` while a migration
   *   holds it stopped, `record.stamp-newer`, what opening the instance throws
   */
  static async start(given: ServedReplicaOptions): Promise<ServedReplica> {
    // The process is waiting, and concurrent syncs take only as long as one.
    const late = given.takes === true ? new LateSyncs(given.files) : null;
    const options = late === null ? given : { ...given, files: late.layer };
    const { files, stateDir, replica, takes = false, opener } = options;
    const store = new RecordStore({ files, stateDir, replica, now: () => new Date() });
    await makeDirectories(files, store.directory.root);
    const hands = { store, families: options.families, by: options.by };
    // Its process may hold the lock, but the holder file decides who owns the replica.
    if (!takes) await requireWithHost(hands);
    const lock = await lockReplica(store);
    let first: FirstSession | null = null;
    try {
      if (!takes) await requireWithHost(hands);
      let record = await recordOf(store, options, { mirrorIsLate: false });
      if (takes) record = await takeFromProcess(hands, record);
      await holdByHost(hands, record);
      const epoch = await EpochFile.open(given.files, store.directory.epoch);
      first = opener === undefined ? null : { opener, epoch: epoch.raise(opener) };
      // Its failure is that of the session, which begins next.
      first?.epoch.catch(() => {});
      const latencies = new Latencies();
      const serving = await openStore(store, options, { record, latencies, before: null });
      await settleLeft(store, options, serving.engine.primary);
      await late?.end();
      return new ServedReplica({ options: given, store, lock, epoch, latencies, serving, first });
    } catch (error) {
      await Promise.allSettled([late?.end(), first?.epoch]);
      await lock.release();
      throw error;
    }
  }

  /**
   * Begins a session (CUT-3). Earlier sessions can submit no more operations. Those already
   * submitted are finished, then the epoch rises, durably. After a failure the disk is read again
   * first (LOG-8).
   * @throws `session.fenced` to a client that resumes after another one has opened, and
   *   `session.in-use`; nothing changes then
   */
  async open(client: SessionOpener): Promise<OpenedSession> {
    const { opener, resumes, refuseInUse = false, connection = null } = client;
    const yields = () => refuseInUse && (opener === '' || opener !== this.#epoch.opener);
    if (yields() && this.#epoch.epoch > 0n) await this.#presence.awaitReconnection();
    return this.#openings(async () => {
      this.#requireServed();
      if (resumes > 0n && opener !== this.#epoch.opener) throw this.#fenced(resumes);
      if (yields() && this.#presence.mayResume)
        throw fail('session.in-use', { replica: replicaText(this.replica) });
      this.#admitted = 0n;
      await this.#serving.commits.drained();
      const first = this.#first?.opener === opener ? this.#first : null;
      // The epoch is raised again after this one.
      await this.#first?.epoch.catch(() => {});
      this.#first = null;
      if (resumes === 0n && first === null) await this.#requireAsLeft();
      if (this.#serving.instance.isPoisoned) await this.#reopen();
      const epoch = await (first?.epoch ?? this.#epoch.raise(opener));
      this.#admitted = epoch;
      this.#presence.opened(epoch, connection);
      const { instance } = this.#serving;
      const state = instance.state();
      return { epoch, state, lastTerm: (await entryTerm(instance, state.lastIndex)) ?? 0n };
    });
  }

  /**
   * Ends all sessions, and reads the disk again if the storage is not as the storage host left it.
   * @returns why it cannot be served then
   */
  lookAtDisk(): Promise<Error | null> {
    const looked = this.#openings(async () => {
      if (this.#closed) return;
      this.#admitted = 0n;
      await this.#serving.commits.drained();
      await this.#requireAsLeft();
      // Its failure becomes the refusal.
      if (this.#serving.instance.isPoisoned) await this.#reopen().catch(() => {});
    });
    return looked.then(() => this.#refusal);
  }

  /** Ends the session, after all of its operations. @throws `session.fenced` */
  async closeSession(epoch: bigint): Promise<void> {
    this.requireAdmitted(epoch);
    this.#admitted = 0n;
    this.#presence.left();
    await this.#serving.commits.drained();
  }

  /**
   * Applies one mutation of the session, which is durable when this resolves. Mutations are applied
   * in the order of the calls.
   * @param pipeline groups mutations that must not be applied after one of them has failed
   * @throws `session.fenced`, and what {@link Instance.apply} throws
   */
  apply(epoch: bigint, mutation: Mutation, pipeline?: Pipeline): Promise<void> {
    this.requireAdmitted(epoch);
    const applied = this.#serving.commits.apply(mutation, pipeline);
    if (mutation.entries === undefined) return applied;
    for (const batch of mutation.entries.batches) this.#writtenBytes += batchBytes(batch);
    return this.#timed(applied);
  }

  async #timed(append: Promise<void>): Promise<void> {
    const begun = performance.now();
    await append;
    const took = performance.now() - begun;
    this.#latencies.append.note(took);
    this.#options.appended?.(took);
  }

  /** The latencies of the last minute, or of a shorter time. */
  latencies(withinMs: number = recentMs): ReplicaLatencies {
    const { append, primary, mirror, lag } = this.#latencies;
    const since = performance.now() - withinMs;
    return {
      append: append.summary(since),
      primary: primary.summary(since),
      mirror: mirror.summary(since),
      lag: lag.summary(since),
    };
  }

  /** Every pause of its writers since the storage host began to serve it. */
  get pauses(): { readonly since: string; readonly totals: PauseTotal[] } {
    return { since: this.#servedSince, totals: this.#latencies.pauses.totals };
  }

  /** Returns the latency and the bytes of appends, for bulk work that yields to them. */
  get appends(): WatchedAppends {
    return { latency: this.#latencies.append, bytes: () => this.#writtenBytes };
  }

  /** Whether a client has it open, as far as the storage host can tell. */
  get hasSession(): boolean {
    return this.#presence.isThere;
  }

  /** Notes that a call of the session of this epoch came on this connection. */
  called(epoch: bigint, connection: ClientConnection | null): void {
    this.#presence.called(epoch, connection);
  }

  /**
   * Notes that a stream of mutations belongs to the session of this epoch from now on.
   * @returns to be called when the stream ends
   */
  streaming(epoch: bigint): () => void {
    return this.#presence.streaming(epoch);
  }

  /** Why it is no longer served: its store has failed, and cannot be opened again. */
  get refusal(): Error | null {
    return this.#refusal;
  }

  /** Whether the store accepts nothing until the client opens again (LOG-8). */
  get isPoisoned(): boolean {
    return this.#serving.instance.isPoisoned;
  }

  /** The cause of {@link isPoisoned}. */
  get failure(): Error | null {
    return this.#serving.instance.failure;
  }

  /** Returns the rate of appended entries over the last ten seconds. */
  get entriesPerSecond(): number {
    return this.#rate.perSecond;
  }

  /** Returns the number of entries that were appended since the store was opened. */
  get appendedEntries(): bigint {
    return this.#serving.commits.appendedEntries;
  }

  async beginSnapshot(epoch: bigint, meta: SnapshotMeta): Promise<SnapshotWriter> {
    this.requireAdmitted(epoch);
    return this.#serving.instance.snapshots.begin(meta);
  }

  get store(): RecordStore {
    return this.#store;
  }

  /** Reports the replica's record, state, epoch and number of appended entries, for operators. */
  async status(): Promise<ReplicaReport> {
    const record = await this.#store.read();
    if (record === null) {
      const path = this.#store.directory.record;
      throw fail('record.missing', { action: 'show', replica: replicaText(this.replica), path });
    }
    const state = this.#serving.instance.state();
    const { appendedEntries } = this;
    return { record, state, appendedEntries, epoch: this.#epoch.epoch };
  }

  async state(): Promise<Omit<OpenedSession, 'epoch'>> {
    const { instance } = this.#serving;
    const state = instance.state();
    return { state, lastTerm: (await entryTerm(instance, state.lastIndex)) ?? 0n };
  }

  read(first: bigint, last: bigint, options?: ReadOptions): AsyncIterable<EntryBatch> {
    return this.#serving.instance.read(first, last, options);
  }

  latestSnapshot(): Promise<SnapshotReader | null> {
    return this.#serving.instance.snapshots.latest();
  }

  /** Describes the loss of the primary's snapshot; null if its files are there. */
  lostSnapshot(): Promise<string | null> {
    return snapshotLoss(this.#options, this.#serving.engine.primary);
  }

  /** Advances the watermark to the acknowledged state. Called periodically. */
  async advanceWatermark(): Promise<void> {
    this.#rate.note(this.appendedEntries);
    if (!this.#serving.instance.isPoisoned) await this.#serving.engine.watermark.advance();
  }

  /**
   * Ends every session, finishes all operations, and closes everything.
   * @param last runs under the replica's lock, with its storage closed
   */
  async close(last: () => Promise<void> = async () => {}): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#admitted = 0n;
    await this.#openings(() => {});
    try {
      await this.mirror.stop();
      await this.#serving.commits.drained();
      await this.#saveWatermark();
      await this.#serving.instance.close();
      await last();
    } finally {
      await this.#lock.release();
    }
  }

  /**
   * Marks the instance for reopening if its storage has changed on disk. Runs before a new client
   * opens. The previous client may have run without the storage host for a while, and written the
   * storage itself. The state on disk then counts, not the state in memory. Storage that was wiped
   * or restored meanwhile must still hold what the watermark says (CUT-12).
   */
  async #requireAsLeft(): Promise<void> {
    const { engine, instance } = this.#serving;
    const change = instance.isPoisoned ? null : await changeOnDisk(this.#options, engine);
    if (change === null) return;
    const name = replicaText(this.replica);
    const what =
      change === 'written'
        ? 'another process has written its storage'
        : 'files were removed or replaced in its storage';
    const line = `${name}: ${what}, so it is reopened`;
    this.#options.log(line, { replica: name }, 'warn');
    if (change === 'replaced') await engine.watermark.advance();
    instance.poison(new Error(line));
    this.#isRewritten = change === 'written';
  }

  /**
   * Advances the watermark, unless the replica is refused or another process has written its
   * storage. Runs before the store is closed, also after a failure, because the storage may have
   * lost what was acknowledged last (CUT-12). It is safe if this fails, and the watermark lags.
   */
  async #saveWatermark(): Promise<void> {
    const isCurrent = this.#refusal === null && !this.#isRewritten;
    if (isCurrent) await this.#serving.engine.watermark.advance().catch(() => {});
  }

  async #reopen(): Promise<void> {
    await this.#saveWatermark();
    // It has failed already; what matters is that its locks are gone.
    await this.#serving.instance.close().catch(() => {});
    try {
      if (this.#isRewritten) {
        await this.#serving.engine.watermark.settled();
        await removeDurably(this.#store.files, this.#store.directory.watermark);
        this.#isRewritten = false;
      }
      const { mirrorIsLate } = this.#serving.engine;
      const record = await recordOf(this.#store, this.#options, { mirrorIsLate });
      const opening = { record, latencies: this.#latencies, before: this.#serving };
      this.#serving = await openStore(this.#store, this.#options, opening);
      this.#refusal = null;
    } catch (error) {
      this.#refusal = error instanceof Error ? error : new Error(String(error));
      throw error;
    }
  }

  #requireServed(): void {
    if (!this.#closed) return;
    throw fail('instance.closed', { action: 'open', instance: replicaText(this.replica) });
  }

  /**
   * Checks that the session of this epoch may still submit operations.
   * @throws `session.fenced`
   */
  requireAdmitted(epoch: bigint): void {
    if (epoch === 0n || epoch !== this.#admitted) throw this.#fenced(epoch);
  }

  #fenced(epoch: bigint): Error {
    return fail('session.fenced', {
      replica: replicaText(this.replica),
      epoch,
      current: this.#epoch.epoch,
    });
  }
}
