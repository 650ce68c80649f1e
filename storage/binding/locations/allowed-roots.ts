/** Instances may be stored only under the configured roots, after resolving symbolic links. */
import { dirname, join, sep } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';

export interface AllowedRoots {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly roots: readonly string[];
}

/** @throws `path.not-allowed` */
export async function requireUnderRoots(
  { files, families, roots }: AllowedRoots,
  instances: readonly InstanceUris[],
): Promise<void> {
  const real = await Promise.all(roots.map((root) => realPathOf(files, root)));
  for (const uris of instances) {
    for (const place of families.familyOf(uris).places(uris)) {
      const path = await realPathOf(files, place.path);
      if (real.some((root) => path === root || path.startsWith(withSeparator(root)))) continue;
      throw fail('path.not-allowed', { path, roots: roots.join(', ') || 'there are none' });
    }
  }
}

/** The path with links resolved as far as it exists. */
async function realPathOf(files: FileLayer, path: string): Promise<string> {
  if ((await files.stat(path)) !== null) return files.realPath(path);
  const parent = dirname(path);
  if (parent === path) return path;
  return join(await realPathOf(files, parent), path.slice(withSeparator(parent).length));
}

function withSeparator(path: string): string {
  return path.endsWith(sep) ? path : path + sep;
}
