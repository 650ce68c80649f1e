/** `quorumshift discard`: removes fences that no record on this machine needs any more. */

import { discardFences } from '../../storage/binding/fences/discard-fence.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import { instanceUris, type InstanceOptions } from '../options/instance-options.ts';
import { print, type OutputFormat } from '../text/output.ts';

interface DiscardOptions extends InstanceOptions, FamilyOptions {
  readonly output: OutputFormat;
  readonly stateDir: string;
}

export async function discard(short: string | undefined, options: DiscardOptions): Promise<void> {
  const families = await loadFamilies(options.familyModule);
  const uris = instanceUris(families, short, options);
  const { stateDir } = options;
  const removed = await discardFences({ families, files: nodeFileLayer, stateDir, uris });
  print(options.output, { t: 'discarded', instance: uris.log, fences: removed }, () =>
    removed.length === 0
      ? `there is no fence at ${uris.log}`
      : `removed the fences at ${removed.join(', ')}`,
  );
}
