/**
 * Distinguishes a mirror whose disk is not mounted from one that was wiped (CUT-13), even without a
 * migration and its markers. A location is a directory that holds paths of the mirror. It is
 * recognised by data at one of these paths, or by a file of Quorumshift's beside one: a marker, a
 * stamp, a fence or a parked directory. An empty directory proves nothing, because a start script
 * creates one below a mount point too.
 */
import { basename, dirname } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { FormerMirror } from '../../../schemas/binding-record.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readAnyFence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { ownPaths } from '../fences/parking.ts';
import { parkedName, trashName } from '../fences/path-fence.ts';
import type { RecordStore } from '../record/record-store.ts';
import { hasFiles, realLocation } from './missing-storage.ts';

export interface FoundFormer {
  /** Its paths at recognised locations. */
  readonly paths: readonly string[];
  /** Its other paths, and the first one if no data is there. */
  readonly missing: readonly string[];
}

/** The tag under which a previous primary is parked. */
export function retiredTag({ tag }: FormerMirror): string {
  return `retired-${tag}`;
}

/**
 * Checks that the locations of a previous primary are still present. A previous primary that comes
 * back without fences lets a node start on old state. Any other mirror may stay behind.
 * @throws `mirror.location-missing`
 */
export async function requireRecognised(
  { files, replica }: RecordStore,
  families: FamilyRegistry,
  { ref, wasPrimary }: Pick<FormerMirror, 'ref' | 'wasPrimary'>,
): Promise<void> {
  const unknown = wasPrimary ? await unrecognised(files, ownPaths(families, ref.uris)) : [];
  if (unknown.length === 0) return;
  throw fail('mirror.location-missing', {
    replica: replicaText(replica),
    paths: unknown.join(', '),
  });
}

export async function findFormer(
  { files }: RecordStore,
  families: FamilyRegistry,
  former: FormerMirror,
): Promise<FoundFormer> {
  const all = ownPaths(families, former.ref.uris);
  const unknown = await unrecognised(files, all);
  const paths = all.filter((path) => !unknown.includes(path));
  const [first] = all;
  if (first === undefined || unknown.includes(first)) return { paths, missing: unknown };
  const isThere = await hasData(files, former, first);
  return { paths, missing: isThere ? unknown : [first, ...unknown] };
}

/** Checks every name that moving the mirror aside gives it. A fence records that it was deleted. */
async function hasData(files: FileLayer, former: FormerMirror, path: string): Promise<boolean> {
  const fence = await readAnyFence(files, path);
  const parked = parkedName(path, retiredTag(former));
  const trash = [trashName(parked, former.tag), trashName(path, 'discarded')];
  for (const name of [fence?.parked ?? path, parked, ...trash]) {
    if (await hasFiles(files, name)) return true;
  }
  return fence?.holds === 'deleted';
}

async function unrecognised(files: FileLayer, paths: readonly string[]): Promise<string[]> {
  const recognised = new Set<string>();
  for (const path of paths) if (await hasSign(files, path)) recognised.add(dirname(path));
  return paths.filter((path) => !recognised.has(dirname(path)));
}

async function hasSign(files: FileLayer, path: string): Promise<boolean> {
  const directory = await realLocation(files, dirname(path));
  if ((await files.stat(directory))?.kind !== 'directory') return false;
  if ((await hasFiles(files, path)) || (await readAnyFence(files, path)) !== null) return true;
  const ours = [`${basename(path)}.quorumshift-`, `${basename(path)}.trash-`];
  return (await files.list(directory)).some((name) => ours.some((one) => name.startsWith(one)));
}
