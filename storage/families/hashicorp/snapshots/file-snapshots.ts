/**
 * hashicorp/raft's file snapshot store: `snapshots/<ID>/`. The library ignores a directory whose
 * name ends in `.tmp`, so a snapshot is prepared under such a name, published by a rename, and
 * renamed to such a name again before it is removed.
 *
 * The library keeps older snapshots too. Only the newest is part of the state, and publishing one
 * removes all others.
 */
import { join } from 'node:path';

import pLimit from 'p-limit';

import { assert, fail } from '../../../../core/errors.ts';
import type {
  FoundSnapshot,
  PreparedSnapshot,
  SnapshotFile,
  SnapshotMeta,
  SnapshotReader,
  SnapshotStorage,
  SnapshotWriter,
} from '../../../contracts.ts';
import { makeDirectories, readWhole, removeTree } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';
import { restoreSnapshotsDirectory } from '../../../snapshots/snapshot-directories.ts';
import { refuseStrays } from '../../../side-files.ts';
import {
  canonicalMeta,
  fieldsOf,
  isSnapshotId,
  newestFirst,
  type StoredSnapshot,
} from './snapshot-meta.ts';
import {
  filesOf,
  openState,
  readStored,
  requireState,
  stateWriter,
  tagName,
} from './state-file.ts';
import { isForeignDirectory, straysAmongSnapshots } from './stray-files.ts';

export interface FileSnapshotsOptions {
  readonly files: FileLayer;
  /** The `snapshots` directory. */
  readonly directory: string;
  /** For messages. */
  readonly family: string;
  readonly instance: string;
  /** As in OpenContext. */
  readonly skipsStrayFiles?: boolean;
}

class PreparedDirectory implements FoundSnapshot {
  readonly meta: SnapshotMeta;
  readonly files: readonly SnapshotFile[];
  readonly stored: StoredSnapshot;
  readonly tag: string;
  readonly path: string;
  readonly abort: () => Promise<void>;

  constructor(layer: FileLayer, found: { path: string; stored: StoredSnapshot; tag: string }) {
    ({ path: this.path, stored: this.stored, tag: this.tag } = found);
    this.meta = canonicalMeta(found.stored);
    this.files = filesOf(found.stored);
    this.abort = async () => {
      await removeTag(layer, found.path);
      await removeTree(layer, found.path);
    };
  }
}

/**
 * Removes the tag durably, so that a directory that is half removed is never found as a prepared
 * snapshot.
 */
async function removeTag(files: FileLayer, path: string): Promise<void> {
  if ((await files.stat(join(path, tagName))) === null) return;
  await files.removeFile(join(path, tagName));
  await files.syncDirectory(path);
}

export class FileSnapshots implements SnapshotStorage {
  readonly warnings: string[] = [];
  /** The snapshots without a readable `meta.json`, each with the index in its name. */
  readonly unreadable: { readonly path: string; readonly index: bigint }[] = [];
  /** The names of the others at the opening, newest first. */
  readonly complete: string[] = [];
  readonly #options: FileSnapshotsOptions;
  readonly #found: PreparedDirectory[] = [];
  #newest: StoredSnapshot | null = null;
  #held: Promise<SnapshotReader | null> | null = null;
  #serial = 0;
  /** Keeps the opening of a snapshot apart from its replacement. */
  readonly #queue = pLimit(1);

  private constructor(options: FileSnapshotsOptions) {
    this.#options = options;
  }

