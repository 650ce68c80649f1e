/**
 * The second instance of a replica that is being written: it is bootstrapped while writes continue,
 * kept equal by dual write, and proven equal. Then the replica can cut over to it, and back.
 *
 *     single(A) → bootstrapping(A, B) → dual(A→B) ⇄ dual(B→A) → single(B)
 *
 * Each change of the record is durable before it takes effect. The work between two changes can be
 * interrupted anywhere and requested again.
 */
import pLimit from 'p-limit';

import { assert, fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { settleFormer } from '../../storage/binding/locations/former-mirror.ts';
import { requireNoStrays } from '../../storage/binding/locations/other-files.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import type { Instance, InstanceUris } from '../../storage/contracts.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import { SideChecks } from '../disk-checks/side-checks.ts';
import { carrySideFiles } from '../side-files/carry-side-files.ts';
import { requireNothingUncarried } from '../side-files/uncarried-files.ts';
import { freezeSnapshot } from './freeze-snapshot.ts';
import { MirrorBootstrap } from './mirror-bootstrap.ts';
import { conflict, presentOf, type Caller } from './mirror-caller.ts';
import type { LiveMirrorOptions, MirrorContext } from './mirror-context.ts';
import { cutOverToMirror } from './mirror-cutover.ts';
import { MirrorProver, type ProofOnFile } from './mirror-prover.ts';
import { MirrorRecord } from './mirror-record.ts';
import { MirrorRemoval, type FinalizeOptions } from './mirror-removal.ts';
import { withFreshCuts } from './overtaken-cuts.ts';
import { whileWritersWait } from './pair-barriers.ts';
import type { Validated, ValidateOptions } from './pair-validation.ts';
import { nameMirror } from './reserve-mirror.ts';

export type { LiveMirrorOptions, ProofOnFile };

export class LiveMirror {
  readonly #context: MirrorContext;
  readonly #prover: MirrorProver;
  readonly #removal: MirrorRemoval;
  /** One operation at a time: each begins with the state that the previous one left. */
  readonly #operations = pLimit(1);
  readonly #stopping = new AbortController();

  constructor(options: LiveMirrorOptions) {
    const { families, store, pair } = options;
    const whileStill = (work: () => Promise<void>) => whileWritersWait(pair(), work);
    const isIntact = async (): Promise<boolean> =>
      (await this.#context.checks.mirrorLoss('reopen')) === null;
    this.#context = {
      ...options,
      records: new MirrorRecord(options),
      checks: new SideChecks({ ...options, whileStill, signal: this.#stopping.signal }),
      stoppable: (given) => this.#stoppable(given),
      carry: () => carrySideFiles({ families, store, pair: pair(), isIntact }),
      freeze: (given = {}) =>
        freezeSnapshot({ families, files: store.files, pair: pair() }, this.#stoppable(given)),
    };
    this.#prover = new MirrorProver(this.#context);
    this.#removal = new MirrorRemoval(this.#context, this.#prover);
  }

  /** Why the replica cannot rely on its primary, although that is open; null if it can. */
  primaryLoss(): Promise<string | null> {
    return this.#context.checks.primaryLoss();
  }

  /**
   * Returns the primary's loss as far as earlier checks have shown it, or null if they found none.
   * It reads nothing.
   */
  get knownLoss(): string | null {
    return this.#context.checks.knownLoss;
  }

  /** Both instances in their current roles. */
  get sides(): { readonly primary: Instance; readonly mirror: Instance | null } {
    const { primary, mirror } = this.#context.pair().engine;
    return { primary, mirror };
  }

  /** The last validation of the current pair; null without one. */
  get lastValidation(): Validated | null {
    return this.#prover.lastValidation;
  }

  /** Whether a cutover could use the last proof, as far as is known without a barrier. */
  holdsProof({ generation }: BindingRecord): boolean {
    const held = this.#prover.heldProof;
    return held?.proof.generation === generation && !held.isVoid;
  }

  /** Runs operations one after the other: operators and agents may request several at once. */
  inTurn<Result>(operation: () => Promise<Result>): Promise<Result> {
    return this.#operations(() => {
      this.#stopping.signal.throwIfAborted();
      return operation();
    });
  }

  /** Starts nothing new, and aborts a running copy or proof. Resolves when everything has ended. */
  async stop(): Promise<void> {
    const instance = replicaText(this.#context.store.replica);
    this.#stopping.abort(fail('instance.closed', { action: 'change the mirror of', instance }));
    await this.#operations(() => {});
  }

  #stoppable({ signal, ...options }: TransferOptions): TransferOptions {
    const stopping = this.#stopping.signal;
    const { giveWay } = this.#context;
    return { ...options, giveWay, signal: signal ? AbortSignal.any([signal, stopping]) : stopping };
  }

  /** Records `uris` as the future mirror, unless that is recorded already (reserve-mirror.ts). */
  async begin(uris: InstanceUris, caller = this.#byHand): Promise<void> {
    const { families, store } = this.#context;
    const next = (await store.read())?.former?.next;
    if (next === 'delete') await this.drop(caller);
    else await settleFormer(store, families, caller.by);
    await requireNoStrays({ families, files: store.files }, this.sides.primary.uris);
    await nameMirror(this.#context, uris, caller);
  }

  /**
   * Copies a cut, catches up in rounds, and begins dual write (mirror-bootstrap.ts). Does nothing
   * if dual write has begun.
   */
  async bootstrap(options: TransferOptions = {}, caller = this.#byHand): Promise<void> {
    const { families, store, pair } = this.#context;
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    const { mirror } = record;
    if (mirror === null) throw conflict(store, 'bootstrap', 'it has no mirror');
    if (mirror.stage === 'dual') return;
    const uris = urisNow(families, mirror.ref);
    const joined = () =>
      this.#context.records.change('dual-begin', caller, (current) => {
        assert(current.mirror !== null, 'a mirror that joins is named');
        const { window } = this.#context.pair().engine;
        return { ...current, mirror: { ...current.mirror, stage: 'dual', window } };
      });
    const { digestElsewhere } = this.#context;
    const places = { families, files: store.files, uris };
    const beforeChange = (): Promise<void> =>
      requireNothingUncarried({ families, store, primary: this.sides.primary });
    const checks = {
      digestElsewhere,
      beforeChange,
      beforeDiscard: () => this.#context.checks.requireReopenable().then(beforeChange),
    };
    await this.#context.carry();
    await beforeChange();
    await new MirrorBootstrap({ ...places, ...checks, pair: pair(), joined }).run(
      this.#stoppable(options),
    );
  }

  /**
   * Validates both sides and returns the proof (see {@link MirrorProver.prove}). It takes another
   * cut if the node overtakes one.
   */
  prove(options: ValidateOptions = {}, caller = this.#byHand): Promise<ProofOnFile> {
    return withFreshCuts(this.sides.primary.uris.log, () => this.#prover.prove(options, caller));
  }

  /** Makes the mirror the primary. See {@link cutOverToMirror}. */
  cutOver(digest?: string, caller = this.#byHand): Promise<number> {
    return cutOverToMirror(this.#context, this.#prover, { digest, caller });
  }

  /** Ends dual write after a cutover. See {@link MirrorRemoval.finalize}. */
  finalize(options: FinalizeOptions, caller = this.#byHand): Promise<string[]> {
    return this.#removal.finalize(options, caller);
  }

  /** Removes and deletes the mirror. See {@link MirrorRemoval.drop}. */
  drop(caller = this.#byHand, { lost = false } = {}): Promise<void> {
    return this.#removal.drop(caller, { lost });
  }

  get #byHand(): Caller {
    return { by: this.#context.by, claim: null };
  }
}
