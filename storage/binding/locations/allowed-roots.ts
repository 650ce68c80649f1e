/** Instances may be stored only under the configured roots, after resolving symbolic links. */
import { fail } from '../../../core/errors.ts';
import type { InstanceUris } from '../../contracts.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { contains, resolveExisting } from '../fences/fence-obstacles.ts';

export interface AllowedRoots {
  readonly files: FileLayer;
  readonly families: FamilyRegistry;
  readonly roots: readonly string[];
}

/** Checks that every place of the instances is below a root. @throws `path.not-allowed` */
export async function requireUnderRoots(
  { files, families, roots }: AllowedRoots,
  instances: readonly InstanceUris[],
): Promise<void> {
  const real = await Promise.all(roots.map((root) => resolveExisting(files, root)));
  for (const uris of instances) {
    for (const place of families.familyOf(uris).places(uris)) {
      const path = await resolveExisting(files, place.path);
      if (real.some((root) => contains(root, path))) continue;
      throw fail('path.not-allowed', { path, roots: roots.join(', ') || 'there are none' });
    }
  }
}
