/** Finds a process that writes an instance without taking its lock, as braft does. */
import { join } from 'node:path';

import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { ownDirectories } from './parking.ts';

/** Describes the process and its file; null if there is none, or the kernel does not report it. */
export async function instanceWriter(
  { families, files }: { readonly families: FamilyRegistry; readonly files: FileLayer },
  uris: InstanceUris,
): Promise<string | null> {
  for (const place of await ownDirectories({ families, files }, uris)) {
    for (const name of await files.list(place)) {
      const path = join(place, name);
      const isFile = (await files.stat(path))?.kind === 'file';
      const writer = isFile ? ((await files.writerOf?.(path)) ?? null) : null;
      if (writer !== null) return `${writer}, which writes ${path}`;
    }
  }
  return null;
}
