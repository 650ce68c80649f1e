/** The options of `migrate`, and what they mean for one machine. */
import { readFile } from 'node:fs/promises';

import { isName } from '../../core/ids.ts';
import { fail, messageOf } from '../../core/errors.ts';
import type { Override } from '../../core/migration/overrides.ts';
import { isLocalAddress } from '../../core/raft/api-address.ts';
import type { LogStore, ProgramName } from '../../core/raft/programs.ts';
import { overrideNames, secretNames, type Overrides, type Secrets } from '../../remote/contract.ts';
import type { Destination } from '../../remote/root-shell.ts';
import {
  credentialIn,
  plainText,
  type CredentialKind,
} from '../../schemas/parsing/credential-text.ts';
import type { OutputFormat } from '../text/output.ts';

/** Each value is for all machines, or has the form `<name>=<value>`. */
type PerMachine = Partial<Record<keyof Overrides | 'ssh', readonly string[]>>;

export interface MigrateOptions extends PerMachine, Secrets {
  readonly program?: ProgramName | undefined;
  readonly to?: LogStore;
  readonly compact?: boolean;
  readonly soak?: number;
  readonly gate?: string;
  readonly cluster?: string;
  readonly inventory?: string;
  readonly policy?: string;
  readonly agentConfig?: string;
  readonly stateDir?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly finalize?: boolean;
  readonly rollback?: boolean;
  readonly status?: boolean;
  readonly skip?: readonly string[];
  readonly lift?: readonly string[];
  readonly trustLocalUsers?: boolean;
  readonly allow?: readonly Override[];
  readonly remoteDir?: string;
  readonly nodeArchive?: readonly string[];
  readonly sudoPasswordFile?: string;
  readonly takeOver?: boolean;
  /** Set by `enroll`, which shares the discovery. */
  readonly enrolledAs?: string;
  readonly output: OutputFormat;
}

export function usage(reason: string): Error {
  return fail('usage.invalid', { reason });
}

/** Checks the options that `migrate` and `enroll` share. @throws `usage.invalid` */
export function requireSiteOptions(options: MigrateOptions): void {
  const { cluster, remoteDir } = options;
  if (cluster !== undefined && !isName(cluster))
    throw usage('--cluster must be 1 to 64 letters, digits, ".", "_" or "-"');
  if (remoteDir !== undefined && !/^(\/[\w.-]+)+\/?$/.test(remoteDir))
    throw usage('--remote-dir must be an absolute path of letters, digits, ".", "_" and "-"');
  requireOneEach(options);
}

/** Parses values of the form `<name>=<value>`. A value for all machines has the key "". */
function byName(values: readonly string[] = []): Map<string, string> {
  const parts = values.map((text) => /^(?:([\w.-]+)=)?(.*)$/s.exec(text) ?? []);
  return new Map(parts.map(([, name = '', value = '']) => [name, value]));
}

/** @throws `usage.invalid` if a value would be ignored in favor of a later one */
export function requireOneEach(options: PerMachine): void {
  for (const option of [...overrideNames, 'ssh' as const]) {
    if (byName(options[option]).size === new Set(options[option]).size) continue;
    const flag = `--${option.replace(/[A-Z]/, '-$&').toLowerCase()}`;
    throw usage(
      `${flag} takes one plain value, and one ${flag} <server>=<value> for each server that differs`,
    );
  }
}

/** @throws `usage.invalid` if one server would answer for another, which may be stopped */
export function requireOwnUrls(urls: readonly string[]): void {
  const shared = urls
    .filter((url) => !isLocalAddress(url))
    .find((url, i, all) => all.indexOf(url) < i);
  if (shared === undefined) return;
  throw usage(
    `each server must be asked itself, not at ${shared}: use a loopback address, or --url <server>=<url>`,
  );
}

/** @param names the member's name and its SSH host */
export function overridesOf(options: PerMachine, ...names: string[]): Overrides {
  const chosen = overrideNames.flatMap((option) => {
    const values = byName(options[option]);
    const value = [...names, ''].map((name) => values.get(name)).find(Boolean);
    return value === undefined ? [] : [[option, value] as const];
  });
  return Object.fromEntries(chosen);
}

