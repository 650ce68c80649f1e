/**
 * Creates a mirror while the primary is being written: copies a cut, then catches up with new
 * writes in rounds. In the last round the writers wait, and dual write begins.
 */
import { fail, hasCode, isNoInstance } from '../../core/errors.ts';
import { discardInstance } from '../../storage/binding/locations/former-mirror.ts';
import {
  giveInstance,
  instanceAccess,
  makePlaces,
} from '../../storage/binding/locations/instance-access.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { copyState } from '../../storage/image/copy-state.ts';
import { StateDigester } from '../../storage/image/digest/state-digester.ts';
import type { StateDigest } from '../../storage/image/state-section.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import { bringForward } from '../../storage/replication/catch-up.ts';
import type { ChangeTracker } from '../../storage/replication/change-tracker.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { pairLimits } from '../../storage/replication/pair-limits.ts';
import { withPinned } from '../../storage/replication/pinned-pair.ts';
import { noteDirectory } from '../disk-checks/replaced-files.ts';
import type { DigestElsewhere } from '../disk-checks/restart-check.ts';
import { freezeSnapshot } from './freeze-snapshot.ts';
import { whileSnapshotsWait } from './pair-barriers.ts';

/** How much is copied or compared at most while writers wait. The rest is done before. */
export const barrierBytes = 1024 * 1024;
/** After this many rounds above {@link barrierBytes}, the failure to catch up is reported. */
const mostRounds = 100;
/** After new snapshots have overtaken this many rounds, they wait for {@link heldRounds}. */
const mostOvertakenRounds = 3;
/** The first copies the snapshot, and the others the entries that have arrived meanwhile. */
const heldRounds = 4;

export interface MirrorBootstrapOptions {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  /** Where the mirror is made. */
  readonly uris: InstanceUris;
  readonly pair: Pair;
  /** Durably records that dual write begins. Writers wait meanwhile. */
  readonly joined: () => Promise<void>;
  /** Runs before an earlier copy is deleted, and throws to keep that copy (CUT-11). */
  readonly beforeDiscard?: () => Promise<void>;
  /** Runs after the copy was opened, and throws to keep a file that catching up would remove. */
  readonly beforeChange?: () => Promise<void>;
  /**
   * If absent, the restart check is skipped. This is for instances that no other process can see.
   */
  readonly digestElsewhere?: DigestElsewhere | undefined;
}

/** A copy that is slower than the node's log compaction would start again forever. */
const mostOvertakenCopies = 10;

/** An instance at an earlier state of the primary. */
interface Base {
  instance: Instance;
  /** The changes since that state; null if an earlier process created the instance. */
  since: ChangeTracker | null;
  /** Whether another process has opened it, and found in it what the primary holds. */
  readonly isShown: boolean;
}

/** A base that is not open in this process. */
type ClosedBase = Omit<Base, 'instance'>;

export class MirrorBootstrap {
  readonly #options: MirrorBootstrapOptions;

  constructor(options: MirrorBootstrapOptions) {
    this.#options = options;
  }

