/** The files that a role needs on its machine. The units are those of examples/systemd. */
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

import { stringify } from 'yaml';

import { launcher, programDirectory } from '../../remote/enrollment.ts';
import {
  configPath,
  environmentPath,
  keyDir,
  polkitDirectory,
  unitPath,
  type Role,
} from '../../core/installed-paths.ts';
import { variablesText } from './environment-file.ts';
import { fail } from '../../core/errors.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { controlConfigSchema, postgresSchema } from '../../schemas/control-config.ts';
import type { TemporalOptions } from '../options/temporal-options.ts';
import { mergedConfig, type InitFiles } from './init-files.ts';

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

export interface RoleFile {
  /** On the machine. */
  readonly path: string;
  readonly mode: number;
  /** Called only if the file does not exist. @throws `usage.invalid` */
  content(): string;
  /** The new content of a file that exists. If absent, that file is kept. */
  update?(present: string): string;
}

export function roleFiles(role: Role, options: RoleOptions): RoleFile[] {
  requireUserName(options.user);
  const { init, user } = options;
  const units = [...(options.unit ?? []), ...(init?.units ?? [])];
  if (role !== 'agent' && (init !== undefined || units.length > 0)) {
    throw invalid('--from and --unit are options of the role agent');
  }
  const update = init && { update: (present: string) => mergedConfig(present, init) };
  return [
    // Before the configuration that names them.
    ...(init?.scripts ?? []).map(({ path, text }) => {
      return { path, mode: 0o755, content: () => text, update: () => text };
    }),
    ...(user === 'root' ? [] : units.map((name) => polkitRule(user, name))),
    { path: configPath(role), mode: 0o644, content: () => configuration(role, options), ...update },
    // systemd reads it as root, and it may have an API key.
    ...(role === 'host'
      ? []
      : [{ path: environmentPath, mode: 0o600, content: () => environment(options) }]),
    { path: unitPath(role), mode: 0o644, content: () => unitText(role, options) },
  ];
}

function configuration(role: Role, options: RoleOptions): string {
  const json = (value: object) => `${JSON.stringify(value, null, 2)}\n`;
  if (role === 'control' || role === 'api') {
    return controlConfiguration(options) + (options.hasKeys === true ? stringify({ keyDir }) : '');
  }
  const given = options.init?.config;
  const roots = [...(options.storage ?? []), ...(given?.roots ?? [])].map((path) => resolve(path));
  if (roots.length === 0) throw invalid(`the role ${role} needs --storage`);
  if (role === 'host') {
    const metrics = options.listen === undefined ? null : placeOf(options.listen);
    if (metrics !== null && isIP(metrics.address) === 0)
      throw invalid('--listen needs an IP address');
    return json({ roots, replicas: [], metrics });
  }
  const signing = options.hasKeys === true && { signing: { keyDir, enforce: true } };
  const config = { ...given, host: options.host ?? given?.host ?? hostname(), roots, ...signing };
  if (agentConfigSchema.safeParse(config).success) return json(config);
  throw invalid(`"${config.host}" cannot be the name of a machine, so choose one with --host`);
}

export function polkitRule(user: string, name: string): RoleFile {
  if (!/^[\w@:.-]+$/.test(name)) throw invalid(`"${name}" is not the name of a unit`);
  const service = name.endsWith('.service') ? name : `${name}.service`;
  const text = `// Lets Quorumshift's agent stop and start this service.
polkit.addRule(function (action, subject) {
  if (action.id == "org.freedesktop.systemd1.manage-units" && subject.user == "${user}" &&
      action.lookup("unit") == "${service}" &&
      ["start", "stop", "reset-failed"].indexOf(action.lookup("verb")) >= 0)
    return polkit.Result.YES;
});
`;
  return {
    path: `${polkitDirectory}/50-quorumshift-${service}.rules`,
    mode: 0o644,
    content: () => text,
  };
}

function controlConfiguration({ postgres: url, postgresPasswordFile }: RoleOptions): string {
  const { controlDir } = controlConfigSchema.parse({});
  if (url === undefined) {
    if (postgresPasswordFile === undefined) return stringify({ controlDir });
    throw invalid('--postgres-password-file needs --postgres');
  }
  const passwordFile = postgresPasswordFile && resolve(postgresPasswordFile);
  const { data: postgres, error } = postgresSchema.safeParse({ url, passwordFile });
  if (error === undefined) return stringify({ controlDir, postgres });
  throw invalid(
    '--postgres must be like postgres://user@host:5432/database, and the password belongs in --postgres-password-file',
  );
}

function environment({ address, namespace }: RoleOptions): string {
  const given = {
    ...process.env,
    ...(address && { TEMPORAL_ADDRESS: address }),
    ...(namespace && { TEMPORAL_NAMESPACE: namespace }),
  };
  const variables = Object.entries(given)
    .filter(([name]) => name.startsWith('TEMPORAL_'))
    .map(([name, value]) => [name, /_(PATH|FILE)$/.test(name) ? resolve(value) : value] as const);
  return variablesText(Object.fromEntries(variables));
}

export function inPackage(path: string): string {
  return fileURLToPath(new URL(`../../../${path}`, import.meta.url));
}

/** An upgrade by `enroll` deletes this build, but keeps its launcher. */
function ownCommand(): string[] {
  const isEnrolled =
    existsSync(launcher) && process.execPath.startsWith(`${realpathSync(programDirectory)}/`);
  return isEnrolled ? [launcher] : [process.execPath, inPackage('bin/quorumshift.mjs')];
}

/** @param command runs Quorumshift on the unit's machine */
export function unitText(
  role: Role,
  { user, listen }: RoleOptions,
  command = ownCommand(),
): string {
  const template = readFileSync(inPackage(`examples/systemd/quorumshift-${role}.service`), 'utf8');
  const program = command.map(unitWord).join(' ');
  if (listen !== undefined) placeOf(listen);
  const more = listen === undefined || role === 'host' ? '' : ` --listen ${listen}`;
  const written = template.replace(
    /^ExecStart=\S+(.*)$/m,
    (_, rest: string) => `ExecStart=${program}${rest}${more}`,
  );
  return withUser(written, user);
}

export function withUser(unit: string, user: string): string {
  const written = unit.replace(/^User=.*$/m, `User=${user}`);
  // Root would be unable to read the files of another user.
  return user === 'root' ? written.replace('CapabilityBoundingSet=\n', '') : written;
}

/** @throws `usage.invalid` */
export function requireUserName(user: string): void {
  if (!/^[\w][\w.-]{0,31}$/.test(user)) throw invalid('--user must be the name of a user');
}

/** systemd.service(5), "Command lines". */
function unitWord(word: string): string {
  return /^[\w/.@+-]+$/.test(word) ? word : JSON.stringify(word).replaceAll(/[%$]/g, '$&$&');
}

function placeOf(listen: string): { address: string; port: number } {
  const [, bracketed, address = bracketed, port] =
    /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(listen) ?? [];
  if (address === undefined || Number(port) > 65_535)
    throw invalid('--listen must be like 0.0.0.0:9465');
  return { address, port: Number(port) };
}

function invalid(reason: string): Error {
  return fail('usage.invalid', { reason });
}