/** @throws `usage.invalid` if an option is for a machine that is not in `names` */
export function requireKnownNames(options: PerMachine, names: readonly string[]): void {
  const given = [...overrideNames, 'ssh' as const].flatMap((it) => [...byName(options[it]).keys()]);
  const unknown = given.find((name) => name !== '' && !names.includes(name));
  if (unknown === undefined) return;
  throw usage(`an option names "${unknown}", which is none of ${[...new Set(names)].join(', ')}`);
}

/** The machine that is asked first. */
export function firstDestination({ ssh }: PerMachine): Destination {
  const given = byName(ssh);
  return given.get('') ?? [...given.values()][0] ?? null;
}

/** The other machines that `--ssh` names. */
export function namedDestinations(options: PerMachine): Map<string, string> {
  return new Map([...byName(options.ssh)].filter(([, to]) => to !== firstDestination(options)));
}

/** The names that options can have for the first machine before its server is found. */
export function firstNames(options: PerMachine): string[] {
  const first = firstDestination(options);
  const named = [...byName(options.ssh)].filter(([name, to]) => name !== '' && to === first);
  return [...named.map(([name]) => name), sshHostOf(first)];
}

function partsOf(destination: string) {
  const pattern = destination.startsWith('ssh://')
    ? /^(ssh:\/\/(?:.*@)?)(.*?)(:\d+)?$/s
    : /^(.*@)?(.*)$/s;
  const [, before = '', host = '', after = ''] = pattern.exec(destination) ?? [];
  return { before, host, after };
}

export function sshHostOf(destination: Destination): string {
  return partsOf(destination ?? '').host;
}

/**
 * Returns a machine's SSH destination. Unless `--ssh` names the machine, it gets the user and the
 * port of the first machine.
 */
export function destinationOf(options: PerMachine, name: string, address: string): Destination {
  const first = firstDestination(options);
  if (first === null) return null;
  const { before, after } = partsOf(first);
  const given = byName(options.ssh);
  const host = address.replaceAll(/^\[|\]$/g, '');
  const isBracketed = before.startsWith('ssh://') && host.includes(':');
  return (
    given.get(name) ?? given.get(address) ?? `${before}${isBracketed ? `[${host}]` : host}${after}`
  );
}

/** @param addresses the SSH host of each machine */
export function destinationsOf(
  options: PerMachine,
  addresses: Readonly<Record<string, string>>,
): Map<string, Destination> {
  return new Map(
    Object.entries(addresses).map(([name, at]) => [name, destinationOf(options, name, at)]),
  );
}

/** The SSH host of each machine, with `--ssh` applied. */
export function sshHostsOf(
  options: PerMachine,
  addresses: Readonly<Record<string, string>>,
): Record<string, string> {
  return Object.fromEntries(
    [...destinationsOf(options, addresses)].map(([name, to]) => [name, sshHostOf(to)]),
  );
}

/** Formats the goal, such as `vault --to wal`. Parts that the options do not give are omitted. */
export function goalOf({ program, to, compact }: MigrateOptions): string {
  const words = [program ?? '--inventory', to && `--to ${to}`, compact && '--compact'];
  return words.filter(Boolean).join(' ');
}

/** The file's text, or only its credential of this kind. */
export function readGiven(file: string, kind?: CredentialKind): Promise<string> {
  return readFile(file)
    .then((bytes) => (kind === undefined ? plainText(bytes) : credentialIn(kind, bytes)))
    .catch((cause: unknown) => {
      throw usage(`${file} cannot be read: ${messageOf(cause)}`);
    });
}

export async function readSecrets(options: Secrets): Promise<Secrets> {
  const secrets: Secrets = {};
  for (const name of secretNames) {
    const file = options[name];
    if (file !== undefined) secrets[name] = await readGiven(file, name);
  }
  return secrets;
}