  /**
   * Copies a cut, catches up in rounds, and begins dual write in a pause that copies at most 1 MiB.
   * An interrupted copy continues.
   */
  async run(options: TransferOptions): Promise<void> {
    await this.#freeze(options);
    try {
      await this.#run(options);
    } catch (error) {
      // An idle service may have begun to write to a file of its snapshot only now.
      const isChange = hasCode(error, 'state.different') || hasCode(error, 'data.corrupt');
      if (!isChange || !(await this.#freeze(options))) throw error;
      await this.#run(options);
    }
  }

  /**
   * Freezes a snapshot that another process is writing, and then discards the earlier copy.
   * @returns whether the snapshot was still being written; an earlier copy of it is of no use
   */
  async #freeze(options: TransferOptions): Promise<boolean> {
    if (!(await freezeSnapshot(this.#options, options))) return false;
    await this.#discard();
    return true;
  }

  async #discard(): Promise<void> {
    const { families, files, uris, beforeDiscard } = this.#options;
    const family = families.familyOf(uris);
    await beforeDiscard?.();
    // Afterwards nothing would show which replica it belongs to.
    if (await family.hasWrittenShared?.(uris, { files })) await family.withdraw?.(uris, { files });
    await discardInstance(this.#options, uris);
  }

  async #run(options: TransferOptions): Promise<void> {
    const base = await this.#openBase(options);
    try {
      await this.#options.beforeChange?.();
      for (let cuts = 1; !base.isShown && !(await this.#showRestart(base, options)); cuts += 1) {
        this.#requireFewOvertaken(cuts);
      }
      await noteDirectory(this.#options, base.instance);
      await this.#catchUp(base, options.signal);
    } catch (error) {
      await base.instance.close().catch(() => {});
      throw error;
    } finally {
      this.#untrack(base.since);
    }
  }

  /**
   * Runs rounds until dual write begins. A node that takes snapshots faster than they are copied
   * would overtake every round, so its next snapshot then waits. Its appends continue.
   * @throws `mirror.behind`
   */
  async #catchUp(base: Base, signal: AbortSignal | undefined): Promise<void> {
    const { pair, uris } = this.#options;
    let [rounds, overtaken, hasJoined] = [0, 0, false];
    const attempt = async (most: number): Promise<void> => {
      for (const end = rounds + most; rounds < end && !hasJoined; rounds += 1) {
        await this.#round(base, { signal });
        await pair.engine.snapshots.ended();
        hasJoined = await this.#join(base);
      }
    };
    for (;;) {
      await attempt(1);
      const hasNewer = base.since?.snapshotReplaced === true || pair.engine.snapshots.areWritten;
      if (!hasJoined && hasNewer && ++overtaken >= mostOvertakenRounds)
        await whileSnapshotsWait(pair, () => attempt(heldRounds));
      if (hasJoined) return;
      if (rounds >= mostRounds)
        throw fail('mirror.behind', { instance: uris.log, rounds, bytes: barrierBytes });
    }
  }

  /** The mirror at an earlier state of the primary: what is there already, or a copy of a cut. */
  async #openBase(options: TransferOptions): Promise<Base> {
    const { families, files, uris } = this.#options;
    let found: ClosedBase = { since: null, isShown: false };
    for (let overtaken = 0; ;) {
      this.#requireFewOvertaken(overtaken);
      try {
        return { instance: await families.open(uris, 'read-write', { files }), ...found };
      } catch (error) {
        const isMissing = isNoInstance(error) || hasCode(error, 'instance.staging');
        if (!isMissing) throw error;
      }
      try {
        found = await this.#copyCut(options);
      } catch (error) {
        // The location was empty when the record named it, so anything there is from an earlier
        // copy. An interrupted discard may have left a part that is neither an instance nor a
        // staging directory.
        const isOfNoUse =
          hasCode(error, 'image.source-changed') ||
          hasCode(error, 'image.resume-mismatch') ||
          hasCode(error, 'instance.not-empty');
        if (!isOfNoUse) throw error;
        if (hasCode(error, 'image.source-changed')) overtaken += 1;
        await this.#discard();
        if (!hasCode(error, 'instance.not-empty')) continue;
        // A key in a shared store is still there, and nothing shows which replica it belongs to.
        if ((await families.familyOf(uris).occupied(uris, { files })) !== null) throw error;
      }
    }
  }

  /**
   * Copies a cut of the primary to the mirror. The restart check runs before the copy is opened
   * here, because opening and closing it once more would cost the replica's appends a dozen syncs.
   */
  async #copyCut(options: TransferOptions): Promise<ClosedBase> {
    const { families, files, uris, pair } = this.#options;
    return withPinned(pair, async (views) => {
      const access = await instanceAccess({ families, files }, views.primary.uris);
      await makePlaces({ families, files }, uris, access);
      const staging = await families.stage(uris, { files });
      try {
        const digester = staging.progress === null ? new StateDigester() : undefined;
        await copyState(views.primary, staging, { ...options, ...(digester && { digester }) });
        if (views.since.hasRewritten(views.primary.state().lastIndex)) {
          const actual = 'entries of the copied cut were rewritten while it was copied';
          throw fail('image.source-changed', { instance: views.primary.uris.log, actual });
        }
        await staging.publish();
        await giveInstance({ families, files }, uris, access);
        const copied = digester?.finish().digest;
        const isShown = await unlessOvertaken(() =>
          this.#compareElsewhere(views.primary, options, copied),
        );
        return { since: views.keep(), isShown };
      } finally {
        await staging.close();
      }
    });
  }

  /**
   * Brings the base to a cut and has another process open it there; false when the cut was
   * overtaken before both were read. @throws `state.different`
   */
  async #showRestart(base: Base, options: TransferOptions): Promise<boolean> {
    const { families, files, uris } = this.#options;
    if (!this.#isSeenElsewhere) return true;
    const show = async (cut: Instance) => {
      await base.instance.close();
      try {
        await this.#compareElsewhere(cut, options);
      } finally {
        base.instance = await families.open(uris, 'read-write', { files });
        await this.#options.beforeChange?.();
      }
    };
    return this.#round(base, { signal: options.signal, held: show });
  }

  /** Whether another process could open the mirror. */
  get #isSeenElsewhere(): boolean {
    const { families, uris, digestElsewhere } = this.#options;
    return digestElsewhere !== undefined && families.familyOf(uris).places(uris).length > 0;
  }

  /**
   * Has another process open the closed mirror, and compares what it finds with the cut
   * (host/disk-checks/restart-check.ts).
   * @param known the digest of the cut, which is otherwise read again
   * @throws `state.different`
   */
  async #compareElsewhere(
    cut: Instance,
    options: TransferOptions,
    known?: StateDigest,
  ): Promise<void> {
    const { uris, digestElsewhere } = this.#options;
    if (digestElsewhere === undefined || !this.#isSeenElsewhere) return;
    const { signal } = options;
    const over = new AbortController();
    const given = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
    const elsewhere = digestElsewhere(uris, given);
    // It may fail while the primary is still being read. The failure is handled below.
    elsewhere.catch(() => {});
    try {
      const { root: wanted } =
        known ?? (await digestInstance(cut, { ...options, onProgress: () => {} }));
      const found = await elsewhere;
      if (found === wanted) return;
      const summary = `a new process reads digest ${found} from "${uris.log}", but the primary has ${wanted}`;
      throw fail('state.different', { summary });
    } finally {
      over.abort();
      // The other process is gone by then.
      await elsewhere.catch(() => {});
    }
  }

  /**
   * Brings the base to a cut, and runs `held` meanwhile. Returns false if the cut was overtaken,
   * and the next round then starts from whatever has been copied.
   */
  async #round(
    base: Base,
    { signal, held }: { signal: AbortSignal | undefined; held?: (cut: Instance) => Promise<void> },
  ): Promise<boolean> {
    return unlessOvertaken(() =>
      withPinned(this.#options.pair, async (views) => {
        const snapshot = base.since?.snapshotReplaced === true ? 'copy' : 'copy-if-other';
        const most = { snapshot, maxBytes: null, ...(signal && { signal }) } as const;
        await bringForward(base.instance, views.primary, most);
        this.#untrack(base.since);
        base.since = views.keep();
        await held?.(views.primary);
      }),
    );
  }

  /**
   * Begins dual write after the last round, with writers waiting; false when too much is missing
   * for that.
   */
  async #join(base: Base): Promise<boolean> {
    const { families, pair, uris, joined } = this.#options;
    const { instance, engine } = pair;
    let hasJoined = false;
    await engine.pauses.hold(instance, 'join', async () => {
      // After a failure nothing changes before the disk has been read again (LOG-8).
      instance.requireWritable('begin dual write of');
      return engine.snapshots.between(async () => {
        if (base.since?.snapshotReplaced === true) return;
        const { primary } = engine;
        const most = { snapshot: 'require', maxBytes: barrierBytes } as const;
        if (!(await bringForward(base.instance, primary, most))) return;
        await joined();
        engine.attach(base.instance);
        const limitsOf = (of: InstanceUris) => families.limitsOf(of);
        instance.changeLimits(pairLimits(limitsOf(primary.uris), limitsOf(uris)));
        hasJoined = true;
      });
    });
    return hasJoined;
  }

  /**
   * Checks that the number of overtaken copies is still below the limit.
   * @throws `mirror.overtaken`
   */
  #requireFewOvertaken(attempts: number): void {
    if (attempts < mostOvertakenCopies) return;
    const instance = this.#options.pair.instance.uris.log;
    throw fail('mirror.overtaken', { action: 'copy', instance, attempts });
  }

  #untrack(since: ChangeTracker | null): void {
    if (since !== null) this.#options.pair.engine.untrack(since);
  }
}

/** Runs the work. False when the cut that the work reads was overtaken. */
async function unlessOvertaken(work: () => Promise<void>): Promise<boolean> {
  try {
    await work();
    return true;
  } catch (error) {
    if (!hasCode(error, 'image.source-changed')) throw error;
    return false;
  }
}
