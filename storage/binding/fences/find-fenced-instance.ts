/** Finds an instance whose paths are fenced (CUT-9), by reading the fences. */
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { readAnyFence } from '../../files/fence-text.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { ownPaths } from './parking.ts';

/**
 * The URIs under which the instance can be opened now: the given ones if no fence is there. Null if
 * a fence says that the instance was deleted.
 */
export async function urisBehindFences(
  { files, families }: { readonly files: FileLayer; readonly families: FamilyRegistry },
  uris: InstanceUris,
): Promise<InstanceUris | null> {
  const lies = new Map<string, string>();
  for (const path of ownPaths(families, uris)) {
    const fence = await readAnyFence(files, path);
    if (fence === null) continue;
    if (fence.holds === 'deleted') return null;
    lies.set(path, fence.parked);
  }
  return families.familyOf(uris).relocate(uris, (path) => lies.get(path) ?? path);
}
