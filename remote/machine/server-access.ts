/**
 * Finds how to reach the API of a server's process. The configuration gives only the ports and the
 * certificates. Addresses come from the process's own sockets, so that templates need no evaluation
 * and the token never goes to another process.
 */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { resolve } from 'node:path';

import { lacksLeader, refusalOf } from '../../activities/members/adapters/http-call.ts';
import { openPaths, procText } from '../../activities/server/processes.ts';
import { fail, messageOf } from '../../core/errors.ts';
import { socketOf } from '../../core/raft/api-address.ts';
import { clientSettings } from '../../core/raft/client-settings.ts';
import type { Listener } from '../../core/raft/server-processes.ts';
import { serverAccessSchema } from '../../schemas/agent-config.ts';
import { tcpSockets } from '../../storage/os/tcp-sockets.ts';
import { askCluster } from '../ask-cluster.ts';
import type { Discovered, Question, Secrets } from '../contract.ts';

export interface ListeningServer {
  readonly pid: number;
  readonly cwd: string;
  readonly listeners: readonly Listener[];
  /** Files of CAs that its configuration names apart from its listeners. */
  readonly authorities: readonly string[];
  /** The paths of the operator's credentials. */
  readonly files: Secrets;
}

interface Way {
  readonly url: string;
  readonly caFile?: string;
  readonly serverName?: string;
}

const systemAuthorities = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
];

/**
 * Finds an address and TLS settings with which the server answers.
 * @throws `migrate.no-leader`, or an Error with the furthest attempt's obstacle and its remedy
 */
export async function findAccess(
  given: Question,
  server: ListeningServer,
): Promise<Pick<Discovered, 'access' | 'cluster'>> {
  const { tokenFile, caFile: _tried, ...client } = server.files;
  const failures: unknown[] = [];
  for (const way of await waysTo(given, server)) {
    const wanted = {
      kind: given.program,
      ...way,
      ...(isHttps(way.url) && client),
      ...(tokenFile && { tokenFile }),
    };
    const { data: access, error } = serverAccessSchema.safeParse(wanted);
    if (access === undefined)
      throw new Error(
        error.issues.map(({ path, message }) => `${path.join('.')} ${message}`).join('; '),
      );
    try {
      return { access, cluster: await askCluster(access, given.enrolledAs !== undefined) };
    } catch (failure) {
      failures.push(failure);
    }
  }
  const leaderless = failures.find(lacksLeader);
  if (leaderless !== undefined) throw fail('migrate.no-leader', { reason: messageOf(leaderless) });
  throw new Error(obstacleAmong(failures, given, server.files));
}

function obstacleAmong(
  failures: readonly unknown[],
  { program, enrolledAs }: Question,
  files: Secrets,
): string {
  const { tokenFile, certFile, keyFile, policy } = clientSettings[program];
  const refusals = failures.map(refusalOf);
  if (refusals.includes('token')) {
    const what = files.tokenFile
      ? 'refuses the token, which has expired or lacks a permission'
      : 'requires a token';
    if (enrolledAs !== undefined)
      return `the server ${what}; the agents keep theirs, so create one for them, and name it with --token-file. Its policy:\n${policy}`;
    return `the server ${what}; give one in --token-file or ${tokenFile.join(' or ')}, with this policy:\n${policy}`;
  }
  if (refusals.includes('client-certificate')) {
    const what = files.certFile ? 'refuses the' : 'requires a';
    const inShell = enrolledAs === undefined ? `set ${certFile[0]} and ${keyFile[0]}, or ` : '';
    return `the server ${what} client certificate; ${inShell}use --cert-file and --key-file`;
  }
  if (refusals.includes(null)) return messageOf(failures[refusals.indexOf(null)]);
  if (failures.length > 0) return `${messageOf(failures[0])}; check --ca-file and --server-name`;
  return 'the server listens on no port or socket that its configuration names for the API; give the address with --url';
}

const isHttps = (url: string): boolean => /^https:/i.test(url);

