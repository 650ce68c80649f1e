/** Combines what a cluster reports with the options of `init` into the settings of each machine. */
import { statSync } from 'node:fs';
import { posix } from 'node:path';

import type { ConfigFlags } from '../activities/server/server-config.ts';
import { fail } from '../core/errors.ts';
import { isName } from '../core/ids.ts';
import { isLocalAddress, socketOf } from '../core/raft/api-address.ts';
import {
  isAtLeast,
  knowsWal,
  programs,
  releaseText,
  walCaution,
  walProblem,
  type LogStore,
  type ProgramName,
} from '../core/raft/programs.ts';
import type { FoundCluster, FoundServer } from '../activities/members/adapters/server-program.ts';
import { storeAt } from './detect-store.ts';
import type { ServerAccess } from '../schemas/agent-config.ts';
import { ownCommand } from './unit-text.ts';

export interface SetupOptions {
  readonly cluster?: string;
  readonly from?: LogStore;
  readonly to?: LogStore;
  readonly raftDir?: string;
  readonly serverConfig?: string;
  readonly configFlags?: ConfigFlags | undefined;
  readonly unit?: string;
  readonly agentDir: string;
  readonly agentStateDir?: string;
  readonly command?: Machine['command'];
  readonly memberUrl?: readonly string[];
}

/** The machine has the name of its member. */
export interface Machine {
  readonly member: string;
  readonly raftId: string;
  readonly access: ServerAccess;
  readonly raftDir: string;
  /** Its log store now; absent if that is unknown. */
  readonly from?: LogStore | undefined;
  readonly serverConfig: string;
  readonly configFlags?: ConfigFlags | undefined;
  readonly unit: string;
  readonly agentDir: string;
  /** Runs Quorumshift there, for a hook that an operator or an earlier agent starts. */
  readonly command?: readonly string[] | undefined;
  /** Null for the agent's default. */
  readonly stateDir: string | null;
}

export interface ClusterSetup {
  readonly program: ProgramName;
  /** Such as "Consul 1.7". */
  readonly release: string;
  readonly cluster: string;
  readonly from: LogStore;
  readonly to: LogStore;
  readonly hasWal: boolean;
  readonly canTransfer: boolean;
  readonly machines: readonly Machine[];
  readonly warnings?: readonly string[];
}

/** @throws `usage.invalid` */
export function clusterSetup(
  access: ServerAccess,
  found: FoundCluster,
  options: SetupOptions,
): ClusterSetup {
  const { kind: program } = access;
  const defaults = programs[program];
  const release = releaseText(program, found);
  const noWal = walProblem(program, found);
  const hasWal = knowsWal(program, found);
  const { cluster = program, to = noWal === null ? 'wal' : 'boltdb' } = options;
  const raftDir = pathOf('--raft-dir', options.raftDir ?? found.raftDir ?? defaults.raftDir);
  const serverConfig = pathOf('--server-config', options.serverConfig ?? defaults.serverConfig);
  const agentDir = pathOf('--agent-dir', options.agentDir);
  const { agentStateDir, unit = program } = options;
  const stateDir = agentStateDir === undefined ? null : pathOf('--agent-state-dir', agentStateDir);
  const servers = named(found.servers);
  const urls = memberUrls(options.memberUrl ?? [], servers);
  const machines = servers.map((server) => {
    const fill = (text: string) => text.replaceAll('{member}', server.name);
    const url = urls.get(server.name) ?? server.url ?? likeAsked(access.url, server);
    return {
      member: server.name,
      raftId: server.raftId,
      access: { ...access, url },
      raftDir: fill(raftDir),
      from: options.from ?? storeAt(fill(raftDir)) ?? found.logStore,
      serverConfig: fill(serverConfig),
      configFlags: options.configFlags,
      command: options.command ?? (ownCommand().every(isOnlyRoots) ? ownCommand() : undefined),
      unit: fill(unit),
      agentDir: fill(agentDir),
      stateDir: stateDir && fill(stateDir),
    };
  });
  requireApart(servers, machines);
  const canTransfer = isAtLeast(found.version, defaults.transferSince);
  const stores = machines.flatMap((machine) => machine.from ?? []);
  // Some servers may have been migrated already.
  const from = stores.find((store) => store !== to) ?? stores[0] ?? 'boltdb';
  if (noWal !== null && (to === 'wal' || (from === 'wal' && !hasWal))) throw usage(noWal);
  const warnings = [
    hasWal &&
      stores.length === 0 &&
      `boltdb is assumed, because the server does not report its log store and ${raftDir} is not readable here; "plan" checks that, and --from corrects it`,
    to === 'wal' && from !== to && walCaution(program, found),
  ].filter((warning) => typeof warning === 'string');
  return { program, release, cluster, from, to, hasWal, canTransfer, machines, warnings };
}

