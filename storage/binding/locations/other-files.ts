/** Finds the files in an instance's directories that are not its Raft state (CUT-23). */
import type { InstanceUris, OtherFiles } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { refuseStrays, straysIn } from '../../side-files.ts';
import { guardsIn } from '../fences/family-guards.ts';
import { innerPaths } from '../fences/in-place.ts';

interface Where {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** Opens nothing, so the instance may be in use, damaged or missing. */
export async function otherFilesOf(
  { files, families }: Where,
  uris: InstanceUris,
): Promise<OtherFiles> {
  const family = families.familyOf(uris);
  if (family.otherFiles !== undefined) return family.otherFiles(uris, { files });
  const [directory] = innerPaths(families, uris);
  const sideFiles = new Map<string, Buffer>();
  if (family.ownNames === undefined || directory === undefined) return { sideFiles, strays: [] };
  const known = [...family.ownNames, ...(await guardsIn(files, directory))];
  return { sideFiles, strays: await straysIn(files, directory, (name) => known.includes(name)) };
}

/**
 * Checks that the instance has no file that a copy would leave behind.
 * @throws `instance.stray-file`
 */
export async function requireNoStrays(where: Where, uris: InstanceUris): Promise<void> {
  refuseStrays(uris.log, (await otherFilesOf(where, uris)).strays);
}
