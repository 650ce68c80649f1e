/**
 * Gives up the second side of a replica, but not before the primary was found on disk
 * (host/disk-checks/side-checks.ts).
 */
import pTimeout from 'p-timeout';

import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import {
  parkedByRollback,
  type BindingRecord,
  type FormerMirror,
  type MirrorState,
} from '../../schemas/binding-record.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { requireRecognised } from '../../storage/binding/locations/former-location.ts';
import {
  keepFormer,
  parkFormer,
  settleFormer,
} from '../../storage/binding/locations/former-mirror.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import type { Instance } from '../../storage/contracts.ts';
import { replacedFiles } from '../disk-checks/replaced-files.ts';
import type { Depth } from '../disk-checks/side-checks.ts';
import { requireClosed, requireNoNewerSnapshot } from '../replicas/external-snapshots.ts';
import { requireNothingUncarried } from '../side-files/uncarried-files.ts';
import { conflict, presentOf, type Caller } from './mirror-caller.ts';
import type { MirrorContext } from './mirror-context.ts';
import type { MirrorProver } from './mirror-prover.ts';
import { fileOnlyInSecond, mayHaveLostFile, requireNoOwnWrites } from './only-copy.ts';
import { checkSnapshots, whileWritersWait } from './pair-barriers.ts';

export interface FinalizeOptions {
  /** Deletes the previous primary instead of moving it aside. */
  readonly deletes: boolean;
  /** For a rollback: the record keeps naming it, behind its fences, until it is dropped. */
  readonly parks?: boolean;
  /** The operator gives it up, even at an unrecognised location or with writes of its own. */
  readonly lost?: boolean;
}

/** How long writes to a detached mirror may take to return. */
const closedWithinMs = 5_000;

export class MirrorRemoval {
  readonly #context: MirrorContext;
  readonly #prover: MirrorProver;

  constructor(context: MirrorContext, prover: MirrorProver) {
    this.#context = context;
    this.#prover = prover;
  }

