/**
 * Checks the files of a role as they are on disk, whoever wrote them. The only thing that it
 * creates is the store's directory, whose path and owner those files determine.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';

import { variablesIn } from './environment-file.ts';
import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { PostgresConnection } from '../../control/postgres/postgres-connection.ts';
import { markPostgres } from '../../control/postgres/postgres-marker.ts';
import {
  keyId,
  machineKeys,
  orderKeys,
  readSigningKey,
  readTrustedKeys,
  signingKeyFile,
  trustedKeysFile,
} from '../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../control/signing/signatures.ts';
import type { StoreLocation } from '../../control/store/store-messages.ts';
import { messageOf } from '../../core/errors.ts';
import { postgresPlace, type PostgresConfig } from '../../schemas/control-config.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { withTemporal } from '../options/temporal-options.ts';
import { configPath, environmentPath, unitPath, type Role } from './role-files.ts';
import { roleNeeds, type RoleNeeds } from './role-needs.ts';
import { sandboxWarnings } from './role-warnings.ts';

const run = promisify(execFile);
const roles: readonly Role[] = ['agent', 'host', 'control', 'api'];

export async function roleChecks(role: Role, root: string): Promise<HealthCheck[]> {
  const checks: HealthCheck[] = [];
  const check = async (name: string, remedy: string, measure: () => Promise<string>) => {
    const found = await measure().then(
      (measured) => ({ ok: true, measured, remedy: '' }),
      (error: unknown) => ({
        ok: false,
        measured: messageOf(error),
        remedy,
      }),
    );
    checks.push({ check: name, ...found });
    return found.ok;
  };
  const config = join(root, configPath(role));
  let needs: RoleNeeds = { reads: [], writes: [] };
  await check('configuration', `Correct ${config}.`, async () => {
    needs = await roleNeeds(role, config);
    return 'valid';
  });
  const { writes, keyDir, store } = needs;
  await check('unit', `Correct ${unitPath(role)}.`, () => verifyUnit(join(root, unitPath(role))));
  const user = (await userOf(root, role)) ?? 'root';
  await check('one user', 'Give all units on this machine the same User=.', async () => {
    for (const other of roles) {
      const its = (await userOf(root, other)) ?? user;
      if (its !== user)
        throw new Error(
          `${other} runs as ${its}, and systemd gives /var/lib/quorumshift to one user`,
        );
    }
    return user;
  });
  const variables =
    role === 'host' ? {} : variablesIn(await readFile(join(root, environmentPath), 'utf8'));
  if (await check('user', `useradd --system ${user}`, () => idOf(user))) {
    const secrets = Object.entries(variables).filter(([name]) => /_(PATH|FILE)$/.test(name));
    const reads = [
      process.execPath,
      process.argv[1] ?? '',
      config,
      ...needs.reads,
      ...secrets.map(([, path]) => path),
    ];
    await check('access', `Create it, and let ${user} use it.`, () =>
      requireAccess(user, { reads, writes }),
    );
    if (keyDir !== undefined) {
      const made = role === 'agent' ? 'key enroll' : 'key create';
      const remedy = `Use the keys of "quorumshift ${made}", and run: chown -R ${user} ${keyDir}`;
      await check('keys', remedy, () =>
        requireKeys({ role, user, host: needs.host }, join(root, keyDir)),
      );
    }
    if (store !== undefined) {
      const controlDir = join(root, store.controlDir);
      const remedy = `Give ${controlDir} to ${user}, and let that user enter its parents.`;
      await check('store', remedy, () => prepareStore(user, { ...store, controlDir }));
    }
    const unit = await readFile(join(root, unitPath(role)), 'utf8').catch(() => '');
    checks.push(...sandboxWarnings(unit, { ...store, reads: reads.concat(keyDir ?? []) }));
  }
  if (role === 'host') return checks;
  const postgres = store?.postgres;
  if (postgres != null) {
    await check('PostgreSQL', `Start PostgreSQL, or correct ${config}.`, async () =>
      reachPostgres(postgres),
    );
  }
  await check('Temporal', `Start Temporal, or correct ${environmentPath}.`, () =>
    reachTemporal(variables),
  );
  return checks;
}

/** Null if the role has no unit. */
export async function userOf(root: string, role: Role): Promise<string | null> {
  const unit = await readFile(join(root, unitPath(role)), 'utf8').catch(() => null);
  return unit && (/^User=(.+)$/m.exec(unit)?.[1] ?? 'root');
}

