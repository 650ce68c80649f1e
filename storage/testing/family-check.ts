/**
 * The whole conformance suite for one family on one disk: alone, and with each partner family in
 * both directions, by bootstrap and by dual write (FAM-7).
 */
import { join } from 'node:path';

import type { Family, InstanceUris } from '../contracts.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { anyStateFamily } from './any-state-family.ts';
import type { ConformanceEnv } from './conformance-env.ts';
import { moveCases } from './conformance-moves.ts';
import { conformanceCases, storeCases } from './conformance.ts';
import { pairFamily } from './pair-family.ts';

export interface CheckGroup {
  readonly name: string;
  readonly cases: readonly { readonly name: string; run(): Promise<void> }[];
}

export interface FamilyCheckOptions {
  readonly family: Family;
  readonly partners: readonly Family[];
  readonly files: FileLayer;
  /** A directory for the instances. The caller empties it between cases. */
  readonly scratch: string;
}

export function familyCheck(options: FamilyCheckOptions): CheckGroup[] {
  const { files, scratch } = options;
  const [family, partners] = [anyStateFamily(options.family), options.partners.map(anyStateFamily)];
  const context = { files };
  let count = 0;
  const envOf = (of: Family): ConformanceEnv => ({
    family: of,
    context,
    uris: () => of.expand(`${of.schemes[0]}://${join(scratch, String(++count))}`),
  });
  const pairs = partners.flatMap((partner) => [
    { primary: partner, mirror: family },
    { primary: family, mirror: partner },
  ]);
  const bootstraps = pairs.map(({ primary, mirror }) => ({
    name: `bootstrap from ${primary.name} to ${mirror.name}`,
    cases: moveCases.map((one) => ({
      name: one.name,
      run: () => one.run(envOf(primary), envOf(mirror)),
    })),
  }));
  const dualWrites = pairs.map((pair, index) => {
    const env: ConformanceEnv = {
      family: pairFamily({ ...pair, directory: ({ groupId = '' }) => join(scratch, groupId) }),
      context,
      uris: () => pairUris(String(++count)),
      part: { index, of: pairs.length },
    };
    // The family has passed every case alone, so the pairs share the cases among them.
    const share = storeCases.filter((_case, i) => i % pairs.length === index);
    return {
      name: `dual write to ${pair.primary.name} with the mirror ${pair.mirror.name}`,
      cases: share.map((one) => ({ name: one.name, run: () => one.run(env) })),
    };
  });
  const alone = conformanceCases.map((one) => ({
    name: one.name,
    run: () => one.run(envOf(family)),
  }));
  return [{ name: 'storage contract', cases: alone }, ...bootstraps, ...dualWrites];
}

function pairUris(groupId: string): InstanceUris {
  return { log: `pair:${groupId}`, meta: 'pair:', snapshot: 'pair:', groupId };
}
