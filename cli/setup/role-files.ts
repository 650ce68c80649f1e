/** Describes the installation that the options of `setup` ask for. */
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';

import { settingsIn, type Settings } from '../../install/kept-edits.ts';
import { placeOf, requireUserName, unitText } from '../../install/unit-text.ts';
import { type Installation } from '../../install/wanted-files.ts';
import {
  configPath,
  environmentPath,
  keyDir,
  polkitDirectory,
  unitPath,
  type Role,
} from '../../core/installed-paths.ts';
import { fail } from '../../core/errors.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { controlConfigSchema, postgresSchema } from '../../schemas/control-config.ts';
import type { TemporalOptions } from '../options/temporal-options.ts';
import { mergedConfig, type InitFiles } from '../../install/init-files.ts';

export { configPath, environmentPath, keyDir, polkitDirectory, unitPath, type Role };

export interface RoleOptions extends TemporalOptions {
  readonly user: string;
  readonly host?: string;
  readonly storage?: readonly string[];
  /** What `init` has written for this machine. */
  readonly init?: InitFiles;
  /** The units that the agent's hooks stop and start. */
  readonly unit?: readonly string[];
  readonly listen?: string;
  /** Whether the machine has been given keys. */
  readonly hasKeys?: boolean;
  readonly postgres?: string;
  readonly postgresPasswordFile?: string;
}

/** @param present the machine's files by their paths @throws `usage.invalid` */
export function installationOf(
  role: Role,
  options: RoleOptions,
  present: Readonly<Record<string, string>>,
): Installation {
  const { init, user } = options;
  requireUserName(user);
  const units = [...(options.unit ?? []), ...(init?.units ?? [])];
  if (role !== 'agent' && (init !== undefined || units.length > 0)) {
    throw invalid('--from and --unit are options of the role agent');
  }
  const own = present[configPath(role)];
  const config =
    own === undefined ? configuration(role, options) : init && settingsIn(mergedConfig(own, init));
  return {
    role,
    user,
    units,
    scripts: init?.scripts ?? [],
    unit: unitText(role, options),
    ...(config && { config }),
    ...(!(environmentPath in present) && { variables: environment(options) }),
  };
}

function configuration(role: Role, options: RoleOptions): Settings {
  if (role === 'control' || role === 'api') {
    return { ...controlConfiguration(options), ...(options.hasKeys === true && { keyDir }) };
  }
  const given = options.init?.config;
  const roots = [...(options.storage ?? []), ...(given?.roots ?? [])].map((path) => resolve(path));
  if (roots.length === 0) throw invalid(`the role ${role} needs --storage`);
  if (role === 'host') {
    const metrics = options.listen === undefined ? null : placeOf(options.listen);
    if (metrics !== null && isIP(metrics.address) === 0)
      throw invalid('--listen needs an IP address');
    return { roots, replicas: [], metrics };
  }
  const signing = options.hasKeys === true && { signing: { keyDir, enforce: true } };
  const config = { ...given, host: options.host ?? given?.host ?? hostname(), roots, ...signing };
  if (agentConfigSchema.safeParse(config).success) return config;
  throw invalid(`"${config.host}" cannot be the name of a machine, so choose one with --host`);
}

function controlConfiguration({ postgres: url, postgresPasswordFile }: RoleOptions): Settings {
  const { controlDir } = controlConfigSchema.parse({});
  if (url === undefined) {
    if (postgresPasswordFile === undefined) return { controlDir };
    throw invalid('--postgres-password-file needs --postgres');
  }
  const passwordFile = postgresPasswordFile && resolve(postgresPasswordFile);
  const { data: postgres, error } = postgresSchema.safeParse({ url, passwordFile });
  if (error === undefined) return { controlDir, postgres };
  throw invalid(
    '--postgres must be like postgres://user@host:5432/database, and the password belongs in --postgres-password-file',
  );
}

function environment({ address, namespace }: RoleOptions): Record<string, string> {
  const given = {
    ...process.env,
    ...(address && { TEMPORAL_ADDRESS: address }),
    ...(namespace && { TEMPORAL_NAMESPACE: namespace }),
  };
  const variables = Object.entries(given)
    .filter(([name]) => name.startsWith('TEMPORAL_'))
    .map(([name, value]) => [name, /_(PATH|FILE)$/.test(name) ? resolve(value) : value] as const);
  return Object.fromEntries(variables);
}

function invalid(reason: string): Error {
  return fail('usage.invalid', { reason });
}
