/**
 * Snapshots of the engine families: files on disk, named by the database.
 *
 *     <instance>/snapshots/<id>/tree/<path of the file>
 *     <instance>/snapshots/<id>/prepared.json            its record, if it has a tag
 *
 * The database's record of the published snapshot holds its id, metadata, and each file's path,
 * size and CRC-32. Preparing a snapshot makes a new tree durable under an id of its own. Publishing
 * it changes the record, in the transaction of the whole mutation.
 *
 * A tree that the record does not name was never published, or was replaced. It is removed after
 * the commit, when its last reader closes, or at the next opening for writing (LOG-7). Only a tree
 * that was prepared with a tag is kept then, because recovery may publish it (DUAL-7).
 */
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';

import { assert, fail, hasCode } from '../../core/errors.ts';
import type {
  FileOrigin,
  FoundSnapshot,
  PreparedSnapshot,
  SnapshotFile,
  SnapshotFileName,
  SnapshotMeta,
  SnapshotReader,
  SnapshotWriter,
} from '../contracts.ts';
import { encodePreparedTree } from '../engines/engine-records.ts';
import {
  isErrno,
  makeDirectories,
  readWhole,
  removeTree,
  writeDurably,
} from '../files/durable-files.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { fillFile } from './fill-file.ts';
import { restoreSnapshotsDirectory, SnapshotDirectories } from './snapshot-directories.ts';
import { nameOf } from './snapshot-listing.ts';
import { byPathBytes, hasContent, requireNoBytes, SnapshotPaths } from './snapshot-path.ts';
import type { SnapshotRecord, StoredSnapshotFile } from './snapshot-record.ts';

/** Readers give pieces of at most this many bytes, as the contract says. */
const pieceBytes = 1024 * 1024;
const preparedName = 'prepared.json';
/** A snapshot of a million files has a record of some 200 MB. */
const maxPreparedBytes = 512 * 1024 * 1024;

export interface SnapshotTreesOptions {
  readonly files: FileLayer;
  /** The `snapshots` directory. */
  readonly directory: string;
  /** For messages. */
  readonly instance: string;
}

class PreparedTree implements FoundSnapshot {
  readonly record: SnapshotRecord;
  /** Empty for a snapshot that does not outlive this opening. */
  readonly tag: string;
  readonly #remove: () => Promise<void>;

  constructor(record: SnapshotRecord, how: { tag: string; remove: () => Promise<void> }) {
    this.record = record;
    this.tag = how.tag;
    this.#remove = how.remove;
  }

  get meta(): SnapshotMeta {
    return this.record.meta;
  }

  get files(): readonly SnapshotFile[] {
    return this.record.files;
  }

  abort(): Promise<void> {
    return this.#remove();
  }
}

/** The record to publish for what {@link SnapshotTrees.begin}'s writer has prepared. */
export function preparedRecord(prepared: PreparedSnapshot): SnapshotRecord {
  assert(prepared instanceof PreparedTree, 'a snapshot is published where it was prepared');
  return prepared.record;
}

export class SnapshotTrees {
  readonly #options: SnapshotTreesOptions;
  readonly #readers = new Map<number, number>();
  readonly #retired = new Set<number>();
  #found: readonly PreparedTree[] = [];
  #nextId = 1;

  constructor(options: SnapshotTreesOptions) {
    this.#options = options;
  }

  /** Prepares for writing: removes every tree but the `published` one and those with tags. */
  async recover(published: SnapshotRecord | null): Promise<void> {
    const { files, directory } = this.#options;
    await makeDirectories(files, directory);
    const keep = published === null ? null : String(published.id);
    const found: PreparedTree[] = [];
    for (const name of await files.list(directory)) {
      if (name === keep) continue;
      const prepared = await this.#readPrepared(name);
      if (prepared === null) await removeTree(files, join(directory, name));
      else found.push(prepared);
    }
    await files.syncDirectory(directory);
    this.#found = found;
    this.#nextId = Math.max(published?.id ?? 0, ...found.map(({ record }) => record.id)) + 1;
  }

  /** What {@link recover} has kept besides the published one. */
  found(): readonly FoundSnapshot[] {
    return this.#found;
  }

