import type { Family } from '../../../storage/contracts.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { sample } from '../../setup/sampling.ts';

/** The registry's families that are stored on disk. */
export const durableFamilies: readonly Family[] = defaultFamilies().families.filter(
  (family) => family.places(family.expand(`${family.schemes[0]}:///data`)).length > 0,
);

/** Each family once as the source and once as the target. With `--all`, every ordered pair. */
export const durablePairs: readonly { source: Family; target: Family }[] = durableFamilies.flatMap(
  (source, i) =>
    sample(durableFamilies, { oneIn: durableFamilies.length, turn: i + 1 }).map((target) => ({
      source,
      target,
    })),
);
