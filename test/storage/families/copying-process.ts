/**
 * Copies instances as a migration does, in a process of its own: `<small> <large> <place>`, where
 * `place` is a URI that each copy's name is added to. Prints how much more memory the large one
 * took, there and back, in bytes.
 */
import { readFileSync } from 'node:fs';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { copyState } from '../../../storage/image/copy-state.ts';

const families = defaultFamilies();
const context = { files: nodeFileLayer };

async function copy(from: string, to: string): Promise<void> {
  const source = await families.open(families.expand(from), 'read-only', context);
  const staging = await families.stage(families.expand(to), context);
  await copyState(source, staging);
  await staging.publish();
  await source.close();
}

function peakBytes(): number {
  const status = readFileSync('/proc/self/status', 'utf8');
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024;
}

const [, , small = '', large = '', place = ''] = process.argv;
await copy(small, `${place}-small`);
await copy(`${place}-small`, `${small}-back`);
const before = peakBytes();
await copy(large, `${place}-large`);
await copy(`${place}-large`, `${large}-back`);
process.stdout.write(String(peakBytes() - before));
