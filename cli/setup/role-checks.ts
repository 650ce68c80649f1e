/** The checks of `setup`: those of the installed files, and of the role's connections. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

import type { Client } from '@temporalio/client';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { PostgresConnection } from '../../control/postgres/postgres-connection.ts';
import { checked, installedChecks, userOf } from '../../install/installed-checks.ts';
import type { PostgresConfig } from '../../schemas/control-config.ts';
import { strandedRuns } from '../../worker/control/handover/stranded-runs.ts';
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
  const temporal = await checked('Temporal', remedy, () => inNamespace(variables, describe));
  if (role !== 'control' || !temporal.ok) return [...checks, temporal];
  const end = 'End each of these runs with the earlier release, and then upgrade again.';
  return [
    ...checks,
    temporal,
    await checked('open runs', end, () => inNamespace(variables, requireContinuable)),
  ];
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
function inNamespace(
  variables: Readonly<Record<string, string>>,
  check: (client: Client) => Promise<string>,
): Promise<string> {
  for (const name of Object.keys(process.env))
    if (name.startsWith('TEMPORAL_')) delete process.env[name];
  // Nor does the service read this user's profile.
  Object.assign(process.env, { HOME: '/nonexistent', XDG_CONFIG_HOME: '/nonexistent' }, variables);
  const address = variables['TEMPORAL_ADDRESS'];
  return withTemporal(address === undefined ? {} : { address }, ({ client }) => check(client));
}

async function describe(client: Client): Promise<string> {
  const { namespace } = client.options;
  await client.workflowService.describeNamespace({ namespace });
  return `it has the namespace ${namespace}`;
}

async function requireContinuable(client: Client): Promise<string> {
  const { open, stranded } = await strandedRuns(client);
  const texts = stranded.map(
    ({ workflowId, reason }) => `${workflowId} would stop, because ${reason}`,
  );
  if (texts.length > 0) throw new Error(texts.join('; '));
  return open === 0 ? 'no earlier release has any' : `${open} workflows will be handed over`;
}
