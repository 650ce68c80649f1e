/** The families that ship: the one place that names them all (FAM-6). */
import { FamilyRegistry } from '../family-registry.ts';
import { withFamilyModules } from './family-modules.ts';
import { boltdbFamily, walFamily } from './hashicorp/family.ts';
import { localFamily } from './local/family.ts';
import { memoryFamily } from './memory/family.ts';
import { rocksdbFamily } from './rocksdb/family.ts';
import { sqliteFamily } from './sqlite/family.ts';
import { withUnloadedFamilies } from './unloaded-family.ts';

export function defaultFamilies(): FamilyRegistry {
  const databases = [rocksdbFamily, sqliteFamily];
  return new FamilyRegistry([localFamily, ...databases, boltdbFamily, walFamily, memoryFamily]);
}

/**
 * The built-in families and those of the given modules. A process that opens storage calls this
 * once, and passes the registry on.
 * @throws `family.module-invalid`
 */
export function loadFamilies(modules?: readonly string[]): Promise<FamilyRegistry> {
  return withFamilyModules(defaultFamilies(), modules);
}

/**
 * The registry for the control plane, which opens no storage: it accepts any scheme, and a machine
 * judges it.
 */
export const controlPlaneFamilies: FamilyRegistry = withUnloadedFamilies(defaultFamilies());