  /** Null for a tree without a tag, and for one that was being removed. */
  async #readPrepared(name: string): Promise<PreparedTree | null> {
    const { files, directory } = this.#options;
    const path = join(directory, name, preparedName);
    const bytes = await readWhole(files, path, maxPreparedBytes);
    if (bytes === null) return null;
    const { decodePreparedTree } = await import('../engines/decode-records.ts');
    try {
      const { tag, record } = decodePreparedTree(path, bytes);
      const { id } = record;
      return new PreparedTree(record, { tag, remove: () => this.#remove(id) });
    } catch (error) {
      if (!hasCode(error, 'data.corrupt')) throw error;
      return null;
    }
  }

  async begin(meta: SnapshotMeta): Promise<SnapshotWriter> {
    const { files, directory } = this.#options;
    const id = this.#nextId;
    this.#nextId += 1;
    await restoreSnapshotsDirectory(files, directory);
    await files.makeDirectory(join(directory, String(id)));
    await files.makeDirectory(this.#tree(id));
    const remove = () => this.#remove(id);
    return new TreeWriter({ files, tree: this.#tree(id), id, meta, remove });
  }

  open(record: SnapshotRecord): SnapshotReader {
    const { id, meta, files } = record;
    const listed = new Map(files.map((file) => [file.path, file]));
    this.#readers.set(id, (this.#readers.get(id) ?? 0) + 1);
    let open = true;
    return {
      meta,
      files,
      treePath: this.#tree(id),
      read: (path) => this.#read(id, path, listed.get(path)),
      origin: (path) => ({ path: join(this.#tree(id), path) }),
      close: async () => {
        if (open) await this.#release(id);
        open = false;
      },
    };
  }

  /** After the commit that replaced it: removes the tree, once nobody reads it. */
  async retire(id: number): Promise<void> {
    if (this.#readers.has(id)) this.#retired.add(id);
    else await this.#remove(id);
  }

  async #release(id: number): Promise<void> {
    const left = (this.#readers.get(id) ?? 1) - 1;
    if (left > 0) {
      this.#readers.set(id, left);
      return;
    }
    this.#readers.delete(id);
    if (this.#retired.delete(id)) await this.#remove(id);
  }

  #remove(id: number): Promise<void> {
    return removeTree(this.#options.files, join(this.#options.directory, String(id)));
  }

  #tree(id: number): string {
    return join(this.#options.directory, String(id), 'tree');
  }

  async *#read(
    id: number,
    path: string,
    listed: StoredSnapshotFile | undefined,
  ): AsyncGenerator<Buffer> {
    const { files, instance } = this.#options;
    if (listed === undefined) throw fail('snapshot.file-missing', { instance, path });
    if (!hasContent(listed)) return;
    const full = join(this.#tree(id), path);
    const file = await files.open(full, 'read').catch((error: unknown) => {
      if (isErrno(error, 'ENOENT')) throw fail('snapshot.file-missing', { instance, path });
      throw error;
    });
    try {
      let checksum = 0;
      for (let at = 0; at < listed.bytes;) {
        const piece = Buffer.allocUnsafe(Math.min(pieceBytes, listed.bytes - at));
        const got = await file.read(piece, 0, piece.length, at);
        if (got === 0) throw damaged(full, { offset: at, reason: 'it is shorter than listed' });
        const bytes = piece.subarray(0, got);
        checksum = crc32(bytes, checksum);
        at += got;
        // The last piece counts only with the whole file's checksum.
        if (at === listed.bytes && checksum !== listed.crc32) {
          throw damaged(full, { offset: 0, reason: 'it does not match its listed checksum' });
        }
        yield bytes;
      }
    } finally {
      await file.close();
    }
  }
}

function damaged(file: string, where: { offset: number; reason: string }): Error {
  return fail('data.corrupt', { file, ...where });
}

interface TreeWriterOptions {
  readonly files: FileLayer;
  readonly tree: string;
  readonly id: number;
  readonly meta: SnapshotMeta;
  readonly remove: () => Promise<void>;
}

class TreeWriter implements SnapshotWriter {
  readonly keepsListing = true;
  readonly #options: TreeWriterOptions;
  readonly #paths = new SnapshotPaths();
  readonly #directories: SnapshotDirectories;
  readonly #written: StoredSnapshotFile[] = [];

  constructor(options: TreeWriterOptions) {
    this.#options = options;
    this.#directories = new SnapshotDirectories(options.files, options.tree);
  }

  async file(
    file: SnapshotFileName,
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    origin?: FileOrigin,
  ): Promise<void> {
    const isAgain = this.#paths.addFile(file);
    const { files, tree } = this.#options;
    if (file.listing !== 'absent') await this.#directories.makeFor(file.path);
    if (!hasContent(file)) {
      await requireNoBytes(file.path, bytes);
      this.#written.push({ ...nameOf(file), bytes: 0, crc32: 0 });
      return;
    }
    const handle = await files.open(join(tree, file.path), isAgain ? 'create' : 'create-exclusive');
    try {
      let checksum = 0;
      const seen = (piece: Uint8Array) => (checksum = crc32(piece, checksum));
      const size = await fillFile(handle, bytes, { origin, seen });
      const { path, ...rest } = nameOf(file);
      this.#written.push({ path, bytes: size, crc32: checksum, ...rest });
    } finally {
      await handle.close();
    }
  }

  async prepare(tag = ''): Promise<PreparedSnapshot> {
    const { files, tree, id, meta, remove } = this.#options;
    const record = { id, meta, files: this.#written.toSorted(byPathBytes) };
    await this.#directories.sync();
    await files.syncDirectory(tree);
    const own = dirname(tree);
    // Written last, with the sync of this directory, so that everything it names is durable.
    if (tag === '') await files.syncDirectory(own);
    else await writeDurably(files, join(own, preparedName), encodePreparedTree(tag, record));
    await files.syncDirectory(dirname(own));
    return new PreparedTree(record, { tag, remove });
  }

  abort(): Promise<void> {
    return this.#options.remove();
  }
}