  /**
   * After a cutover: ends dual write, durably. Then the previous primary is moved aside, or deleted
   * on request, and fences are put at its paths (CUT-8). Call it again after an interruption.
   * @returns the new location of each of its directories
   * @throws `record.conflict` before a cutover, `instance.locked`, `replica.storage-lost`,
   *   `mirror.location-missing`, `mirror.unshared-writes`
   */
  async finalize(options: FinalizeOptions, caller: Caller): Promise<string[]> {
    const { families, store } = this.#context;
    const { deletes, parks = false, lost = false } = options;
    await this.#requireDispensable(caller, { depth: deletes ? 'read' : 'reopen', lost });
    const isKept =
      !deletes ||
      (await this.#isMirrorReplaced()) ||
      (await this.#fileOnlyInSecond()) !== null ||
      (await mayHaveLostFile(this.#context.pair().engine));
    await this.#endDualWrite(parks ? 'mirror-park' : 'finalize', caller, ({ wasPrimary }) => {
      if (!wasPrimary) {
        throw conflict(store, 'finalize', 'it has not been cut over; "drop" removes a mirror');
      }
      if (parks) return { next: 'keep', why: parkedByRollback };
      return { next: isKept ? 'retire' : 'delete', why: 'finalized' };
    });
    if (isKept) await keepFormer(store, { by: caller.by, why: 'finalized' });
    if (parks) return parkFormer(store, families, { by: caller.by, lost });
    return settleFormer(store, families, caller.by, false, lost);
  }

  /**
   * Removes and deletes the mirror, or the remains of a failed mirror.
   * @throws as {@link finalize}
   */
  async drop(caller: Caller, { lost = false } = {}): Promise<void> {
    const { families, store } = this.#context;
    await this.#requireDispensable(caller, { depth: 'read', lost });
    const file = await this.#fileOnlyInSecond();
    if (file !== null)
      throw fail('mirror.only-copy', { replica: replicaText(store.replica), file });
    const { mirror, former } = presentOf(store, await store.read());
    // Only a mirror in dual write is detached and kept.
    const wasWhole = mirror === null ? former?.next === 'keep' : mirror.stage === 'dual';
    await this.#endDualWrite('mirror-drop', caller, () => ({ next: 'delete', why: 'dropped' }));
    await settleFormer(store, families, caller.by, wasWhole, lost);
  }

  /**
   * Checks that the replica can do without its second instance, and that nothing else uses that
   * instance (CUT-11, CUT-13, CUT-23). Also runs when an interrupted deletion continues.
   */
  async #requireDispensable(
    caller: Caller,
    { depth, lost }: { readonly depth: Depth; readonly lost: boolean },
  ): Promise<void> {
    const { families, store } = this.#context;
    await this.#requireDetachedClosed();
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    const second = record.mirror ?? record.former;
    if (second === null) return;
    // A file that changes would look damaged. If this fails, the check below decides.
    if (depth === 'read' && !isUnfinished(record)) await this.#context.freeze().catch(() => {});
    if (isUnfinished(record)) await this.#context.checks.requireReopenable();
    else await this.#context.checks.requirePrimary(depth);
    if (!lost) await requireRecognised(store, families, second);
    await this.#requirePreviousPrimaryUnused();
    if (lost || record.former?.next === 'retire') return;
    await this.#requireNoOwnWrites(secondSideOf(record));
    const isCarried = !isUnfinished(record) && (await this.#context.carry());
    const { primary } = this.#context.pair().engine;
    await requireNothingUncarried({ families, store, primary }, { isCarried });
  }

  /** Only this storage host has written to a mirror whose files it still has open. */
  async #requireNoOwnWrites(second: MirrorState | FormerMirror | null): Promise<void> {
    const { families, store } = this.#context;
    const pair = this.#context.pair();
    if (second?.wasPrimary !== true) return;
    if (pair.engine.mirror !== null && !(await this.#isMirrorReplaced())) return;
    await requireNoOwnWrites({ families, store, pair }, second.ref);
  }

  async #isMirrorReplaced(): Promise<boolean> {
    const { families, store, pair } = this.#context;
    const { mirror } = pair().engine;
    return (
      mirror !== null && (await replacedFiles({ files: store.files, families }, mirror)) !== null
    );
  }

  async #fileOnlyInSecond(): Promise<string | null> {
    const { families, store } = this.#context;
    const record = presentOf(store, await store.read());
    const { primary, mirror } = this.#context.pair().engine;
    return fileOnlyInSecond({ families, files: store.files, primary, mirror }, record);
  }

  /**
   * Waits a limited time for a detached mirror to close.
   * @throws `instance.locked`: earlier writes to a failed mirror may still reach its files
   */
  async #requireDetachedClosed(): Promise<void> {
    const closed = this.#context.pair().engine.leftIsClosed.then(() => true);
    if (await pTimeout(closed, { milliseconds: closedWithinMs, message: false })) return;
    const action = 'remove the mirror of';
    const instance = replicaText(this.#context.store.replica);
    const holder = 'this storage host, whose writes to it have not returned';
    throw fail('instance.locked', { action, instance, holder });
  }

  /**
   * Checks that no process uses the previous primary. The previous primary may still be used by the
   * replica's process, which was configured with it.

   * @throws `snapshot.kept-elsewhere`; `instance.locked` while another process has files open there
   */
  async #requirePreviousPrimaryUnused(): Promise<void> {
    const { families, store } = this.#context;
    const { files } = store;
    const second = secondSideOf(presentOf(store, await store.read()));
    if (second?.wasPrimary !== true) return;
    const uris = urisNow(families, second.ref);
    const action = 'remove the previous primary of';
    const replica = replicaText(store.replica);
    await checkSnapshots(this.#context.pair(), async () => {
      const index = this.#context.pair().engine.primary.state().snapshot?.lastIncludedIndex ?? 0n;
      await requireNoNewerSnapshot({ files, families, action, replica }, uris, index);
    });
    await requireClosed(ownPaths(families, uris), { action, replica });
  }

  /** Ends dual write. The same write of the record says what settleFormer does with the mirror. */
  async #endDualWrite(
    event: string,
    caller: Caller,
    fateOf: (second: Pick<FormerMirror, 'wasPrimary'>) => Pick<FormerMirror, 'next' | 'why'>,
  ): Promise<void> {
    const { store, pair } = this.#context;
    const { engine } = pair();
    const before = presentOf(store, await store.read());
    requireCaller(before, caller.claim);
    if (secondSideOf(before) === null) return;
    let detached: Instance | null = null;
    const detach = async (): Promise<void> => {
      await this.#context.records.change(event, caller, (record) => {
        const second = secondSideOf(record);
        if (second === null) return record;
        const tag = record.migration?.id ?? `g${record.generation}`;
        const { ref, wasPrimary } = second;
        return { ...record, mirror: null, former: { ref, wasPrimary, tag, ...fateOf(second) } };
      });
      if (engine.mirror !== null) detached = engine.detach();
      this.#prover.releaseProof();
      this.#prover.forgetValidations();
    };
    await whileWritersWait(this.#context.pair(), detach, 'detach');
    await (detached as Instance | null)?.close();
  }
}

/** The mirror, or the remains of a failed mirror that has not been dropped. */
function secondSideOf({ mirror, former }: BindingRecord): MirrorState | FormerMirror | null {
  return mirror ?? (former?.next === 'keep' ? former : null);
}

/** Whether the second instance is not known to have been in dual write. */
function isUnfinished({ mirror, former }: BindingRecord): boolean {
  if (mirror !== null) return mirror.stage === 'bootstrapping';
  return former?.next === 'delete' && !former.wasPrimary;
}
