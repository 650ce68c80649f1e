/**
 * The text of a fence: the file at a path whose instance a migration or an import keeps elsewhere
 * (CUT-7). Families recognise it here; `storage/binding/fences/fence-file.ts` writes it.
 *
 * It is JSON and begins exactly with {@link fenceOpening}.
 */
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import { readWhole } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';

export interface Fence {
  /** `<cluster>/<member>`, for people. */
  readonly replica: string;
  readonly migration: string;
  /** Where the instance is stored while the fence is at its path. */
  readonly parked: string;
  /**
   * What the fence stands for. `nothing`: the path was absent when it was fenced, as a replica's
   * unused snapshot directory. `deleted`: its migration was finalized and deleted the source.
   */
  readonly holds: 'directory' | 'nothing' | 'deleted';
}

const fenceOpening = '{"quorumshift":"fence"';

/** A fence is a few hundred bytes and two paths of at most 4 KiB each. */
const maxFenceBytes = 64 * 1024;

/** The fence that is the file at `path`; null for any other file, or none. */
export async function readFence(files: FileLayer, path: string): Promise<Fence | null> {
  const stat = await files.stat(path);
  if (stat?.kind !== 'file' || stat.bytes > maxFenceBytes) return null;
  const text = (await readWhole(files, path, maxFenceBytes))?.toString('utf8') ?? '';
  if (!text.startsWith(fenceOpening)) return null;
  try {
    // Only writeFence writes the file, and always in full, so its shape can be trusted.
    const { replica, migration, parked, holds } = JSON.parse(text) as Fence;
    return { replica, migration, parked, holds };
  } catch {
    return null;
  }
}

/** The name of the fence inside a guarded directory (binding/fences/guarded-directory.ts). */
export const innerFenceName = 'quorumshift-fence.json';

/** The fence of the guarded directory at `path`; null if anything else is there. */
export async function readInnerFence(files: FileLayer, path: string): Promise<Fence | null> {
  const isDirectory = (await files.stat(path))?.kind === 'directory';
  return isDirectory ? readFence(files, join(path, innerFenceName)) : null;
}

/** The fence at `path`, be it a file or a guarded directory. */
export async function readAnyFence(files: FileLayer, path: string): Promise<Fence | null> {
  return (await readFence(files, path)) ?? readInnerFence(files, path);
}

/** Describes the data's location, for people. */
export function whereData({ holds, parked }: Pick<Fence, 'holds' | 'parked'>): string {
  if (holds === 'directory') return `the data is in ${parked}`;
  return holds === 'nothing'
    ? 'there was no data here'
    : 'the data here was deleted as it was finalized';
}

/**
 * Checks that the path is not fenced.
 * @throws `instance.fenced` when a fence stands at `path`
 */
export async function refuseFenced(
  files: FileLayer,
  place: { readonly instance: string; readonly path: string },
): Promise<void> {
  const fence = await readAnyFence(files, place.path);
  if (fence === null) return;
  const { instance, path } = place;
  const { replica, migration } = fence;
  throw fail('instance.fenced', { instance, path, replica, migration, data: whereData(fence) });
}
