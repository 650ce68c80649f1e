/**
 * Names of a snapshot's files, the same for every family. A name is kept as the service gave it,
 * since services ask for it again by the same text: `/max_id.json` and `./data` are names besides
 * `max_id.json` and `data`, of the same paths in the tree.
 *
 * A name that ends in "/" is a directory that was given as one file. Its content follows under
 * names that begin with its own, without user metadata unless it was also given separately.
 */
import { fail } from '../../core/errors.ts';
import type { SnapshotFileName } from '../contracts.ts';

/** NAME_MAX of Linux file systems, in bytes of UTF-8. */
const maxNameBytes = 255;
/** PATH_MAX is 4096, including the tree's directory, for which the remainder is reserved. */
const maxPathBytes = 2048;

/** Describes the problem with `path`; null when it can be used. */
export function snapshotPathFault(path: string): string | null {
  if (path === '') return 'it is empty';
  if (Buffer.from(path).toString() !== path) return 'it is not UTF-8';
  if (path.includes('\0')) return 'it has a zero byte';
  if (Buffer.byteLength(path) > maxPathBytes) return `it has more than ${maxPathBytes} bytes`;
  for (const name of path.split('/')) {
    if (name === '..') return 'it has the component ".."';
    if (Buffer.byteLength(name) > maxNameBytes)
      return `a component has more than ${maxNameBytes} bytes`;
  }
  return placeInTree(path) === '' ? "it is the snapshot's own directory" : null;
}

/** The file's path from the tree's root: `a/b` for `/a/./b`. */
export function placeInTree(path: string): string {
  const names = path.split('/');
  return names.filter((name) => name !== '' && name !== '.').join('/');
}

export function isDirectoryPath(path: string): boolean {
  return path.endsWith('/');
}

/** Whether the entry is a regular file on disk: a directory and an absent name have no bytes. */
export function hasContent({ path, listing }: SnapshotFileName): boolean {
  return listing !== 'absent' && !isDirectoryPath(path);
}

/** The names given so far in one snapshot: each once, and no path both a file and a directory. */
export class SnapshotPaths {
  readonly #names = new Set<string>();
  /** Keyed by path in the tree. */
  readonly #files = new Set<string>();
  readonly #directories = new Set<string>();

  /**
   * Returns whether another name has given the same file already, as `./data` after `data`.
   * @throws `snapshot.invalid-path`
   */
  addFile({ path, userMeta, listing }: SnapshotFileName): boolean {
    const isPlain = userMeta === null && path.replace(/\/$/, '') === placeInTree(path);
    if (listing === 'unlisted' && !isPlain) {
      const reason = 'an unlisted file must have no user metadata and no empty or "." parts';
      throw fail('snapshot.invalid-path', { path, reason });
    }
    if (listing !== 'absent') return this.add(path);
    const reason = this.#names.has(path) ? 'it is given twice' : snapshotPathFault(path);
    if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
    this.#names.add(path);
    return false;
  }

  /** As {@link addFile}, for a listed name that is on disk. */
  add(path: string): boolean {
    const reason = snapshotPathFault(path) ?? this.#collision(path);
    if (reason !== null) throw fail('snapshot.invalid-path', { path, reason });
    const place = placeInTree(path);
    const isAgain = this.#files.has(place);
    this.#names.add(path);
    (isDirectoryPath(path) ? this.#directories : this.#files).add(place);
    for (const directory of parentsOf(place)) this.#directories.add(directory);
    return isAgain;
  }

  #collision(path: string): string | null {
    if (this.#names.has(path)) return 'it is given twice';
    const place = placeInTree(path);
    const isFile = !isDirectoryPath(path);
    if (isFile && this.#directories.has(place)) return 'it is a directory of another file';
    const above = isFile ? parentsOf(place) : [...parentsOf(place), place];
    const file = above.find((directory) => this.#files.has(directory));
    return file === undefined ? null : `"${file}" is a file`;
  }
}

/** For a directory or an absent name. @throws `snapshot.invalid-path` */
export async function requireNoBytes(
  path: string,
  bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  for await (const piece of bytes) {
    if (piece.length === 0) continue;
    throw fail('snapshot.invalid-path', { path, reason: 'it is not a file, but has bytes' });
  }
}

/** `a`, `a/b` for `a/b/c`. */
export function parentsOf(place: string): string[] {
  const names = place.split('/').slice(0, -1);
  return names.map((_, i) => names.slice(0, i + 1).join('/'));
}

/** Order of files in a snapshot: by the bytes of their paths. */
export function byPathBytes(a: { readonly path: string }, b: { readonly path: string }): number {
  return Buffer.compare(Buffer.from(a.path), Buffer.from(b.path));
}
