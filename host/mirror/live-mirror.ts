/**
 * The second instance of a replica that is being written: it is bootstrapped while writes continue,
 * kept equal by dual write, and proven equal. Then the replica can cut over to it, and back.
 *
 *     single(A) → bootstrapping(A, B) → dual(A→B) ⇄ dual(B→A) → single(B)
 *
 * Each change of the record is durable before it takes effect. The work between two changes can be
 * interrupted anywhere and requested again. No side is given up before the primary was found on
 * disk (host/disk-checks/side-checks.ts).
 */
import { join } from 'node:path';

import { assert, fail, hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord, FormerMirror, MirrorState } from '../../schemas/binding-record.ts';
import type { EquivalenceReport } from '../../schemas/equivalence-report.ts';
import type { Proof } from '../../schemas/proof.ts';
import { ownPaths, urisNow } from '../../storage/binding/fences/parking.ts';
import { requireRecognised } from '../../storage/binding/locations/former-location.ts';
import { parkFormer, settleFormer } from '../../storage/binding/locations/former-mirror.ts';
import { digestVersionOf } from '../../storage/binding/migration/migration-history.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import { makeProof, writeProof, writeReport } from '../../storage/equivalence/proof.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { GiveWay } from '../../storage/image/rate-limit.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { withPinned } from '../../storage/replication/pinned-pair.ts';
import { isUnreadable } from '../disk-checks/lost-state.ts';
import type { ReopenElsewhere } from '../disk-checks/reopen-check.ts';
import type { DigestElsewhere } from '../disk-checks/restart-check.ts';
import { SideChecks, type Depth } from '../disk-checks/side-checks.ts';
import {
  requireClosed,
  requireNoNewerSnapshot,
  requireOwnSnapshots,
} from '../replicas/external-snapshots.ts';
import { within } from '../replicas/parallel-with-timeout.ts';
import { freezeSnapshot } from './freeze-snapshot.ts';
import { HeldProof } from './incremental-proof.ts';
import { barrierBytes, MirrorBootstrap } from './mirror-bootstrap.ts';
import { conflict, presentOf, type Caller } from './mirror-caller.ts';
import { MirrorRecord, type PreparedChange } from './mirror-record.ts';
import { fileOnlyInSecond } from './only-copy.ts';
import { PairValidation, type Validated, type ValidateOptions } from './pair-validation.ts';
import { nameMirror } from './reserve-mirror.ts';

export interface LiveMirrorOptions {
  readonly families: FamilyRegistry;
  readonly store: RecordStore;
  readonly stateDir: string;
  readonly pair: () => Pair;
  /** Lets bulk work yield to operations that the client is waiting for. */
  readonly giveWay: GiveWay;
  /** Verifies that a mirror can be restarted, before dual write begins. */
  readonly digestElsewhere?: DigestElsewhere | undefined;
  /** Shows what a restart would find of the open sides. */
  readonly reopenElsewhere?: ReopenElsewhere | undefined;
  /** How often a validation reads all of both sides (pair-validation.ts). */
  readonly fullValidationEverySeconds: number;
  /** For the audit log. */
  readonly by: string;
}

/** A proof, and its file's name within `proofs/`. */
export interface ProofOnFile {
  readonly proof: Proof;
  readonly file: string;
  /** The bytes read from both sides for this proof. */
  readonly bytesRead: number;
}

export interface Finalizing {
  /** Deletes the previous primary instead of moving it aside. */
  readonly deletes: boolean;
  /** For a rollback: the record keeps naming it, behind its fences, until it is dropped. */
  readonly parks?: boolean;
  /** The operator confirms that it is lost, so an unrecognised location is skipped. */
  readonly lost?: boolean;
}

/** How long writes to a detached mirror may take to return. */
const leftWithinMs = 5_000;

/** A cutover for which everything that can be written in advance is on disk. */
interface PreparedCutover {
  readonly held: HeldProof;
  readonly caller: Caller;
  readonly change: PreparedChange;
}

export class LiveMirror {
  readonly #options: LiveMirrorOptions;
  readonly #record: MirrorRecord;
  readonly #validation: PairValidation;
  readonly #checks: SideChecks;
  #held: HeldProof | null = null;
  /** One operation at a time: each begins with the state that the previous one left. */
  #turn: Promise<unknown> = Promise.resolve();
  readonly #stopping = new AbortController();

