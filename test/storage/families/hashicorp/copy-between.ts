import { copyOffline, type Copied } from '../../../../storage/binding/offline/offline-copy.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';

/** Copies and validates as the command `copy` does. */
export function copyBetween(source: string, target: string): Promise<Copied> {
  const families = defaultFamilies();
  return copyOffline({
    source: families.expand(source),
    target: { families, files, uris: families.expand(target) },
    force: false,
    during: (_, work) => work({}),
  });
}
