/** The states whose images are kept in test/golden/: small, and with every kind of content. */
import type { Instance } from '../../../storage/contracts.ts';
import { wholeTreeOf } from '../../../storage/testing/conformance-trees.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { createInstance, sampleInstance } from './sample-state.ts';

export const goldenStates = {
  fresh: createInstance,
  'empty-at-77': () => sampleInstance({ entries: 0, firstIndex: 77n, files: null }),
  full: () => sampleInstance({ entries: 150, firstIndex: 4090n, maxPayloadBytes: 60 }),
  'whole-tree': async () => {
    const instance = await sampleInstance({ entries: 5, files: null });
    await applyToInstance(instance, { snapshot: wholeTreeOf(3n, 'golden') });
    return instance;
  },
} satisfies Record<string, () => Promise<Instance>>;

/** Without its extension. It ends in the version that the image needs. */
export function goldenPath(name: string): string {
  return `test/golden/${name}-${name === 'whole-tree' ? '1.2' : '1.0'}`;
}
