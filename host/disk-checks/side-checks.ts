/**
 * Checks that the sides of an open pair are on disk as the storage host has written them (CUT-11,
 * CUT-12). There are three depths:
 *
 * - `names`: the directories and open files are still at their paths (replaced-files.ts).
 * - `reopen`: in addition, another process finds everything that was acknowledged
 *   (reopen-check.ts).
 * - `read`: in addition, every byte is read back and matches its checksum.
 *
 * Writers continue meanwhile, and their writes can make a side look damaged. Such a side is checked
 * again. Only if it never looks whole do they wait for a last check, which decides.
 */
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { stampOf } from '../../storage/binding/record/generation-stamp.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance } from '../../storage/contracts.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { GiveWay } from '../../storage/image/rate-limit.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { withPrimaryPinned } from '../../storage/replication/pinned-pair.ts';
import { lostSnapshotFile } from '../../storage/snapshots/snapshot-listing.ts';
import { isUnreadable } from './lost-state.ts';
import { lossOf, reachOf, type ReopenElsewhere } from './reopen-check.ts';
import { replacedFiles, unlinkedFile } from './replaced-files.ts';

export type Depth = 'names' | 'reopen' | 'read';

export interface SideChecksOptions {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly pair: () => Pair;
  readonly giveWay: GiveWay;
  readonly signal: AbortSignal;
  /** Runs `work` while writers wait. */
  readonly whileStill: (work: () => Promise<void>) => Promise<void>;
  /** Absent where no other process can see the instances. */
  readonly reopenElsewhere?: ReopenElsewhere | undefined;
}

/** For each side, what it has lost; null if nothing. */
type Losses = readonly (string | null)[];

/** A cut that is rewritten during the read is read again, because leaders change occasionally. */
const mostCuts = 10;

/** How often a side that is being written may look damaged before the writers have to wait. */
const mostPeeks = 4;

export class SideChecks {
  readonly #options: SideChecksOptions;
  /** The damage that the last full read of an instance found. No other check detects it. */
  readonly #damage = new WeakMap<Instance, string>();
  /** What the last check of an instance's files has found. */
  readonly #lastLoss = new WeakMap<Instance, string | null>();

  constructor(options: SideChecksOptions) {
    this.#options = options;
  }

  /** The loss that earlier checks have found in the primary; null if none. */
  get knownLoss(): string | null {
    const { primary } = this.#options.pair().engine;
    return this.#damage.get(primary) ?? this.#lastLoss.get(primary) ?? null;
  }

  /** Why the replica cannot rely on its primary; null if it can. */
  async primaryLoss(): Promise<string | null> {
    const { primary } = this.#options.pair().engine;
    return this.#damage.get(primary) ?? (await this.#losses([primary], 'reopen'))[0] ?? null;
  }

  /**
   * Checks that the primary has lost nothing. Call this before the other side is given up. The
   * primary must have its stamp too.

   * @throws `replica.storage-lost`
   */
  async requirePrimary(depth: Depth): Promise<void> {
    const { primary } = this.#options.pair().engine;
    const [loss = null] = await this.#losses([primary], depth);
    this.#requireNone(loss);
    const damage =
      (await this.#stampLoss(primary)) ?? (depth === 'read' ? await this.#read() : null);
    if (damage !== null) throw this.#lost(damage);
  }

  /**
   * Checks that the primary would open again. Call this before an unfinished copy is deleted, which
   * may hold the only copy of what the primary has lost. The primary has no stamp before dual
   * write.

   * @throws `replica.storage-lost`
   */
  async requireReopenable(): Promise<void> {
    await this.mirrorLoss('reopen');
  }

  /**
   * Checks both sides for losses.
   * @returns what the mirror has lost; null if nothing
   * @throws `replica.storage-lost` if the primary has lost something
   */
  async mirrorLoss(depth: Exclude<Depth, 'read'>): Promise<string | null> {
    const { primary, mirror } = this.#options.pair().engine;
    const losses = await this.#losses(mirror === null ? [primary] : [primary, mirror], depth);
    this.#requireNone(losses[0] ?? null);
    return losses[1] ?? null;
  }

  /**
   * Throws if the primary has a loss. Without a mirror no later write would be durable, so none is
   * acknowledged any more.
   */
  #requireNone(loss: string | null): void {
    const { instance, engine } = this.#options.pair();
    this.#lastLoss.set(engine.primary, loss);
    if (loss === null) return;
    const error = this.#lost(loss);
    if (engine.mirror === null) instance.poison(error);
    throw error;
  }