async function idOf(user: string): Promise<string> {
  const { stdout } = await run('id', ['-u', user]).catch(() => {
    throw new Error(`there is no user ${user}`);
  });
  return `${user} (${stdout.trim()})`;
}

async function verifyUnit(path: string): Promise<string> {
  try {
    await run('systemd-analyze', ['verify', path]);
    return 'systemd accepts it';
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return 'not checked, because systemd-analyze is not installed';
    throw error;
  }
}

async function requireAccess(
  user: string,
  { reads, writes }: Readonly<Record<'reads' | 'writes', readonly string[]>>,
): Promise<string> {
  if (process.geteuid?.() !== 0) return `not checked, because only root can act as ${user}`;
  for (const [flag, verb, paths] of [
    ['-r', 'read', reads],
    ['-w', 'write', writes],
  ] as const) {
    for (const path of paths) {
      await run('runuser', ['-u', user, '--', 'test', flag, path], { cwd: '/' }).catch(() => {
        throw new Error(`${user} cannot ${verb} ${path}`);
      });
    }
  }
  return `${user} can use the program and its files`;
}

async function requireKeys(
  {
    role,
    user,
    host,
  }: { readonly role: Role; readonly user: string; readonly host: string | undefined },
  keyDir: string,
): Promise<string> {
  const keys = await readTrustedKeys(keyDir);
  const trusted = orderKeys(keys);
  const [list, file] = [trustedKeysFile(keyDir), signingKeyFile(keyDir)];
  // A control worker only verifies.
  const own = role === 'control' ? null : publicKeyOf(await readSigningKey(keyDir));
  await requireAccess(user, { reads: own === null ? [list] : [list, file], writes: [] });
  if (own === null) return `it verifies answers with ${list}`;
  const signsOrders = trusted.includes(own);
  if (role === 'agent' && signsOrders) {
    throw new Error(`${file} signs orders, so an agent must not have it`);
  }
  if (role === 'api' && !signsOrders) throw new Error(`${file} is not trusted to sign orders`);
  const signs = `it signs with key ${keyId(own)}`;
  if (host === undefined || machineKeys(keys, host).includes(own)) return signs;
  const listed = keys.find(({ key }) => key === own);
  // Earlier releases did not list a machine's own key there.
  if (listed === undefined) return `${signs}, whose machine only "doctor --key-dir" can check`;
  throw new Error(
    `${file} is ${listed.name === host ? 'revoked' : `the key of machine ${listed.name}, not of ${host}`}`,
  );
}

/**
 * Root may run `restore` or `token create` before the service first starts. They would create
 * directories that only root can enter.
 */
async function prepareStore(user: string, store: StoreLocation): Promise<string> {
  const { controlDir, postgres } = store;
  if (process.geteuid?.() !== 0) return `not checked, because only root can act as ${user}`;
  if (!existsSync(controlDir)) {
    await mkdir(dirname(controlDir), { recursive: true });
    await mkdir(controlDir, { mode: 0o700 });
    await run('chown', ['-h', '--', `${user}:`, controlDir]);
  }
  if (postgres != null && !existsSync(join(controlDir, 'control.db'))) {
    markPostgres(controlDir, postgresPlace(postgres));
  }
  await requireAccess(user, { reads: [], writes: [controlDir] });
  return `${user} can write ${controlDir}`;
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
