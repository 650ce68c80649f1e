/**
 * Checks the files of a role as they are on disk, whoever wrote them. It only creates the store's
 * directory and restricts the configuration, because the unit determines the user of both.
 */
import { constants, existsSync, statSync } from 'node:fs';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join, basename } from 'node:path';

import { Obstacle, unchecked, type Warning } from '../activities/preflight/findings.ts';
import { configPath, environmentPath, unitPath, type Role } from '../core/installed-paths.ts';
import { printedWord } from '../core/text/shell-word.ts';
import { run } from './change-files.ts';
import { variablesIn } from './environment-file.ts';
import { mayAccess } from './run-as.ts';
import type { HealthCheck } from '../client/temporal/health-checks.ts';
import { markPostgres } from '../control/postgres/postgres-marker.ts';
import {
  keyId,
  machineKeys,
  orderKeys,
  readSigningKey,
  readTrustedKeys,
  signingKeyFile,
  trustedKeysFile,
} from '../control/signing/key-directory.ts';
import { publicKeyOf } from '../control/signing/signatures.ts';
import type { StoreLocation } from '../control/store/store-messages.ts';
import { messageOf } from '../core/errors.ts';
import { postgresPlace } from '../schemas/control-config.ts';
import { isErrno } from '../storage/files/durable-files.ts';
import { openGuarded } from '../storage/os/guarded-path.ts';
import { roleNeeds, type RoleNeeds } from './role-needs.ts';

const roles: readonly Role[] = ['agent', 'host', 'control', 'api'];

export function checked(
  check: string,
  remedy: string,
  measure: () => Promise<string | Warning>,
): Promise<HealthCheck> {
  return measure().then(
    (found) =>
      typeof found === 'string'
        ? { check, ok: true, status: 'passed', measured: found, remedy: '' }
        : {
            check,
            ok: true,
            status: found.status ?? 'warning',
            measured: found.warning,
            remedy: found.remedy,
          },
    (error: unknown) => ({
      check,
      ok: false,
      status: 'failed',
      measured: messageOf(error),
      remedy: error instanceof Obstacle ? error.remedy : remedy,
    }),
  );
}

interface Installed {
  readonly checks: HealthCheck[];
  /** With all files that it reads. */
  readonly needs: RoleNeeds;
  readonly variables: Record<string, string>;
}

/**
 * Checks a role's installation, including its configuration, its unit and its user's access.
 * @param given.program the files that the unit runs
 */