async function waysTo(given: Question, server: ListeningServer): Promise<Way[]> {
  const { url } = given;
  const ways: Way[] = [];
  for (const listener of server.listeners) {
    const { tls, port } = listener;
    const scheme = tls === undefined ? 'http' : 'https';
    const own = (await ownHosts(server.pid, listener)).map((host) => `${scheme}://${host}:${port}`);
    ways.push(...(await verified(url === undefined ? own : [url], { given, server, tls })));
  }
  if (url === undefined) return [...ways, ...(await ownSockets(server))];
  return ways.length === 0 ? verified([url], { given, server }) : ways;
}

/** The Unix sockets of its API that this process has bound. */
async function ownSockets({ pid, cwd, listeners }: ListeningServer): Promise<Way[]> {
  const links = await openPaths(pid);
  const bound = [...(await procText(pid, 'net/unix')).matchAll(/^(?:\S+ +){6}(\d+) (.+)$/gm)]
    .filter(([, inode]) => links.includes(`socket:[${inode}]`))
    .map(([, , path]) => path);
  return listeners
    .flatMap(({ host, tls }) => (tls === undefined ? host.split(/\s+(?=\S+:\/\/|[\d[{])/) : []))
    .flatMap((address) => socketOf(address) ?? [])
    .filter((path) => bound.includes(path))
    .map((path) => ({ url: `unix://${resolve(cwd, path)}` }));
}

/** The addresses at which a connection to the listener's port reaches this process. */
async function ownHosts(pid: number, { host: configured, port }: Listener): Promise<string[]> {
  const links = await openPaths(pid);
  const sockets = (await tcpSockets('listening')).filter(({ local }) => local.port === port);
  const hostsOf = (isOwn: boolean): string[] =>
    sockets.filter(({ link }) => links.includes(link) === isOwn).map(({ local }) => local.host);
  const [own, others] = [hostsOf(true), hostsOf(false)];
  const local = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map(({ address }) => address),
  );
  // A certificate without names may have only one of the machine's addresses.
  const any = ['127.0.0.1', ...local.filter((address) => isIPv4(address))];
  const reached = (host: string): string[] =>
    ({ '0.0.0.0': any, '[::]': [...any, '[::1]'] })[host] ?? [host];
  const taken = others.flatMap((host) => (host === '[::]' ? [] : reached(host)));
  const hosts = (own.includes(configured) ? [configured] : own).flatMap(reached);
  return [...new Set(hosts)].filter((host) => !taken.includes(host));
}

/**
 * Finds the CA and the name that match the server's certificate. The certificate is always
 * verified. An option is binding, but the shell's settings may be meant for a load balancer. The
 * last resort is the server's own copy of its certificate.
 */
async function verified(
  urls: readonly string[],
  { given, server, tls }: { given: Question; server: ListeningServer; tls?: Listener['tls'] },
): Promise<Way[]> {
  if (!urls.some(isHttps)) return urls.map((url) => ({ url }));
  const present = (...files: (string | undefined)[]): string[] =>
    files
      .flatMap((file) => (file ? resolve(server.cwd, file) : []))
      .filter((file) => existsSync(file));
  const found = [tls?.caFile, ...server.authorities, ...systemAuthorities, tls?.certFile];
  const authorities =
    given.isCaBinding === true
      ? present(server.files.caFile)
      : [...present(server.files.caFile, ...found), undefined];
  const own = await Promise.all(present(tls?.certFile).map(nameIn));
  const names =
    given.serverName === undefined
      ? [...[given.usualName, ...own].filter(Boolean), undefined]
      : [given.serverName];
  return urls.flatMap((url) =>
    [...new Set(authorities)].flatMap((caFile) =>
      names.map((serverName) => ({
        url,
        ...(caFile && { caFile }),
        ...(serverName && { serverName }),
      })),
    ),
  );
}

async function nameIn(certFile: string): Promise<string | undefined> {
  const { subjectAltName, subject } = new X509Certificate(await readFile(certFile));
  return /(?:DNS:|CN=)([\w.*-]+)/.exec(subjectAltName ?? subject)?.[1]?.replace('*', 'server');
}
