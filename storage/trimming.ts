/** How a family frees the unused pages of its files in place (SPACE-5). */
import assert from 'node:assert/strict';

import type { Pace } from './external-database.ts';
import type { FileLayer } from './files/file-layer.ts';

/** The result of trimming one file. The sizes count allocated blocks. */
export interface TrimmedFile {
  readonly path: string;
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  /** Why much more could be freed, and how. */
  readonly note?: string;
}

export interface TrimOptions {
  readonly pace?: Pace;
  /** Runs when all files are locked and checked. If it throws, none is changed. */
  readonly confirm?: () => Promise<void>;
  /**
   * Marks the files as old copies. No server writes into them, so a server loses nothing if root's
   * reserve takes the freed blocks.
   */
  readonly areOldCopies?: boolean;
}

export interface TrimForecast {
  /** About what the owner of the files gains; 0 if the trim would be refused. */
  readonly bytes: number;
  /** Why that is less than the free pages, each with a remedy. */
  readonly limits: readonly string[];
}

export interface TrimmedDirectory {
  readonly files: readonly TrimmedFile[];
  /** Why old copies were skipped. */
  readonly warnings: readonly string[];
}

export interface TrimmableFiles {
  readonly current: readonly string[];
  /** What migrations have parked or retired. */
  readonly old: readonly string[];
}

export interface Trimming {
  /** Estimates the free pages. The files may be in use. @throws `data.corrupt` */
  trimmableBytes(files: FileLayer, paths: readonly string[]): Promise<number>;
  /** Predicts a trim of the files as they are now. They may be in use. @throws `data.corrupt` */
  forecast?(files: FileLayer, paths: TrimmableFiles): Promise<TrimForecast>;
  /** The Raft directory of a server's data directory; the given one if it has none. */
  raftDirectory?(files: FileLayer, directory: string): Promise<string>;
  /** Lists what takes the space in a data directory, with remedies. @throws `instance.fenced` */
  describeUsage?(files: FileLayer, directory: string): Promise<string[]>;
  /**
   * Frees the files' unused pages. Durable when resolved.

   * @throws `instance.locked`, `data.corrupt`, `trim.failed`
   */
  trimFiles(
    files: FileLayer,
    paths: readonly string[],
    options?: TrimOptions,
  ): Promise<TrimmedFile[]>;
  /**
   * Lists the BoltDB files of a server's data directory, or its Raft directory.

   * @throws `instance.fenced`
   */
  filesIn(files: FileLayer, directory: string): Promise<TrimmableFiles>;
  /**
   * Trims the files that {@link filesIn} lists for the directory.
   * @throws as {@link filesIn} and {@link trimFiles}, and `usage.invalid` if there are no files
   */
  trimDirectory(files: FileLayer, directory: string): Promise<TrimmedDirectory>;
}

export const noHolesText = 'its file system cannot punch holes';

/** Returns the trimming of BoltDB files, which the families `boltdb` and `wal` share. */
export function trimmingOf(registry: {
  readonly families: readonly { readonly trimming?: Trimming }[];
}): Trimming {
  const found = registry.families.find(({ trimming }) => trimming !== undefined)?.trimming;
  assert(found !== undefined, 'a registry that has BoltDB files can trim them');
  return found;
}

export function freedBytes(trimmed: readonly TrimmedFile[]): number {
  return trimmed.reduce((sum, one) => sum + Math.max(0, one.bytesBefore - one.bytesAfter), 0);
}