  #lost(actual: string): Error {
    const { store, pair } = this.#options;
    const instance = instanceText(pair().engine.primary.uris);
    return fail('replica.storage-lost', { replica: replicaText(store.replica), instance, actual });
  }

  async #losses(sides: readonly Instance[], depth: Depth): Promise<Losses> {
    const { store, families, reopenElsewhere, pair } = this.#options;
    const where = { files: store.files, families };
    const { primary, mirror } = pair().engine;
    const lossAtFirstSight = async (side: Instance) =>
      (await replacedFiles(where, side)) ??
      (depth === 'names' ? null : lostSnapshotFile(side, side === primary ? mirror : primary));
    const replaced = await Promise.all(sides.map(lossAtFirstSight));
    if (reopenElsewhere === undefined) return replaced;
    const doubtful = sides.filter((side, i) => !replaced[i] && ownPaths(families, side.uris)[0]);
    const found = await this.#lastingLosses(doubtful, depth);
    return sides.map((side, i) => replaced[i] ?? found.get(side) ?? null);
  }

  /** The losses that the writes in progress do not explain. */
  async #lastingLosses(sides: readonly Instance[], depth: Depth): Promise<Map<Instance, string>> {
    const { giveWay, pair, whileStill } = this.#options;
    // Nobody writes to a store that has failed.
    if (pair().instance.isPoisoned) return this.#look(sides, { depth, peeks: false });
    let doubtful = sides;
    for (let peek = 0; peek < mostPeeks; peek += 1) {
      const before = pair().instance.state();
      const found = await this.#look(doubtful, { depth, peeks: true });
      if (found.size === 0 || pair().instance.isPoisoned) return found;
      doubtful = [...found.keys()];
      await giveWay();
      // Nothing was written meanwhile, so another look would find the same.
      if (pair().instance.state() === before) break;
    }
    let lasting = new Map<Instance, string>();
    await whileStill(async () => {
      lasting = await this.#look(doubtful, { depth, peeks: false });
    });
    return lasting;
  }

  async #look(
    sides: readonly Instance[],
    { depth, peeks }: { readonly depth: Depth; readonly peeks: boolean },
  ): Promise<Map<Instance, string>> {
    const { store, families, reopenElsewhere, pair, signal } = this.#options;
    const losses = new Map<Instance, string>();
    for (const side of sides) {
      const unlinked = await unlinkedFile({ files: store.files, families }, side);
      if (unlinked !== null) losses.set(side, unlinked);
    }
    const open = sides.filter((side) => !losses.has(side));
    if (depth === 'names' || open.length === 0 || reopenElsewhere === undefined) return losses;
    const acknowledged = reachOf(pair().instance.state());
    const uris = open.map((side) => side.uris);
    const reopened = await reopenElsewhere(uris, signal, { peeks, audited: await this.#audited() });
    for (const [i, side] of open.entries()) {
      const stray = reopened[i]?.stray;
      if (stray) throw fail('instance.stray-file', { instance: side.uris.log, ...stray });
      const loss = lossOf(reopened[i] ?? {}, acknowledged);
      if (loss !== null) losses.set(side, loss);
    }
    return losses;
  }

  /**
   * The sides that the replica may cut over to, or has cut over to (EQ-3). A source is not audited,
   * because the migration is its repair.
   */
  async #audited(): Promise<string[]> {
    const { store, pair } = this.#options;
    const { primary, mirror } = pair().engine;
    const hasCutOver = (await store.read())?.mirror?.wasPrimary === true;
    return [mirror, hasCutOver ? primary : null].flatMap((side) => side?.uris.log ?? []);
  }

  async #stampLoss({ uris }: Instance): Promise<string | null> {
    const { store, families } = this.#options;
    if (ownPaths(families, uris).length === 0) return null;
    const stamp = await stampOf({ files: store.files, families, uris });
    return stamp?.replica === replicaText(store.replica) ? null : 'its generation stamp is gone';
  }

  /**
   * Reads the whole primary at one cut. Returns why it is unreadable, or null if it is readable.
   * @throws `image.source-changed` if no cut could be read to its end
   */
  async #read(): Promise<string | null> {
    const { pair, giveWay, signal } = this.#options;
    const { primary } = pair().engine;
    this.#damage.delete(primary);
    for (let cut = 1; ; cut += 1) {
      try {
        const read = (view: Instance) => digestInstance(view, { giveWay, signal });
        await withPrimaryPinned(pair(), read);
        return null;
      } catch (error) {
        if (hasCode(error, 'image.source-changed') && cut < mostCuts) continue;
        if (!isUnreadable(error)) throw error;
        this.#damage.set(primary, messageOf(error));
        return messageOf(error);
      }
    }
  }
}