export async function installedChecks(
  role: Role,
  { root, program }: { readonly root: string; readonly program: readonly string[] },
): Promise<Installed> {
  const checks: HealthCheck[] = [];
  const check = async (...given: Parameters<typeof checked>): Promise<boolean> => {
    const found = await checked(...given);
    checks.push(found);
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
  const secrets = Object.entries(variables).filter(([name]) => /_(PATH|FILE)$/.test(name));
  const credentials = [...needs.reads, ...secrets.map(([, path]) => path)];
  const reads = [...program, config, ...credentials];
  if (await check('user', `useradd --system ${printedWord(user)}`, () => idOf(user))) {
    await check('access', `Create it, and let ${user} use it.`, async () => {
      await restrictTo(user, config);
      return requireAccess(user, { reads, writes }, credentials);
    });
    if (keyDir !== undefined) {
      const made = role === 'agent' ? 'key enroll' : 'key create';
      const remedy = `Use the keys of "quorumshift ${made}", and run: chown -R ${printedWord(user)} ${printedWord(keyDir)}`;
      await check('keys', remedy, () =>
        requireKeys({ role, user, host: needs.host }, join(root, keyDir)),
      );
    }
    if (store !== undefined) {
      const controlDir = join(root, store.controlDir);
      const remedy = `Give ${controlDir} to ${user}, and let that user enter its parents.`;
      await check('store', remedy, () => prepareStore(user, { ...store, controlDir }));
    }
  }
  return { checks, needs: { ...needs, reads }, variables };
}

/** Returns the user that the role's unit runs as, or null if the role has no unit. */
export async function userOf(root: string, role: Role): Promise<string | null> {
  const unit = await readFile(join(root, unitPath(role)), 'utf8').catch(() => null);
  return unit && (/^User=(.+)$/m.exec(unit)?.[1] ?? 'root');
}

async function idOf(user: string): Promise<string> {
  const uid = await run('id', '-u', user).catch(() => {
    throw new Error(`there is no user ${user}`);
  });
  return `${user} (${uid})`;
}

async function verifyUnit(path: string): Promise<string | Warning> {
  try {
    await run('systemd-analyze', 'verify', path);
    return 'systemd accepts it';
  } catch (error) {
    if (isErrno(error, 'ENOENT'))
      return unchecked(
        'systemd-analyze is not installed',
        'Check the unit on a machine with systemd.',
      );
    throw error;
  }
}

/** A configuration may hold a secret, so the user's group reads it in place of all users. */
async function restrictTo(user: string, config: string): Promise<void> {
  if (process.geteuid?.() !== 0 || !existsSync(config)) return;
  const file = await openGuarded(config, constants.O_RDONLY);
  try {
    const { mode, uid } = await file.stat();
    const isForGroup = uid === 0 && (mode & 0o040) !== 0;
    if ((mode & 0o004) === 0 && (!isForGroup || (await mayAccess(user, '-r', config)))) return;
    await file.chown(uid, Number(await run('id', '-g', '--', user)));
    await file.chmod((mode & 0o700) | 0o040);
  } finally {
    await file.close();
  }
}

async function requireAccess(
  user: string,
  { reads, writes }: Readonly<Record<'reads' | 'writes', readonly string[]>>,
  credentials: readonly string[] = [],
): Promise<string | Warning> {
  if (process.geteuid?.() !== 0)
    return unchecked(`only root can act as ${user}`, 'Run this command as root.');
  const may = (flag: string, path: string): Promise<boolean> => mayAccess(user, flag, path);
  for (const path of reads) {
    if (await may('-r', path)) continue;
    const problem = `${user} cannot read ${path}`;
    if (!existsSync(path)) throw new Error(`${problem}, which does not exist`);
    const [who, file, copy] = [user, path, `/etc/quorumshift/${basename(path)}`].map((word) =>
      printedWord(word),
    );
    // Another user's file may be in use, and a private directory stays private.
    const remedy =
      statSync(path).uid === 0 && (await may('-e', path))
        ? `Run: chown ${who} ${file}`
        : `Name a copy in the configuration in /etc/quorumshift instead: install -m 600 -o ${who} ${file} ${copy}`;
    throw credentials.includes(path) ? new Obstacle(problem, remedy) : new Error(problem);
  }
  for (const path of writes)
    if (!(await may('-w', path))) throw new Error(`${user} cannot write ${path}`);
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
 * Creates the control store's directory for `user` if it is missing, and checks that the user can
 * write it. Root may run `restore` or `token create` before the service first starts. Those
 * commands would create directories that only root can enter.
 */
async function prepareStore(user: string, store: StoreLocation): Promise<string | Warning> {
  const { controlDir, postgres } = store;
  if (process.geteuid?.() !== 0)
    return unchecked(`only root can act as ${user}`, 'Run this command as root.');
  if (!existsSync(controlDir)) {
    await mkdir(dirname(controlDir), { recursive: true });
    await mkdir(controlDir, { mode: 0o700 });
    await run('chown', '-h', '--', `${user}:`, controlDir);
  }
  if (postgres != null && !existsSync(join(controlDir, 'control.db'))) {
    markPostgres(controlDir, postgresPlace(postgres));
  }
  await requireAccess(user, { reads: [], writes: [controlDir] });
  return `${user} can write ${controlDir}`;
}
