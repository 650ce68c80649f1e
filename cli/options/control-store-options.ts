/** How commands find the control plane's own store. */
import type { DeclaredInventory } from '../../control/inventory/inventory-file.ts';
import { fail } from '../../core/errors.ts';
import { readControlConfig } from '../../control/control-config-file.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import type { StoreLocation, StoreOptions } from '../../control/store/store-messages.ts';
import { controlConfigSchema } from '../../schemas/control-config.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';

export interface ControlStoreOptions {
  readonly controlDir?: string;
  readonly controlConfig?: string;
}

/**
 * Uses the options, of which the directory takes precedence; otherwise the directory of the local
 * `dev` process, or the default.
 * @throws `config.invalid`
 */
export async function storeLocationOf(options: ControlStoreOptions): Promise<StoreLocation> {
  if (options.controlDir !== undefined) return { controlDir: options.controlDir };
  const { controlDir, postgres } =
    options.controlConfig === undefined
      ? (devBeside() ?? controlConfigSchema.parse({}))
      : await readControlConfig(options.controlConfig);
  return { controlDir, postgres };
}

/** Reads the control store's inventory. @throws `store.unusable`; `usage.invalid` if it has none */
export async function storedInventory(options: ControlStoreOptions): Promise<DeclaredInventory> {
  const found = await withControlStore(options, { create: false }, (store) =>
    store.inventories.current(),
  );
  if (found !== null) return found.inventory;
  const reason =
    'the control store has no inventory yet: add a cluster with "quorumshift enroll", or store a file with "quorumshift inventory put <file>"';
  throw fail('usage.invalid', { reason });
}

/** Creates a missing store only on request. @throws `store.unusable` */
export async function withControlStore<T>(
  options: ControlStoreOptions,
  how: Omit<StoreOptions, 'controlDir'> & { readonly create: boolean },
  work: (store: ControlStore) => Promise<T>,
): Promise<T> {
  const store = await openControlStore({ ...(await storeLocationOf(options)), ...how });
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}
