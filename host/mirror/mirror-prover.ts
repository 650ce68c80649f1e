/** Proves that both sides of a pair are equal, and holds the last proof for a cutover. */
import { join } from 'node:path';

import { fail, hasCode } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import type { EquivalenceReport } from '../../schemas/equivalence-report.ts';
import type { Proof } from '../../schemas/proof.ts';
import { requireNoStrays } from '../../storage/binding/locations/other-files.ts';
import { digestVersionOf } from '../../storage/binding/migration/migration-history.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import { makeProof, writeProof, writeReport } from '../../storage/equivalence/proof.ts';
import { withPinned } from '../../storage/replication/pinned-pair.ts';
import { isUnreadable } from '../disk-checks/lost-state.ts';
import { requireOwnSnapshots } from '../replicas/external-snapshots.ts';
import { HeldProof } from './incremental-proof.ts';
import { conflict, presentOf, type Caller } from './mirror-caller.ts';
import type { MirrorContext } from './mirror-context.ts';
import { checkSnapshots } from './pair-barriers.ts';
import { PairValidation, type Validated, type ValidateOptions } from './pair-validation.ts';

/** A proof, and its file's name within `proofs/`. */
export interface ProofOnFile {
  readonly proof: Proof;
  readonly file: string;
  /** The bytes read from both sides for this proof. */
  readonly bytesRead: number;
}

export class MirrorProver {
  readonly #context: MirrorContext;
  readonly #validation: PairValidation;
  #held: HeldProof | null = null;

  constructor(context: MirrorContext) {
    this.#context = context;
    const { fullValidationEverySeconds: fullEverySeconds, store } = context;
    this.#validation = new PairValidation({ fullEverySeconds, now: () => store.now() });
  }

  /** The last proof. Null if there is none, or if the pair has been reopened since. */
  get heldProof(): HeldProof | null {
    return this.#held?.pair === this.#context.pair() ? this.#held : null;
  }

  /** The last validation of the current pair; null without one. */
  get lastValidation(): Validated | null {
    return this.#validation.lastOf(this.#context.pair().engine);
  }

  releaseProof(): void {
    this.#held?.release();
    this.#held = null;
  }

  /** Forgets what was validated, so the next validation reads everything again. */
  forgetValidations(): void {
    this.#validation.forget();
  }

  /**
   * Reads both instances back at one cut while writes continue, except for what an earlier
   * validation has read (pair-validation.ts).
   * @returns the proof that they were equal there
   * @throws `state.different`, also if the mirror has lost something; `replica.storage-lost` if the
   *   primary has; `image.source-changed` if the cut was rewritten meanwhile: then
   *   try again
   */
  async prove(options: ValidateOptions, caller: Caller): Promise<ProofOnFile> {
    const { store } = this.#context;
    const record = presentOf(store, await store.read());
    requireCaller(record, caller.claim);
    if (record.mirror?.stage !== 'dual')
      throw conflict(store, 'prove', 'it has no mirror in dual write');
    // A rollback needs a proof whatever the process does with its snapshots and files.
    if (!record.mirror.wasPrimary) await this.#requireAllCopied('prove');
    this.releaseProof();
    const loss = await this.#context.checks.mirrorLoss('reopen');
    if (loss !== null) {
      this.#validation.forget();
      throw fail('state.different', { summary: `the mirror has lost data: ${loss}` });
    }
    try {
      await this.#context.freeze(options);
      await this.#context.carry();
      return await this.#compare(record, options, caller);
    } catch (error) {
      if (!isUnreadable(error) && !hasCode(error, 'state.different')) throw error;
      // The caller will give the mirror up, so the fault must not be the primary's.
      await this.#context.checks.requirePrimary('read');
      throw error;
    }
  }

  #compare(record: BindingRecord, options: ValidateOptions, caller: Caller): Promise<ProofOnFile> {
    const { store } = this.#context;
    const migrationId = record.migration?.id ?? 'none';
    const pair = this.#context.pair();
    return withPinned(pair, async (pinned) => {
      const { primary, mirror, keep } = pinned;
      if (mirror === null) throw conflict(store, 'prove', 'its mirror has just been detached');
      // A failed write may have reached only one side, and that is no fault of the other.
      pair.instance.requireWritable('validate');
      const { lastIndex } = primary.state();
      const by = caller.claim?.token;
      const mark = by ? `${by.lease}_${by.step}` : String(lastIndex);
      const name = `${migrationId}-${record.generation}-${mark}`;
      const keepReport = (report: EquivalenceReport) => this.#keepReport(name, report);
      const digestVersion = digestVersionOf(record.migration);
      const asked = { ...options, ...this.#context.stoppable(options), keepReport, digestVersion };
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

  /**
   * Checks that the primary has no file or snapshot that the copy would omit.
   * @throws `instance.stray-file`, `snapshot.kept-elsewhere`
   */
  async #requireAllCopied(action: string): Promise<void> {
    const { families, store } = this.#context;
    const given = { files: store.files, families, replica: replicaText(store.replica), action };
    await requireNoStrays(given, this.#context.pair().engine.primary.uris);
    await checkSnapshots(this.#context.pair(), () =>
      requireOwnSnapshots(given, this.#context.pair().engine.primary),
    );
  }

  /** Stores the report of a difference. A difference counts even if its report cannot be stored. */
  async #keepReport(name: string, report: EquivalenceReport): Promise<string> {
    const { files, directory } = this.#context.store;
    const file = `${name}-difference.json`;
    try {
      await writeReport(files, join(directory.proofs, file), report);
      return `report: ${file}`;
    } catch (error) {
      return `its report could not be saved: ${String(error)}`;
    }
  }
}
