/**
 * Changes of the record that names a replica's instances, each with the stamps of those instances
 * (CUT-2). If one of these writes fails, the record may name other sides than those that are being
 * written. Nothing more is then acknowledged until the store has been reopened from the record.
 */
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { requireCaller } from '../../storage/binding/migration/step-guard.ts';
import { prepareStamps, stampNamed } from '../../storage/binding/record/generation-stamp.ts';
import type {
  PreparedRecord,
  RecordChange,
  RecordStore,
} from '../../storage/binding/record/record-store.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { presentOf, type Caller } from './mirror-caller.ts';

type ChangeOfRecord = (record: BindingRecord) => BindingRecord;

/** A change for which everything that can be written in advance is on disk. */
export interface PreparedChange {
  readonly record: PreparedRecord;
  /** Renames the stamps into place. */
  readonly stamp: () => Promise<void>;
}

export class MirrorRecord {
  readonly #families: FamilyRegistry;
  readonly #store: RecordStore;
  readonly #pair: () => Pair;

  constructor(options: {
    readonly families: FamilyRegistry;
    readonly store: RecordStore;
    readonly pair: () => Pair;
  }) {
    this.#families = options.families;
    this.#store = options.store;
    this.#pair = options.pair;
  }

  /** Writes the record, then, durably, the stamps. @throws `record.conflict` */
  async change(event: string, caller: Caller, change: ChangeOfRecord): Promise<void> {
    const { instance } = this.#pair();
    let isBegun = false;
    try {
      const written = await this.#store.locked(async ({ record, write }) => {
        const changed = this.#changeOf(event, caller, { present: record, change });
        if (event === 'dual-begin') await this.#stampJoining(changed.next);
        isBegun = true;
        return write(changed);
      });
      await stampNamed({ files: this.#store.files, families: this.#families, record: written });
    } catch (error) {
      if (isBegun) instance.poison(error);
      throw error;
    }
  }

  async prepare(event: string, caller: Caller, change: ChangeOfRecord): Promise<PreparedChange> {
    const record = await this.#store.prepare((present) =>
      this.#changeOf(event, caller, { present, change }),
    );
    const { files } = this.#store;
    const stamp = await prepareStamps({ files, families: this.#families, record: record.record });
    return { record, stamp };
  }

  /** Commits a prepared change, as {@link change} does. False if the record has changed since. */
  async take({ record, stamp }: PreparedChange): Promise<boolean> {
    const { instance } = this.#pair();
    try {
      if (!(await this.#store.take(record))) return false;
      await stamp();
      return true;
    } catch (error) {
      instance.poison(error);
      throw error;
    }
  }

  /**
   * Stamps a mirror before the record names it, with the present generation. Otherwise a failure of
   * the primary's disk in between would leave a mirror with every write that cannot be promoted.
   */
  async #stampJoining({ replica, generation, mirror }: RecordChange['next']): Promise<void> {
    if (!mirror) return;
    const record = { replica, generation: generation - 1, primary: mirror.ref, mirror: null };
    await stampNamed({
      files: this.#store.files,
      families: this.#families,
      record,
      made: mirror.ref,
    });
  }

  #changeOf(
    event: string,
    caller: Caller,
    { present, change }: { present: BindingRecord | null; change: ChangeOfRecord },
  ): RecordChange {
    const current = presentOf(this.#store, present);
    requireCaller(current, caller.claim);
    const next = { ...change(current), generation: current.generation + 1 };
    const details = { primary: next.primary.uris, mirror: next.mirror?.ref.uris ?? null };
    return { next, audit: { event, by: caller.by, details } };
  }
}
