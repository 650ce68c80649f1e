/** How offline commands get families beyond the built-in ones. */
import { Option } from 'commander';

export interface FamilyOptions {
  readonly familyModule?: readonly string[];
}

export function familyModuleOption(): Option {
  return new Option(
    '--family-module <module>',
    'load a backend family from this file or package; may be repeated',
  ).argParser((module, earlier?: readonly string[]) => [...(earlier ?? []), module]);
}
