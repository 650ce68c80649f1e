/** How offline commands get families beyond the built-in ones. */
import { Option } from 'commander';

import type { FamilyRegistry } from '../../storage/family-registry.ts';

export interface FamilyOptions {
  readonly familyModule?: readonly string[];
}

export function familyModuleOption(): Option {
  return new Option(
    '--family-module <module>',
    'load a backend family from this file or package; may be repeated',
  ).argParser((module, earlier?: readonly string[]) => [...(earlier ?? []), module]);
}

/** @throws `family.module-invalid` */
export async function familiesOf({ familyModule }: FamilyOptions): Promise<FamilyRegistry> {
  const { loadFamilies } = await import('../../storage/families/registry.ts');
  return loadFamilies(familyModule);
}