  /**
   * Changes nothing.
   * @throws `data.corrupt` if a node could not load the newest snapshot, `instance.stray-file`
   */
  static async open(options: FileSnapshotsOptions): Promise<FileSnapshots> {
    const { files, directory } = options;
    const snapshots = new FileSnapshots(options);
    const all: (StoredSnapshot & { name: string })[] = [];
    if (options.skipsStrayFiles !== true)
      refuseStrays(options.instance, await straysAmongSnapshots(files, directory));
    for (const name of (await snapshots.#directories()).filter((one) => !one.endsWith('.tmp'))) {
      const path = join(directory, name);
      const stored = await readStored(files, path);
      if (stored !== null && stored.version <= 1n) {
        all.push({ ...stored, name });
        continue;
      }
      snapshots.warnings.push(`${path} has no readable meta.json, and is ignored`);
      const [, index] = /^\d+-(\d+)-\d+$/.exec(name) ?? [];
      if (index !== undefined) snapshots.unreadable.push({ path, index: BigInt(index) });
    }
    const sorted = all.toSorted(newestFirst);
    snapshots.complete.push(...sorted.map(({ name }) => name));
    const [newest = null] = sorted;
    const reason = newest && problemOf(newest);
    if (newest !== null && reason !== null) {
      throw fail('data.corrupt', { file: join(directory, newest.name), offset: 0, reason });
    }
    snapshots.#newest = newest;
    return snapshots;
  }

  get meta(): SnapshotMeta | null {
    return this.#newest && canonicalMeta(this.#newest);
  }

  get bytes(): number {
    return this.#newest?.bytes ?? 0;
  }

  /** Prepares for writing: removes what is unfinished, except snapshots that have a tag. */
  async recover(): Promise<void> {
    const { files, directory } = this.#options;
    // No node could start on it, so a storage host offers its mirror instead.
    if (this.#newest !== null)
      await requireState(files, join(directory, this.#newest.id), this.#newest);
    await makeDirectories(files, directory);
    for (const name of (await this.#directories()).filter((one) => one.endsWith('.tmp'))) {
      const path = join(directory, name);
      const tag = await readWhole(files, join(path, tagName), 64);
      const stored = tag && (await readStored(files, path));
      if (tag === null || stored === null) await removeTree(files, path);
      else this.#found.push(new PreparedDirectory(files, { path, stored, tag: tag.toString() }));
    }
    await files.syncDirectory(directory);
  }

  /**
   * Opens the newest snapshot until {@link close}, so that it stays readable if another process
   * replaces it. A failure is left to {@link latest}.
   */
  async hold(): Promise<void> {
    this.#held = this.latest();
    await this.#held.catch(() => {});
  }

  async close(): Promise<void> {
    await (await this.#held?.catch(() => null))?.close();
  }

  latest(): Promise<SnapshotReader | null> {
    if (this.#held !== null)
      return this.#held.then((held) => held && { ...held, close: async () => {} });
    return this.#queue(async () => {
      const { files, directory, instance } = this.#options;
      const stored = this.#newest;
      return stored && openState(files, { path: join(directory, stored.id), stored, instance });
    });
  }

  async begin(meta: SnapshotMeta): Promise<SnapshotWriter> {
    const { files, family, directory } = this.#options;
    const fields = fieldsOf(family, meta);
    await restoreSnapshotsDirectory(files, directory);
    const path = await this.#temporaryPath();
    await files.makeDirectory(path);
    const prepared = (stored: StoredSnapshot, tag: string) =>
      new PreparedDirectory(files, { path, stored, tag });
    return stateWriter(files, { family, path, fields, prepared });
  }

  async found(): Promise<readonly FoundSnapshot[]> {
    return this.#found;
  }

  /** Publishes the snapshot. Durable when resolved. */
  publish(prepared: PreparedSnapshot): Promise<void> {
    assert(prepared instanceof PreparedDirectory, 'a snapshot is published where it was prepared');
    const { files, directory } = this.#options;
    const { stored } = prepared;
    const path = join(directory, stored.id);
    return this.#queue(async () => {
      const isReplacing = (await files.stat(path)) !== null;
      if (isReplacing) await removeTag(files, path);
      await (isReplacing ? files.exchange(prepared.path, path) : files.rename(prepared.path, path));
      await files.syncDirectory(directory);
      const retired = isReplacing ? [prepared.path] : [];
      for (const name of await this.#directories()) {
        if (name === stored.id || name.endsWith('.tmp')) continue;
        if (await isForeignDirectory(files, join(directory, name))) continue;
        const aside = await this.#temporaryPath();
        await removeTag(files, join(directory, name));
        await files.rename(join(directory, name), aside);
        retired.push(aside);
      }
      // An earlier snapshot of the same index may come first in the library's order.
      if (retired.length > 0) await files.syncDirectory(directory);
      this.#newest = stored;
      for (const aside of retired) await removeTree(files, aside);
      await removeTag(files, path);
    });
  }

  async #temporaryPath(): Promise<string> {
    const { files, directory } = this.#options;
    for (;;) {
      const path = join(directory, `quorumshift-${(this.#serial += 1)}.tmp`);
      if ((await files.stat(path)) === null) return path;
    }
  }

  async #directories(): Promise<string[]> {
    const { files, directory } = this.#options;
    if ((await files.stat(directory)) === null) return [];
    const names = (await files.list(directory)).toSorted();
    const stats = await Promise.all(names.map((name) => files.stat(join(directory, name))));
    return names.filter((_, i) => stats[i]?.kind === 'directory');
  }
}

function problemOf(snapshot: StoredSnapshot & { readonly name: string }): string | null {
  const { version, id, name, index, term } = snapshot;
  if (version === 0n) return 'it has version 0, of servers from before 2016';
  if (id !== name || !isSnapshotId(id)) return `its meta.json has the ID ${JSON.stringify(id)}`;
  return index < 2n ** 63n - 1n && term < 2n ** 63n ? null : 'its index or term is invalid';
}
