/** The traces of a repair by hand that show in a directory, without any migration (AVAIL-4). */
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { directoryOf } from '../fences/in-place.ts';

interface Site {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
}

/** Names the file with which an operator has prepared a recovery; null if there is none. */
export async function pendingRecovery(site: Site, uris: InstanceUris): Promise<string | null> {
  const file = site.families.familyOf(uris).recoveryFile?.(uris);
  if (file === undefined || !(await isFile(site, file))) return null;
  return `${file} is a recovery that the node performs when it starts`;
}

/** The instance that a program has made in this one's directory, in its stead; null if none. */
export async function rivalInstance(site: Site, uris: InstanceUris): Promise<InstanceUris | null> {
  const { families } = site;
  const own = families.familyOf(uris).programLock?.(uris);
  if (own === undefined || directoryOf(families, uris) === null) return null;
  if (await isFile(site, own)) return null;
  for (const family of families.families) {
    if (family.programLock === undefined) continue;
    const rival = family.expand(uris.log.replace(/^[^:]+/, family.schemes[0] ?? ''));
    if (await isFile(site, family.programLock(rival))) return rival;
  }
  return null;
}

export async function isFile({ files }: Site, path: string): Promise<boolean> {
  // Its directory may be a fence, or on a disk that fails.
  return (await files.stat(path).catch(() => null))?.kind === 'file';
}
