/** The checks of `setup`: those of the installed files, and of the role's connections. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { PostgresConnection } from '../../control/postgres/postgres-connection.ts';
import { checked, installedChecks, userOf } from '../../install/installed-checks.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import { withTemporal } from '../options/temporal-options.ts';
import { configPath, environmentPath, unitPath, type Role } from './role-files.ts';
import { sandboxWarnings } from './role-warnings.ts';

export { userOf };

export async function roleChecks(role: Role, root: string): Promise<HealthCheck[]> {
  const program = [process.execPath, process.argv[1] ?? ''];
  const { checks, needs, variables } = await installedChecks(role, { root, program });
  const { reads, keyDir, store } = needs;
  const unit = await readFile(join(root, unitPath(role)), 'utf8').catch(() => '');
  checks.push(...sandboxWarnings(unit, { ...store, reads: reads.concat(keyDir ?? []) }));
  if (role === 'host') return checks;
  const postgres = store?.postgres;
  if (postgres != null) {
    const remedy = `Start PostgreSQL, or correct ${join(root, configPath(role))}.`;
    checks.push(await checked('PostgreSQL', remedy, async () => reachPostgres(postgres)));
  }
  const remedy = `Start Temporal, or correct ${environmentPath}.`;
  return [...checks, await checked('Temporal', remedy, () => reachTemporal(variables))];
}

function reachPostgres(config: PostgresConfig): string {
  const connection = new PostgresConnection(config);
  try {
    connection.withRetries(() => connection.query('SELECT 1'));
    return `${connection.place} accepts the connection`;
  } finally {
    connection.close();
  }
}

/** With the service's variables instead of this shell's. */
function reachTemporal(variables: Readonly<Record<string, string>>): Promise<string> {
  for (const name of Object.keys(process.env))
    if (name.startsWith('TEMPORAL_')) delete process.env[name];
  // Nor does the service read this user's profile.
  Object.assign(process.env, { HOME: '/nonexistent', XDG_CONFIG_HOME: '/nonexistent' }, variables);
  const address = variables['TEMPORAL_ADDRESS'];
  return withTemporal(address === undefined ? {} : { address }, async ({ client }) => {
    const { namespace } = client.options;
    await client.workflowService.describeNamespace({ namespace });
    return `it has the namespace ${namespace}`;
  });
}
