/**
 * The demo, the quickstart and the tests start their own servers. The user's shell may name
 * production servers and their credentials, which none of them may reach.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

const siteVariables: readonly RegExp[] = [
  /^TEMPORAL_(?!VERSION_CHECK_DISABLED$)/,
  /^(VAULT_|BAO_|CONSUL_|NOMAD_|PG)/,
  /^QUORUMSHIFT_(API|API_TOKEN|(CONTROL|MIGRATE)_CONFIG|(CONTROL|KEY|STATE)_DIR|LOG_FORMAT)$/,
];

export const proxyVariable: RegExp = /^(https?|all|grpc)_proxy$/i;

/** Removes those settings for this process and its children. A proxy stays, for downloads. */
export function useOnlyOwnServers(env: NodeJS.ProcessEnv = process.env): void {
  const names = Object.keys(env);
  for (const name of names) if (siteVariables.some((site) => site.test(name))) delete env[name];
  // The SDK accepts a missing file of profiles, but not an empty one.
  const configs = env['XDG_CONFIG_HOME'] || join(env['HOME'] ?? '', '.config');
  if (existsSync(join(configs, 'temporalio/temporal.toml')))
    env['TEMPORAL_CONFIG_FILE'] = '/nonexistent';
  if (!names.some((name) => proxyVariable.test(name))) return;
  const direct = [env['no_proxy'], env['NO_PROXY'], 'localhost,127.0.0.1,::1'].filter(Boolean);
  env['no_proxy'] = env['NO_PROXY'] = direct.includes('*') ? '*' : direct.join();
}
