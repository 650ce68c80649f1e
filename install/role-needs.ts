/** What a role's process uses on its machine, according to its configuration. */
import { readControlConfig } from '../control/control-config-file.ts';
import type { StoreLocation } from '../control/store/store-messages.ts';
import { hostConfigSchema } from '../schemas/host-config.ts';
import { readConfiguration } from '../schemas/parsing/configuration-file.ts';
import { readAgentConfig } from '../worker/agent/agent-configuration.ts';
import type { Role } from '../core/installed-paths.ts';

export interface RoleNeeds {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
  readonly keyDir?: string | undefined;
  /** The machine that the key must be enrolled for. */
  readonly host?: string;
  readonly store?: StoreLocation;
}

/** @throws `config.invalid` */
export async function roleNeeds(role: Role, config: string): Promise<RoleNeeds> {
  if (role === 'host') {
    return { reads: [], writes: (await readConfiguration(config, hostConfigSchema)).roots };
  }
  if (role === 'agent') {
    const { host, roots, signing, clusters, replicas } = await readAgentConfig(config);
    const reads = [...Object.values(clusters), ...Object.values(replicas)]
      .flatMap(({ adapter }) => Object.entries(adapter ?? {}))
      .flatMap(([name, path]) => (name.endsWith('File') && typeof path === 'string' ? path : []));
    return { reads, writes: roots, keyDir: signing?.keyDir, host };
  }
  const { controlDir, postgres, notify, keyDir } = await readControlConfig(config);
  const parameters = postgres && new URL(postgres.url).searchParams;
  const reads = [
    postgres?.passwordFile,
    ...['sslrootcert', 'sslcert', 'sslkey'].map((name) => parameters?.get(name)),
    role === 'control' && notify !== null && 'webhook' in notify ? notify.secretFile : null,
  ]
    .filter((path) => path != null)
    .filter((path) => path !== 'system');
  return { reads, writes: [], keyDir, store: { controlDir, postgres } };
}
