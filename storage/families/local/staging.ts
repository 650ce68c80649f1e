/**
 * The staging of a local instance. While the marker is in the log directory, Quorumshift does not
 * treat it as an instance. Until `log_meta` exists, which is written last, braft sees an empty log.
 * Segments are as braft would have rolled them, and all are closed at the end, so that their names
 * allow a length check.
 */
import { join } from 'node:path';

import { assert, fail, hasCode } from '../../../core/errors.ts';
import type {
  InstanceUris,
  PreparedSnapshot,
  RaftMeta,
  SnapshotMeta,
  SnapshotWriter,
  StagingInstance,
  StagingProgress,
} from '../../contracts.ts';
import type { EntryBatch } from '../../entry-batch.ts';
import {
  metaFromJson,
  metaToJson,
  readSealed,
  writeSealed,
  type MetaJson,
} from '../../files/checksummed-json.ts';
import { removeTree } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { removeStagingMarker, writeStagingMarker } from '../../files/staging-marker.ts';
import { writeTimeFormat } from '../../files/time-format-file.ts';
import { checkLimits, checkVote } from '../../mutation-plan.ts';
import type { TimeFormat } from '../../time-format.ts';
import { metaAddress, type OpenLocalOptions } from './engine.ts';
import { encodeLogMeta } from './format/messages.ts';
import { writeProtobufFile } from './format/protobuf-file.ts';
import { logMetaName } from './format/segment-name.ts';
import { StagedLog } from './log/staged-log.ts';
import {
  auxiliaryMetaName,
  isStoredAs,
  loadMeta,
  MetaStore,
  type MetaAddress,
} from './metadata/meta-store.ts';
import { raftMetaPath } from './paths.ts';
import { snapshotIndex, temporaryName } from './snapshots/snapshot-directory.ts';
import { noSnapshots, SnapshotStore } from './snapshots/snapshot-store.ts';

/** Metadata that waits for publishing, where it goes to a LevelDB shared with other groups. */
const stagedMetaName = 'quorumshift-staged-meta';
/**
 * The same, written when the group's key was found free, right before it is taken. That the key
 * has this term and vote does not say whose it is: members of one group mostly agree on both.
 */
const claimName = 'quorumshift-claimed-meta';
const stagedMetaFormat = 'quorumshift-staged-meta/1';

export class LocalStaging implements StagingInstance {
  readonly uris: InstanceUris;
  readonly progress: StagingProgress | null;
  readonly wantsPayloadCrc32c = true;
  readonly #options: OpenLocalOptions;
  readonly #log: StagedLog;
  #closed = false;

  private constructor(options: OpenLocalOptions, log: StagedLog, progress: StagingProgress | null) {
    this.#options = options;
    this.#log = log;
    this.uris = options.uris;
    this.progress = progress;
  }

  /** The directory is locked and has its marker. Truncates it to the checkpoint. */
  static async resume(
    options: OpenLocalOptions,
    progress: StagingProgress | null,
  ): Promise<LocalStaging> {
    const { files, places, maxSegmentBytes } = options;
    // Left by an unfinished publish. With it, braft would treat what follows as a complete log.
    await removeTree(files, join(places.log, logMetaName));
    if (progress === null) await forgetAll(options);
    const log = new StagedLog({ files, directory: places.log, maxSegmentBytes });
    await log.resume(progress);
    return new LocalStaging(options, log, progress);
  }