  constructor(options: LiveMirrorOptions) {
    this.#options = options;
    this.#record = new MirrorRecord(options);
    const { fullValidationEverySeconds: fullEverySeconds, store } = options;
    this.#validation = new PairValidation({ fullEverySeconds, now: () => store.now() });
    const whileStill = (work: () => Promise<void>) => this.#whileStill(work);
    this.#checks = new SideChecks({ ...options, whileStill, signal: this.#stopping.signal });
  }

  /** Why the replica cannot rely on its primary, although that is open; null if it can. */
  primaryLoss(): Promise<string | null> {
    return this.#checks.primaryLoss();
  }

  /** The same, as far as earlier checks have shown it. It reads nothing. */
  get knownLoss(): string | null {
    return this.#checks.knownLoss;
  }

  /** Both instances in their current roles. */
  get sides(): { readonly primary: Instance; readonly mirror: Instance | null } {
    const { primary, mirror } = this.#options.pair().engine;
    return { primary, mirror };
  }

  /** The last validation of the current pair; null without one. */
  get lastValidation(): Validated | null {
    return this.#validation.lastOf(this.#options.pair().engine);
  }

  /** Whether a cutover could use the last proof, as far as is known without a barrier. */
  holdsProof({ generation }: BindingRecord): boolean {
    const held = this.#held;
    if (held === null || held.pair !== this.#options.pair()) return false;
    return held.proof.generation === generation && !held.isVoid;
  }

  /** Runs operations one after the other: operators and agents may request several at once. */
  inTurn<Result>(operation: () => Promise<Result>): Promise<Result> {
    const done = this.#turn.then(() => {
      this.#stopping.signal.throwIfAborted();
      return operation();
    });
    this.#turn = done.catch(() => {});
    return done;
  }

  /** Starts nothing new, and aborts a running copy or proof. Resolves when everything has ended. */
  async stop(): Promise<void> {
    const instance = replicaText(this.#options.store.replica);
    this.#stopping.abort(fail('instance.closed', { action: 'change the mirror of', instance }));
    await this.#turn;
  }

  #stoppable({ signal, ...options }: TransferOptions): TransferOptions {
    const stopping = this.#stopping.signal;
    const { giveWay } = this.#options;
    return { ...options, giveWay, signal: signal ? AbortSignal.any([signal, stopping]) : stopping };
  }

  /** Records `uris` as the future mirror, unless that is recorded already (reserve-mirror.ts). */
  async begin(uris: InstanceUris, caller = this.#byHand): Promise<void> {
    const { families, store } = this.#options;
    const next = (await store.read())?.former?.next;
    if (next === 'delete') await this.drop(caller);
    else await settleFormer(store, families, caller.by);
    await nameMirror(this.#options, uris, caller);
  }

  /**
   * Copies a cut, catches up in rounds, and begins dual write (mirror-bootstrap.ts). Does nothing
   * if dual write has begun.
   */
  async bootstrap(options: TransferOptions = {}, caller = this.#byHand): Promise<void> {
    const { families, store, pair } = this.#options;
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    const { mirror } = record;
    if (mirror === null) throw conflict(store, 'bootstrap', 'it has no mirror');
    if (mirror.stage === 'dual') return;
    const uris = urisNow(families, mirror.ref);
    const joined = () =>
      this.#record.change('dual-begin', caller, (current) => {
        assert(current.mirror !== null, 'a mirror that joins is named');
        const { window } = this.#options.pair().engine;
        return { ...current, mirror: { ...current.mirror, stage: 'dual', window } };
      });
    const { digestElsewhere } = this.#options;
    const places = { families, files: store.files, uris };
    const checks = { digestElsewhere, beforeDiscard: () => this.#checks.requireReopenable() };
    await new MirrorBootstrap({ ...places, ...checks, pair: pair(), joined }).run(
      this.#stoppable(options),
    );
  }

  /**
   * Reads both instances back at one cut while writes continue, except for what an earlier
   * validation has read (pair-validation.ts).
   * @returns the proof that they were equal there
   * @throws `state.different`, also if the mirror has lost something; `replica.storage-lost` if the
   *   primary has; `image.source-changed` if the cut was rewritten meanwhile: then
   *   try again
   */
  async prove(options: ValidateOptions = {}, caller = this.#byHand): Promise<ProofOnFile> {
    const { store } = this.#options;
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    if (record.mirror?.stage !== 'dual')
      throw conflict(store, 'prove', 'it has no mirror in dual write');
    // A rollback needs a proof whatever the process does with its snapshots.
    if (!record.mirror.wasPrimary) await this.#requireOwnSnapshots('prove');
    this.#held?.release();
    this.#held = null;
    const loss = await this.#checks.mirrorLoss('reopen');
    if (loss !== null) {
      this.#validation.forget();
      throw fail('state.different', { summary: `the mirror has lost data: ${loss}` });
    }
    try {
      await this.#freezeSnapshot(options);
      return await this.#compare(record, options, caller);
    } catch (error) {
      if (!isUnreadable(error) && !hasCode(error, 'state.different')) throw error;
      // The caller will give the mirror up, so the fault must not be the primary's.
      await this.#checks.requirePrimary('read');
      throw error;
    }
  }

  #compare(record: BindingRecord, options: ValidateOptions, caller: Caller): Promise<ProofOnFile> {
    const { store } = this.#options;
    const migrationId = record.migration?.id ?? 'none';
    const pair = this.#options.pair();
    return withPinned(pair, async (pinned) => {
      const { primary, mirror, keep } = pinned;
      if (mirror === null) throw conflict(store, 'prove', 'its mirror has just been detached');
      const { lastIndex } = primary.state();
      const by = caller.claim?.token;
      const mark = by ? `${by.lease}_${by.step}` : String(lastIndex);
      const name = `${migrationId}-${record.generation}-${mark}`;
      const keepReport = (report: EquivalenceReport) => this.#keepReport(name, report);
      const digestVersion = digestVersionOf(record.migration);
      const asked = { ...options, ...this.#stoppable(options), keepReport, digestVersion };
      const found = await this.#validation.compare(pair.engine, pinned, asked);
      const proof = makeProof({
        migrationId,
        generation: record.generation,
        source: { uris: primary.uris, digest: found.a },
        target: { uris: mirror.uris, digest: found.b },
        createdAt: found.at,
        readSince: found.readSince,
      });
      const file = `${name}.json`;
      await writeProof(store.files, join(store.directory.proofs, file), proof);
      this.#held = new HeldProof({ proof, lastIndex, since: keep(), pair });
      return { proof, file, bytesRead: found.bytesRead };
    });
  }

  #freezeSnapshot(options: TransferOptions = {}): Promise<boolean> {
    const { families, store, pair } = this.#options;
    return freezeSnapshot({ families, files: store.files, pair: pair() }, this.#stoppable(options));
  }

  /** @throws `snapshot.kept-elsewhere` */
  #requireOwnSnapshots(action: string): Promise<void> {
    const { families, store } = this.#options;
    const given = { files: store.files, families, replica: replicaText(store.replica), action };
    return this.#whileStill(() => requireOwnSnapshots(given, this.sides.primary));
  }

  /** A difference counts even if its report cannot be stored. */
  async #keepReport(name: string, report: EquivalenceReport): Promise<string> {
    const { files, directory } = this.#options.store;
    const file = `${name}-difference.json`;
    try {
      await writeReport(files, join(directory.proofs, file), report);
      return `report: ${file}`;
    } catch (error) {
      return `its report could not be saved: ${String(error)}`;
    }
  }

  /**
   * Makes the mirror the primary, in a pause whose length does not depend on the state's size: what
   * changed since the proof is compared, then the record is swapped (EQ-5). Dual write continues in
   * the other direction.
   *
   * Most of that is done before writers have to wait: the changes are compared, and the audit line,
   * the record and the stamps are made durable under temporary names. Writers wait only for the
   * last few entries, the renames of record, copy and stamps, and their syncs.
   * @param the digest of the proof to rely on; by default the last proof
   * @returns how long writers waited, in milliseconds
   * @throws `proof.stale` when there is none of this generation, or too much has changed since
   */
  async cutOver(digest?: string, caller = this.#byHand): Promise<number> {
    const held = this.#held;
    if (held?.pair !== this.#options.pair()) throw stale('there is none', digest ?? 'none');
    if (digest !== undefined && held.proof.source.digest !== digest) {
      throw stale(held.proof.source.digest, digest);
    }
    const loss = await this.#checks.mirrorLoss('names');
    if (loss !== null) throw stale(`invalid, because ${loss}`, held.proof.source.digest);
    await held.bringForward(this.#stoppable({}));
    const prepared = await this.#prepareCutover(held, caller);
    let pauseMs = 0;
    await this.#holdingSnapshots(async () => {
      if (held.lacksSnapshot) await held.bringForward(this.#stoppable({}));
      await this.#whileStill(async () => {
        const begun = performance.now();
        await this.#swap(prepared);
        pauseMs = performance.now() - begun;
      });
    });
    return pauseMs;
  }

  /** New snapshots wait, so that frequent ones cannot overtake `work`. Appends continue. */
  async #holdingSnapshots(work: () => Promise<void>): Promise<void> {
    const { snapshots } = this.#options.pair().engine;
    do await snapshots.ended();
    while (!(await snapshots.between(work)));
  }

  async #prepareCutover(held: HeldProof, caller: Caller): Promise<PreparedCutover> {
    const change = await this.#record.prepare('cutover', caller, (from) => swapped(from, held));
    return { held, caller, change };
  }

  async #swap({ held, caller, change }: PreparedCutover): Promise<void> {
    const { engine } = this.#options.pair();
    await held.requireSameSince(engine, barrierBytes);
    if (!(await this.#record.take(change))) {
      await this.#record.change('cutover', caller, (present) => swapped(present, held));
    }
    engine.swap();
    held.release();
    this.#held = null;
  }

  /**
   * Runs while writers wait and no snapshot is in progress. A snapshot being written finishes
   * first.
   */
  async #whileStill(work: () => Promise<void>): Promise<void> {
    const pair = this.#options.pair();
    const { instance, engine } = pair;
    for (let done = false; !done;) {
      await engine.snapshots.ended();
      done = await instance.runExclusive(() => {
        // After a failure nothing changes before the disk has been read again (LOG-8).
        instance.requireWritable('cut over');
        return engine.snapshots.between(work);
      });
    }
  }

  /**
   * After a cutover: ends dual write, durably. Then the previous primary is moved aside, or deleted
   * on request, and fences are put at its paths (CUT-8). Call it again after an interruption.
   * @returns the new location of each of its directories
   * @throws `record.conflict` before a cutover, `instance.locked`, `replica.storage-lost`,
   *   `mirror.location-missing`
   */
  async finalize(options: Finalizing, caller = this.#byHand): Promise<string[]> {
    const { families, store } = this.#options;
    const { deletes, parks = false, lost = false } = options;
    await this.#requireDispensable(caller, { depth: deletes ? 'read' : 'reopen', lost });
    const isKept = !deletes || (await this.#fileOnlyInSecond()) !== null;
    await this.#leave(parks ? 'mirror-park' : 'finalize', caller, ({ wasPrimary }) => {
      if (!wasPrimary) {
        throw conflict(store, 'finalize', 'it has not been cut over; "drop" removes a mirror');
      }
      if (parks) return { next: 'keep', why: 'rolled back' };
      return { next: isKept ? 'retire' : 'delete', why: 'finalized' };
    });
    if (parks) return parkFormer(store, families, { by: caller.by, lost });
    return settleFormer(store, families, caller.by, false, lost);
  }

  /**
   * Removes and deletes the mirror, or the remains of a failed mirror.
   * @throws as {@link finalize}
   */
  async drop(caller = this.#byHand, { lost = false } = {}): Promise<void> {
    const { families, store } = this.#options;
    await this.#requireDispensable(caller, { depth: 'read', lost });
    const file = await this.#fileOnlyInSecond();
    if (file !== null)
      throw fail('mirror.only-copy', { replica: replicaText(store.replica), file });
    const { mirror, former } = presentOf(store, await store.read());
    // Only a mirror in dual write is detached and kept.
    const wasWhole = mirror === null ? former?.next === 'keep' : mirror.stage === 'dual';
    await this.#leave('mirror-drop', caller, () => ({ next: 'delete', why: 'dropped' }));
    await settleFormer(store, families, caller.by, wasWhole, lost);
  }

  /**
   * Checks that the replica can do without its second instance, and that nothing else uses that
   * instance (CUT-11, CUT-13). Also runs when an interrupted deletion continues.
   */
  async #requireDispensable(
    caller: Caller,
    { depth, lost }: { readonly depth: Depth; readonly lost: boolean },
  ): Promise<void> {
    const { families, store } = this.#options;
    await this.#requireLeftClosed();
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    const second = record.mirror ?? record.former;
    if (second === null) return;
    // A file that changes would look damaged. If this fails, the check below decides.
    if (depth === 'read' && !isUnfinished(record)) await this.#freezeSnapshot().catch(() => {});
    if (isUnfinished(record)) await this.#checks.requireReopenable();
    else await this.#checks.requirePrimary(depth);
    if (!lost) await requireRecognised(store, families, second);
    await this.#requireLeftUnused();
  }

  async #fileOnlyInSecond(): Promise<string | null> {
    const { families, store } = this.#options;
    const record = presentOf(store, await store.read());
    return fileOnlyInSecond({ families, files: store.files, ...this.sides }, record);
  }

  /** @throws `instance.locked`: earlier writes to a failed mirror may still reach its files */
  async #requireLeftClosed(): Promise<void> {
    if (await within(this.#options.pair().engine.leftIsClosed, leftWithinMs)) return;
    const action = 'remove the mirror of';
    const instance = replicaText(this.#options.store.replica);
    const holder = 'this storage host, whose writes to it have not returned';
    throw fail('instance.locked', { action, instance, holder });
  }

  /**
   * The previous primary may still be used by the replica's process, which was configured with it.
   * @throws `snapshot.kept-elsewhere`; `instance.locked` while another process has files open there
   */
  async #requireLeftUnused(): Promise<void> {
    const { families, store } = this.#options;
    const { files } = store;
    const left = leftBy(presentOf(store, await store.read()));
    if (left?.wasPrimary !== true) return;
    const uris = urisNow(families, left.ref);
    const action = 'remove the previous primary of';
    const replica = replicaText(store.replica);
    await this.#whileStill(async () => {
      const index = this.sides.primary.state().snapshot?.lastIncludedIndex ?? 0n;
      await requireNoNewerSnapshot({ files, families, action, replica }, uris, index);
    });
    await requireClosed(ownPaths(families, uris), { action, replica });
  }

  /** Ends dual write. The same write of the record says what settleFormer does with the mirror. */
  async #leave(
    event: string,
    caller: Caller,
    become: (left: Pick<FormerMirror, 'wasPrimary'>) => Pick<FormerMirror, 'next' | 'why'>,
  ): Promise<void> {
    const { store, pair } = this.#options;
    const { engine } = pair();
    const before = presentOf(store, await store.read());
    requireCaller(before, caller.claim);
    if (leftBy(before) === null) return;
    let detached: Instance | null = null;
    await this.#whileStill(async () => {
      await this.#record.change(event, caller, (record) => {
        const left = leftBy(record);
        if (left === null) return record;
        const tag = record.migration?.id ?? `g${record.generation}`;
        const { ref, wasPrimary } = left;
        return { ...record, mirror: null, former: { ref, wasPrimary, tag, ...become(left) } };
      });
      if (engine.mirror !== null) detached = engine.detach();
      this.#held?.release();
      this.#held = null;
      this.#validation.forget();
    });
    await (detached as Instance | null)?.close();
  }

  get #byHand(): Caller {
    return { by: this.#options.by, claim: null };
  }
}

/** The mirror, or the remains of a failed mirror that has not been dropped. */
function leftBy({ mirror, former }: BindingRecord): MirrorState | FormerMirror | null {
  return mirror ?? (former?.next === 'keep' ? former : null);
}

/** Whether the second instance is not known to have been in dual write. */
function isUnfinished({ mirror, former }: BindingRecord): boolean {
  if (mirror !== null) return mirror.stage === 'bootstrapping';
  return former?.next === 'delete' && !former.wasPrimary;
}

/** @throws `proof.stale` when the record is of another generation than the proof */
function swapped(record: BindingRecord, { proof }: HeldProof): BindingRecord {
  if (record.generation !== proof.generation) {
    throw stale(`generation ${record.generation}`, `generation ${proof.generation}`);
  }
  assert(record.mirror?.stage === 'dual', 'a cutover is of a pair');
  const { ref, window } = record.mirror;
  const left: MirrorState = { stage: 'dual', ref: record.primary, wasPrimary: true, window };
  return { ...record, primary: ref, mirror: left };
}

function stale(required: string, given: string): Error {
  return fail('proof.stale', { present: required, given });
}
