/** How commands find the control plane's own store, on this machine. */
import { readControlConfig } from '../../control/control-config-file.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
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
export async function controlDirOf(options: ControlStoreOptions): Promise<string> {
  if (options.controlDir !== undefined) return options.controlDir;
  if (options.controlConfig === undefined) {
    return devBeside()?.controlDir ?? controlConfigSchema.parse({}).controlDir;
  }
  return (await readControlConfig(options.controlConfig)).controlDir;
}

/** Creates a missing store only on request. @throws `store.unusable` */
export async function withControlStore<T>(
  options: ControlStoreOptions,
  { create }: { readonly create: boolean },
  work: (store: ControlStore) => Promise<T>,
): Promise<T> {
  const store = await openControlStore({ controlDir: await controlDirOf(options), create });
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}