  async setTimeFormat(format: TimeFormat): Promise<void> {
    this.#requireOpen('import into');
    await writeTimeFormat(this.#options.files, this.#options.places.log, format);
  }

  async begin(firstIndex: bigint): Promise<void> {
    this.#requireOpen('import into');
    const { limits, family } = this.#options;
    if (firstIndex < limits.minIndex || firstIndex > limits.maxIndex) {
      const limit = `within ${limits.minIndex}..${limits.maxIndex}`;
      throw fail('limit.exceeded', { family, what: 'an index', limit, actual: firstIndex });
    }
    this.#log.begin(firstIndex);
  }

  async append(batch: EntryBatch): Promise<void> {
    this.#requireOpen('import into');
    const { lastIndex } = this.#log;
    if (batch.firstIndex !== lastIndex + 1n) {
      const after = batch.firstIndex - 1n;
      throw fail('log.gap', { instance: this.uris.log, last: lastIndex, after });
    }
    checkLimits(this.#options, batch);
    await this.#log.append(batch);
  }

  async setMeta(meta: RaftMeta): Promise<void> {
    this.#requireOpen('import into');
    checkVote(this.#options, meta);
    const { files, places } = this.#options;
    if (places.meta.database === null) return this.#saveMeta(meta);
    await writeMeta(files, join(places.log, stagedMetaName), meta);
  }

  async #saveMeta(meta: RaftMeta): Promise<void> {
    const { files, places } = this.#options;
    const { database } = places.meta;
    const store = await MetaStore.open(metaAddress(this.#options));
    try {
      // No fence covers a shared store. The same term and vote are those of an interrupted publish.
      if (database !== null && store.holdsOtherThan(meta)) {
        const actual = `${database} holds another term or vote of group ${this.uris.groupId}`;
        throw fail('instance.not-empty', { action: 'publish', instance: this.uris.log, actual });
      }
      if (database !== null && store.loaded.stable === null) {
        await writeMeta(files, join(places.log, claimName), meta);
      }
      await store.save(meta);
    } finally {
      await store.close();
    }
  }

  async snapshot(meta: SnapshotMeta): Promise<SnapshotWriter> {
    this.#requireOpen('import into');
    const { files, places } = this.#options;
    if (places.snapshot === null) return noSnapshots.begin(meta);
    const store = new SnapshotStore({ files, directory: places.snapshot, current: null });
    const writer = await store.begin(meta);
    return {
      keepsListing: true,
      file: (...given) => writer.file(...given),
      prepare: () => publishAlone(store, writer),
      abort: () => writer.abort(),
    };
  }

  async checkpoint(progress: StagingProgress): Promise<void> {
    this.#requireOpen('checkpoint');
    const { files, places, family } = this.#options;
    const { firstIndex, lastIndex } = this.#log;
    assert(progress.lastIndex === lastIndex, 'a checkpoint names the last entry given');
    assert(progress.firstIndex === firstIndex, 'a checkpoint names the first index');
    await this.#log.sync();
    await writeStagingMarker(files, places.log, { family, progress });
  }

  async publish(): Promise<void> {
    this.#requireOpen('publish');
    const { files, places } = this.#options;
    await this.#log.finish();
    if (places.snapshot !== null) {
      await removeTree(files, join(places.snapshot, temporaryName));
      await files.syncDirectory(places.snapshot);
    }
    await this.#publishMeta();
    const message = encodeLogMeta(this.#log.firstIndex);
    await writeProtobufFile(files, join(places.log, logMetaName), message);
    await removeTree(files, join(places.log, stagedMetaName));
    await removeStagingMarker(files, places.log);
    // Last, because as long as the marker exists, a resumed import removes log_meta again.
    if (places.meta.database !== null) await removeTree(files, join(places.log, claimName));
    await this.close();
  }

  async #publishMeta(): Promise<void> {
    const { files, places } = this.#options;
    const meta = await readMeta(files, join(places.log, stagedMetaName));
    if (meta !== null) await this.#saveMeta(meta);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#log.close();
    await this.#options.release();
  }

  #requireOpen(action: string): void {
    if (this.#closed) throw fail('instance.closed', { action, instance: this.uris.log });
  }
}

async function readMeta(files: FileLayer, path: string): Promise<RaftMeta | null> {
  // It has the shape that writeMeta wrote, because its checksum is correct.
  const json = (await readSealed(files, path, stagedMetaFormat)) as MetaJson | null;
  return json && metaFromJson(json);
}

function writeMeta(files: FileLayer, path: string, meta: RaftMeta): Promise<void> {
  return writeSealed(files, path, { format: stagedMetaFormat, value: metaToJson(meta) });
}

/** Whether the group's key in a shared LevelDB is what a publish at these paths has written. */
export async function hasPublishedMeta(address: MetaAddress): Promise<boolean> {
  const { files, places } = address;
  if (places.meta.database === null) return false;
  if ((await files.stat(places.log))?.kind !== 'directory') return false;
  if ((await files.stat(join(places.log, logMetaName))) !== null) return true;
  try {
    const claimed = await readMeta(files, join(places.log, claimName));
    if (claimed === null) return false;
    const { stable } = await loadMeta(address, null);
    return stable !== null && isStoredAs(claimed, stable);
  } catch (error) {
    // A damaged file proves nothing, and must not prevent discarding the directory.
    if (hasCode(error, 'data.corrupt') || hasCode(error, 'meta.conflict')) return false;
    throw error;
  }
}

/** Metadata and snapshots of an attempt that reached no checkpoint. */
async function forgetAll({ files, places }: OpenLocalOptions): Promise<void> {
  await removeTree(files, join(places.log, stagedMetaName));
  const meta = places.meta.directory ?? places.log;
  if (places.meta.directory !== null) await removeTree(files, raftMetaPath(places.meta.directory));
  await removeTree(files, join(meta, auxiliaryMetaName));
  await files.syncDirectory(meta);
  if (places.snapshot === null) return;
  for (const name of await files.list(places.snapshot)) {
    if (snapshotIndex(name) !== null) await removeTree(files, join(places.snapshot, name));
  }
  await files.syncDirectory(places.snapshot);
}

async function publishAlone(
  store: SnapshotStore,
  writer: SnapshotWriter,
): Promise<PreparedSnapshot> {
  const prepared = await writer.prepare();
  await store.publishAlone(prepared);
  return prepared;
}