/** On a server, any user might create a path that is below /tmp or a home directory here. */
function isOnlyRoots(path: string): boolean {
  const { uid, mode } = statSync(path);
  return uid === 0 && (mode & 0o022) === 0 && (path === '/' || isOnlyRoots(posix.dirname(path)));
}

/** With names that Quorumshift accepts, in their order. */
export function named(servers: readonly FoundServer[]): FoundServer[] {
  const renamed = servers
    .map((server) => ({ ...server, name: server.name.replaceAll(/[^\w.-]/g, '-').slice(0, 64) }))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const bad = renamed.find(({ name }, i) => !isName(name) || name === renamed[i - 1]?.name);
  if (bad === undefined) return renamed;
  throw usage(`the server name "${bad.name}" is not valid or not unique`);
}

function memberUrls(
  given: readonly string[],
  servers: readonly FoundServer[],
): Map<string, string> {
  const names = servers.map(({ name }) => name);
  const urls = new Map<string, string>();
  for (const text of given) {
    const [, name = '', url = ''] = /^([^=]*)=(.+)$/.exec(text) ?? [];
    if (!names.includes(name))
      throw usage(`--member-url takes <member>=<url>, and the members are ${names.join(', ')}`);
    if (urls.has(name)) throw usage(`--member-url names ${name} twice`);
    urls.set(name, url);
  }
  return urls;
}

/** A loopback address is right on every machine. Any other is replaced by the server's own. */
function likeAsked(asked: string, { host }: FoundServer): string {
  if (socketOf(asked) !== undefined) return asked;
  const url = new URL(asked);
  if (!isLocalAddress(asked)) url.hostname = host;
  return url.origin;
}

/** Servers on one machine need their own files, or one's hooks would stop the other. */
function requireApart(servers: readonly FoundServer[], machines: readonly Machine[]): void {
  const settings: readonly (readonly [string, (machine: Machine) => string | null])[] = [
    ['--member-url', ({ access }) => access.url],
    ['--raft-dir', ({ raftDir }) => raftDir],
    ['--server-config', ({ serverConfig }) => serverConfig],
    ['--unit', ({ unit }) => unit],
    ['--agent-dir', ({ agentDir }) => agentDir],
    ['--agent-state-dir', ({ stateDir }) => stateDir],
  ];
  const shared = settings.filter(([, valueOf]) => {
    const values = machines.map((machine, i) => `${servers[i]?.host} ${valueOf(machine)}`);
    return new Set(values).size < values.length;
  });
  if (shared.length === 0) return;
  const flags = shared.map(([flag]) => flag).join(', ');
  throw usage(
    `several servers run on one machine, so these options must differ for each: ${flags}`,
  );
}

function pathOf(flag: string, path: string): string {
  if (/^\/[^?{}\p{Cc}]+$/u.test(path.replaceAll('{member}', 'n'))) {
    return posix.normalize(path).replace(/(.)\/$/, '$1');
  }
  const actual = JSON.stringify(path);
  throw usage(
    `${flag} must be an absolute path, without "?" or braces but {member}: it is ${actual}`,
  );
}

function usage(reason: string): Error {
  return fail('usage.invalid', { reason });
}
