/**
 * Finds obstacles to fencing a path. They are checked in preflight, and again before each exchange.
 */
import { basename, dirname, join, sep } from 'node:path';

import { fail, type QuorumshiftError } from '../../../core/errors.ts';
import { isErrno } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { isMountPoint } from '../../os/mount-points.ts';

/**
 * Checks that a path can be fenced. It must be absent or a directory. It must not be a symbolic
 * link, or a mount point, which no exchange can move.
 * @throws `fence.unexpected`, `path.linked`, `io.exchange-unsupported`
 */
export async function requireFenceable(files: FileLayer, path: string): Promise<void> {
  await requireNoLink(files, path);
  const stat = await files.stat(path);
  if (stat === null) return;
  if (stat.kind !== 'directory') {
    const actual = stat.kind === 'file' ? 'it is a file' : 'it is a special file';
    throw fail('fence.unexpected', { path, actual });
  }
  const parent = await files.stat(await files.realPath(dirname(path)));
  if (path === dirname(path) || parent?.device !== stat.device) {
    throw mountPoint(path);
  }
}

/**
 * Checks that the path is not a symbolic link. An exchange would move the link, and leave the
 * directory open to every other path.
 * @throws `path.linked` naming the directory that it leads to
 */
export async function requireNoLink(files: FileLayer, path: string): Promise<void> {
  if ((await files.stat(path))?.kind !== 'other') return;
  const itself = join(await files.realPath(dirname(path)), basename(path));
  const real = await files.realPath(path).catch((error: unknown) => {
    if (isErrno(error, 'ENOENT')) return 'nothing';
    throw error;
  });
  if (real !== itself) throw fail('path.linked', { path, real });
}

/**
 * Checks that none of the paths is a mount point. It also finds bind mounts, which
 * {@link requireFenceable} cannot tell from directories.
 * @throws `io.exchange-unsupported`
 */
export async function requireNoMountPoints(paths: readonly string[]): Promise<void> {
  for (const path of paths) if (await isMountPoint(path)) throw mountPoint(path);
}

function mountPoint(path: string): QuorumshiftError {
  return fail('io.exchange-unsupported', { path, reason: 'it is a mount point' });
}

/**
 * Checks that no fenced path is inside another, or equal to it. Symbolic links above the paths are
 * resolved.
 * @throws `uri.invalid`, naming both
 */
export async function requireSeparate(files: FileLayer, paths: readonly string[]): Promise<void> {
  const places: { path: string; real: string }[] = [];
  for (const path of paths) {
    const real = await resolveExisting(files, path);
    const inside = places.find((it) => overlaps(it.real, real));
    if (inside !== undefined) {
      const reason = `it and ${inside.path} are the same, or one is inside the other`;
      throw fail('uri.invalid', { uri: path, reason });
    }
    places.push({ path, real });
  }
}

/** The path with symbolic links resolved as far as it exists. */
export async function resolveExisting(files: FileLayer, path: string): Promise<string> {
  const parent = dirname(path);
  if (parent === path) return files.realPath(path);
  if ((await files.stat(path)) !== null) {
    try {
      return await files.realPath(path);
    } catch (error) {
      // Removed meanwhile. A link that leads nowhere is still there.
      if (!isErrno(error, 'ENOENT') || (await files.stat(path)) !== null) throw error;
    }
  }
  return join(await resolveExisting(files, parent), path.slice(parent.length));
}

/** Whether two real paths are the same, or one is inside the other. */
export function overlaps(a: string, b: string): boolean {
  return contains(a, b) || contains(b, a);
}

/** Whether the real path `inner` is `outer`, or lies inside it. */
export function contains(outer: string, inner: string): boolean {
  return inner === outer || inner.startsWith(outer.endsWith(sep) ? outer : outer + sep);
}
