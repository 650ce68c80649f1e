/** Writes one snapshot's tree and makes all of it durable. The store publishes it. */
import { dirname, join } from 'node:path';

import { fail } from '../../../../core/errors.ts';
import { decodeFileMeta } from '../../../braft-payloads/configuration.ts';
import type { FileOrigin, SnapshotFileName, SnapshotMeta } from '../../../contracts.ts';
import { auxiliaryToJson, writeSealed } from '../../../files/checksummed-json.ts';
import type { FileLayer, FileOpenMode } from '../../../files/file-layer.ts';
import { fillFile } from '../../../snapshots/fill-file.ts';
import { SnapshotDirectories } from '../../../snapshots/snapshot-directories.ts';
import { nameOf, pathsThatAre } from '../../../snapshots/snapshot-listing.ts';
import { hasContent, requireNoBytes, SnapshotPaths } from '../../../snapshots/snapshot-path.ts';
import { encodeSnapshotTable } from '../format/messages.ts';
import { writeProtobufFile } from '../format/protobuf-file.ts';
import { writeSnapshotTag } from './prepared-snapshot.ts';
import {
  localPathProblem,
  snapshotAbsentFormat,
  snapshotAbsentName,
  snapshotAuxiliaryFormat,
  snapshotAuxiliaryName,
  snapshotTableName,
  type StoredSnapshot,
} from './snapshot-directory.ts';
import { listedFiles } from './snapshot-files.ts';

export interface SnapshotWriterOptions {
  readonly files: FileLayer;
  /** An empty directory. */
  readonly path: string;
  readonly meta: SnapshotMeta;
  /** False once another writer has taken the directory. */
  readonly isCurrent: () => boolean;
}

export class LocalSnapshotWriter {
  readonly #options: SnapshotWriterOptions;
  readonly #paths = new SnapshotPaths();
  readonly #directories: SnapshotDirectories;
  readonly #written: SnapshotFileName[] = [];

  constructor(options: SnapshotWriterOptions) {
    this.#options = options;
    this.#directories = new SnapshotDirectories(options.files, options.path);
  }

  /** @throws `snapshot.invalid-path`, `limit.exceeded` */
  async file(
    file: SnapshotFileName,
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    origin?: FileOrigin,
  ): Promise<void> {
    const { path } = file;
    this.#requireCurrent();
    requireFit(file);
    const mode = this.#paths.addFile(file) ? 'create' : 'create-exclusive';
    if (file.listing !== 'absent') await this.#directories.makeFor(path);
    if (!hasContent(file)) await requireNoBytes(path, bytes);
    else await this.#write(join(this.#options.path, path), mode, bytes, origin);
    this.#written.push(nameOf(file));
  }

  /** Adds a file that is in the directory already, and durable. @throws as {@link file} */
  adopt(file: SnapshotFileName): void {
    requireFit(file);
    this.#written.push(nameOf(file));
  }

  #requireCurrent(): void {
    if (this.#options.isCurrent()) return;
    throw fail('instance.closed', { action: 'write snapshot in', instance: this.#options.path });
  }

  async #write(
    path: string,
    mode: FileOpenMode,
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    origin?: FileOrigin,
  ): Promise<void> {
    const file = await this.#options.files.open(path, mode);
    try {
      await fillFile(file, bytes, { origin });
    } finally {
      await file.close();
    }
  }

  /** Everything durable, with the table that makes it a snapshot. */
  async prepare(tag: string | null): Promise<StoredSnapshot> {
    this.#requireCurrent();
    const { files, path, meta } = this.#options;
    await this.#directories.sync();
    if (meta.auxiliary.size > 0) {
      const value = auxiliaryToJson(meta.auxiliary);
      await writeSealed(files, join(path, snapshotAuxiliaryName), {
        format: snapshotAuxiliaryFormat,
        value,
      });
    }
    const absent = pathsThatAre('absent', this.#written);
    if (absent.length > 0) {
      const sealed = { format: snapshotAbsentFormat, value: absent };
      await writeSealed(files, join(path, snapshotAbsentName), sealed);
    }
    const listed = listedFiles(this.#written);
    const table = listed.map((file) => ({
      name: Buffer.from(file.path),
      fileMeta: file.userMeta === null ? null : Buffer.from(file.userMeta),
    }));
    const message = encodeSnapshotTable({ meta, files: table });
    await writeProtobufFile(files, join(path, snapshotTableName), message);
    if (tag !== null) await writeSnapshotTag(files, path, tag);
    await files.syncDirectory(dirname(path));
    return { path, meta, files: listed, absent: new Set(absent) };
  }
}

function requireFit({ path, userMeta }: SnapshotFileName): void {
  const reason = localPathProblem(path);
  if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
  // braft keeps a LocalFileMeta for each file, and could not load other bytes.
  if (userMeta === null || decodeFileMeta(userMeta) !== null) return;
  throw fail('limit.exceeded', {
    family: 'local',
    what: "a snapshot file's user metadata",
    limit: "braft's LocalFileMeta",
    actual: `that of "${path}" is not`,
  });
}
