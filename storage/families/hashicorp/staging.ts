/**
 * Imports into a Raft directory, by the same writes as mutations, with a commit at each checkpoint.
 * The marker names the checkpoint, and a resumed import cuts the log back to it.
 */
import { assert, fail } from '../../../core/errors.ts';
import type {
  FamilyLimits,
  InstanceUris,
  PreparedSnapshot,
  RaftMeta,
  SnapshotMeta,
  SnapshotWriter,
  StagingInstance,
  StagingProgress,
} from '../../contracts.ts';
import { lastIndexOf, type EntryBatch } from '../../entry-batch.ts';
import { removeStagingMarker, writeStagingMarker } from '../../files/staging-marker.ts';
import { checkIndex, checkLimits } from '../../mutation-plan.ts';
import type { TimeFormat } from '../../time-format.ts';
import { emptyAt, type RaftDirectory, type RaftPlace } from './raft-directory.ts';
import type { LogRange } from './raft-store.ts';

export interface RaftStagingOptions {
  readonly uris: InstanceUris;
  readonly place: RaftPlace;
  readonly limits: FamilyLimits;
  readonly directory: RaftDirectory;
  readonly progress: StagingProgress | null;
  /** What the directory holds. */
  readonly range: LogRange;
  /** Closes the store, and then releases the locks. */
  readonly release: () => Promise<void>;
}

export class RaftStaging implements StagingInstance {
  readonly uris: InstanceUris;
  progress: StagingProgress | null;
  readonly #options: RaftStagingOptions;
  readonly #limited: { readonly family: string; readonly limits: FamilyLimits };
  #range: LogRange;
  #meta: RaftMeta;
  #snapshot: PreparedSnapshot | null = null;
  #isClosed = false;
  /** After a failed write, this handle makes nothing durable (LOG-8). */
  #poison: Error | null = null;

  constructor(options: RaftStagingOptions) {
    ({ uris: this.uris, progress: this.progress, range: this.#range } = options);
    this.#options = options;
    this.#limited = { family: options.place.format.name, limits: options.limits };
    this.#meta = options.directory.state.meta;
  }

  async setTimeFormat(ofSource: TimeFormat): Promise<void> {
    const { files, format, uri } = this.#options.place;
    const wanted = uri.timeFormat ?? ofSource;
    await this.#writing('import into', async (directory) => {
      const staged = (await directory.timeFormat()) ?? 'long';
      if (format.needsTimeFormat === true && this.progress !== null && staged !== wanted) {
        // The checkpoint goes first, so that no crash leaves it beside the new format.
        await writeStagingMarker(files, uri.directory, { family: format.name, progress: null });
        this.progress = null;
      }
      await directory.setTimeFormat(wanted);
    });
  }

  async begin(firstIndex: bigint): Promise<void> {
    checkIndex(this.#limited, firstIndex);
    this.#range = emptyAt(firstIndex);
    await this.#writing('import into', ({ store }) => store.keep(this.#range));
  }

  async append(batch: EntryBatch): Promise<void> {
    const { first, last } = this.#range;
    const after = batch.firstIndex - 1n;
    if (after !== last) throw fail('log.gap', { instance: this.uris.log, last, after });
    checkLimits(this.#limited, batch);
    await this.#writing('import into', (directory) => directory.append(batch));
    this.#range = { first, last: lastIndexOf(batch) };
  }

  async setMeta(meta: RaftMeta): Promise<void> {
    this.#options.limits.form?.meta(meta);
    await this.#writing('import into', async () => void (this.#meta = meta));
  }

  async snapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    const writer = await this.#writing('import into', ({ snapshots }) => snapshots.begin(meta));
    return {
      file: (...given) => this.#writing('import into', () => writer.file(...given)),
      prepare: () =>
        this.#writing('import into', async () => {
          const prepared = await writer.prepare();
          await this.#snapshot?.abort();
          return (this.#snapshot = prepared);
        }),
      abort: () => writer.abort(),
    };
  }

  async checkpoint(progress: StagingProgress): Promise<void> {
    const { files, format, uri } = this.#options.place;
    assert(
      progress.firstIndex === this.#range.first && progress.lastIndex === this.#range.last,
      'a checkpoint names exactly the entries given so far',
    );
    await this.#writing('checkpoint', async (directory) => {
      await this.#commit(directory);
      await writeStagingMarker(files, uri.directory, { family: format.name, progress });
    });
  }

  async publish(): Promise<void> {
    const { files, format, uri } = this.#options.place;
    await this.#writing('publish', async (directory) => {
      await this.#commit(directory);
      // Without the note, guessed times would pass for the program's own (FAM-15).
      const isGuessed = format.needsTimeFormat === true && (await directory.timeFormat()) === null;
      if (!isGuessed || directory.store.range === null) directory.dropNeedlessNote();
      await directory.commit();
      await removeStagingMarker(files, uri.directory);
    });
    await this.close();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#options.release();
  }

  async #commit(directory: RaftDirectory): Promise<void> {
    if (this.#snapshot !== null) await directory.snapshots.publish(this.#snapshot);
    this.#snapshot = null;
    directory.setMeta(this.#meta, this.#range.first);
    await directory.commit();
  }

  async #writing<Result>(
    action: string,
    work: (directory: RaftDirectory) => Promise<Result>,
  ): Promise<Result> {
    const instance = this.uris.log;
    if (this.#isClosed) throw fail('instance.closed', { action, instance });
    const cause = this.#poison;
    if (cause !== null)
      throw fail('instance.poisoned', { instance, cause: cause.message }, { cause });
    try {
      return await work(this.#options.directory);
    } catch (error) {
      this.#poison ??= error instanceof Error ? error : new Error(String(error));
      throw error;
    }
  }
}
