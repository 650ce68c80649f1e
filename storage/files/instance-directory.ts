/**
 * One opening of an instance that has a single directory: its locks, its staging marker, and
 * whatever else must be closed with it, in reverse order.
 */
import { fail } from '../../core/errors.ts';
import type { StagingProgress } from '../contracts.ts';
import { isErrno, makeDirectories, syncName } from './durable-files.ts';
import { readFence, refuseFenced } from './fence-text.ts';
import type { FileLayer } from './file-layer.ts';
import { lockInstance } from './instance-lock.ts';
import {
  readStagingMarker,
  refuseStaging,
  removeStagingMarker,
  stagingMarkerName,
  writeStagingMarker,
} from './staging-marker.ts';

/** Describes what is at the path; null if an instance may be created there. */
export async function occupiedDirectory(files: FileLayer, path: string): Promise<string | null> {
  const stat = await files.stat(path);
  if (stat === null) return null;
  if (stat.kind === 'file') return (await readFence(files, path)) ? null : 'the path is a file';
  const names = await files.list(path).catch((error: unknown) => {
    if (isErrno(error, 'ENOTDIR') || isErrno(error, 'ENOENT')) return null;
    throw error;
  });
  if (names === null) return 'the path is not a directory';
  if (names.includes(stagingMarkerName)) return 'it contains an unfinished import';
  const [name] = names.filter((found) => found !== `${stagingMarkerName}.tmp`);
  return name === undefined ? null : `it contains "${name}"`;
}

export interface InstanceDirectoryOptions {
  readonly files: FileLayer;
  readonly path: string;
  /** For messages. */
  readonly instance: string;
  readonly family: string;
}

export class InstanceDirectory {
  readonly #options: InstanceDirectoryOptions;
  readonly #held: (() => Promise<void>)[] = [];

  constructor(options: InstanceDirectoryOptions) {
    this.#options = options;
  }

  /** @throws `instance.missing`, `instance.fenced`, `instance.locked`, `instance.staging` */
  async holdPresent(mode: 'read-only' | 'read-write'): Promise<void> {
    const { files, path, instance } = this.#options;
    const stat = await files.stat(path);
    if (stat?.kind === 'file') await refuseFenced(files, { instance, path });
    if (stat === null || stat.kind === 'file') {
      const actual = stat === null ? 'no such directory' : 'the path is a file';
      throw fail('instance.missing', { instance, actual });
    }
    await this.lock({ kind: mode === 'read-only' ? 'shared' : 'exclusive', action: 'open' });
    await refuseStaging(files, { instance, directory: path });
  }

  /** Locks the directory and marks it as staging. @throws `instance.not-empty` */
  async holdEmpty(): Promise<void> {
    const { files, path, instance } = this.#options;
    const actual = await occupiedDirectory(files, path);
    if (actual !== null) throw fail('instance.not-empty', { action: 'create', instance, actual });
    await this.holdEmptyOrStaging('create');
  }

  /** As {@link holdEmpty}, but accepts an unfinished import. Returns its checkpoint, if any. */
  async holdEmptyOrStaging(action: string): Promise<StagingProgress | null> {
    const { files, path, instance, family } = this.#options;
    const stat = await files.stat(path);
    await (stat === null ? makeDirectories(files, path) : syncName(files, path));
    if (stat?.kind === 'file') {
      throw fail('instance.not-empty', { action, instance, actual: 'the path is a file' });
    }
    await this.lock({ kind: 'exclusive', action });
    const marker = await readStagingMarker(files, path);
    if (marker !== undefined) return marker.progress;
    const actual = await occupiedDirectory(files, path);
    if (actual !== null) throw fail('instance.not-empty', { action, instance, actual });
    await writeStagingMarker(files, path, { family, progress: null });
    return null;
  }

  /** The one step that makes the directory an instance. */
  publish(): Promise<void> {
    return removeStagingMarker(this.#options.files, this.#options.path);
  }

  /** Locks the directory, or a file in it. @throws `instance.locked` */
  async lock(how: { kind: 'exclusive' | 'shared'; action: string; path?: string }): Promise<void> {
    const { files, path, instance } = this.#options;
    const lock = await lockInstance(files, { instance, path, ...how });
    this.add(() => lock.release());
  }

  add(release: () => Promise<void>): void {
    this.#held.push(release);
  }

  async lettingGoOnFailure<Result>(open: () => Promise<Result>): Promise<Result> {
    try {
      return await open();
    } catch (error) {
      try {
        await this.letGo();
      } catch (cause) {
        throw new AggregateError([error, cause], String(error), { cause });
      }
      throw error;
    }
  }

  /** Releases everything, the directory's lock last, and then throws the first failure. */
  async letGo(): Promise<void> {
    const failures: unknown[] = [];
    for (const release of this.#held.splice(0).toReversed()) {
      await release().catch((error: unknown) => failures.push(error));
    }
    if (failures.length > 0) throw failures[0];
  }
}
