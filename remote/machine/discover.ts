/**
 * Finds this machine's server from its running process, which knows better than any default: the
 * log that it has open, its unit, and the configuration on its command line.
 */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';

import { serverPrograms } from '../../activities/members/adapters/registry.ts';
import { runningProcess } from '../../activities/server/find-server.ts';
import { configAt } from '../../activities/server/server-config.ts';
import { pathToEdit, settingProblem } from '../../activities/server/setting-checks.ts';
import { messageOf } from '../../core/errors.ts';
import { programs, type ProgramName } from '../../core/raft/programs.ts';
import { serverProcesses, type Listener } from '../../core/raft/server-processes.ts';
import { serverAccessSchema } from '../../schemas/agent-config.ts';
import { portHolder } from '../../worker/dev/port-holder.ts';
import { askCluster } from '../ask-cluster.ts';
import { storeAt } from '../detect-store.ts';
import type { Discovered, Overrides } from '../contract.ts';
import { secretFiles } from './installation.ts';
import { openPaths, processes, procText } from '../../activities/server/processes.ts';
import { blocksOf, flagsOf, unitOf } from '../../activities/server/server-settings.ts';

type Question = Overrides & { readonly program: ProgramName };

const systemAuthorities = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
];

export async function discover(given: Question): Promise<Discovered> {
  const { program } = given;
  const { pid, argv, unit, raftDir } = await serverProcess(given);
  const { configFlags, listeners, ownId } = serverProcesses[program];
  const cwd = await readlink(`/proc/${pid}/cwd`);
  const flags = flagsOf(argv);
  const named = flags.flatMap(([name, path]) =>
    configFlags.includes(name) ? resolve(cwd, path) : [],
  );
  const paths = named.length > 0 ? named : [given.serverConfig ?? programs[program].serverConfig];
  const format = new Map(flags).get('-config-format');
  const config = await configAt(paths, format);
  const variables = (await procText(pid, 'environ')).split('\0');
  const environment = variables.map((text) => text.split(/=(.*)/s, 2) as [string, string]);
  const blocks = [...config.files.flatMap(({ text }) => blocksOf(text ?? '')), flags, environment];
  const settings = new Map(blocks.flat());

  const serverConfig = given.serverConfig ?? (await pathToEdit(program, config));
  const from = storeAt(raftDir);
  if (from === undefined || serverConfig === undefined)
    throw new Error(`${raftDir} has no Raft log; name its directory with --raft-dir`);

  const own: Listener[] = [];
  // The token must not go to another user's process at a port that was only guessed.
  for (const listener of listeners(
    settings,
    blocks.map((one) => new Map(one)),
  ))
    if ((await portHolder(listener.port))?.pid === pid) own.push(listener);
  const { access, cluster } = await firstAnswer(given, own, cwd);
  const raftId =
    ownId === undefined
      ? (await serverPrograms[program].adapter(access).view()).raftId
      : (ownId.settings.map((name) => settings.get(name)).find(Boolean) ??
        (await readFile(join(raftDir, ownId.file), 'utf8')).trim());
  const server = { program, unit: null, running: await runningProcess(pid), edited: null };
  const setting = {
    configFlags: { paths, format },
    settingProblem: from === 'wal' ? await settingProblem(server, from) : null,
  };
  return { raftId: raftId ?? '', unit, serverConfig, raftDir, from, access, cluster, ...setting };
}

async function serverProcess(given: Question) {
  const { title } = programs[given.program];
  const found = [];
  for (const { pid, argv } of await processes()) {
    const unit = unitOf(await procText(pid, 'cgroup'));
    const isMeant =
      given.unit === undefined
        ? serverProcesses[given.program].executable.test(basename(argv[0] ?? ''))
        : unit === given.unit.replace(/\.service$/, '');
    if (!isMeant || unit === undefined) continue;
    const logs = (await openPaths(pid)).map((path) =>
      /^(.+)\/(raft|wal\/wal-meta)\.db$/.exec(path),
    );
    const raftDir = logs.find(Boolean)?.[1];
    if (raftDir !== undefined) found.push({ pid, argv, unit, raftDir: given.raftDir ?? raftDir });
  }
  const [server, other] = found;
  if (server === undefined) {
    const where = given.unit === undefined ? 'a systemd unit' : `the unit ${given.unit}`;
    throw new Error(
      `no ${title} server with Raft storage runs in ${where}; start it, or name its unit with --unit`,
    );
  }
  if (other === undefined) return server;
  throw new Error(`${server.unit} and ${other.unit} both run ${title}; choose one with --unit`);
}

async function firstAnswer(given: Question, listeners: readonly Listener[], cwd: string) {
  const { program: kind, url, serverName } = given;
  const found = await Promise.all(listeners.map((listener) => waysTo(listener, cwd)));
  const { tokenFile, ...tls } = secretFiles();
  const problems = new Set<string>();
  for (const way of url === undefined ? found.flat() : [{ url }]) {
    const secured = /^https:/i.test(way.url) && { ...tls, ...(serverName && { serverName }) };
    const wanted = { kind, ...way, ...secured, ...(tokenFile && { tokenFile }) };
    const { data: access, error } = serverAccessSchema.safeParse(wanted);
    try {
      if (access !== undefined) return { access, cluster: await askCluster(access) };
      for (const { path, message } of error.issues) problems.add(`${path.join('.')}: ${message}`);
    } catch (cause) {
      problems.add(messageOf(cause));
    }
  }
  const reason = [...problems].join('; ') || 'its configuration names no port of its API';
  throw new Error(`${reason}; check --token-file, --ca-file and --url`);
}

/** The certificate is always verified, under a name that the server's own copy of it has. */
async function waysTo({ host, port, tls }: Listener, cwd: string): Promise<{ url: string }[]> {
  const [first = ''] = host.split(' ');
  const isAny = /^(|0\.0\.0\.0|\[?::\]?|\{\{.*|unix:.*)$/.test(first);
  const at = isAny ? '127.0.0.1' : first.replace(/^[^[]*:.*/, '[$&]');
  if (tls === undefined) return [{ url: `http://${at}:${port}` }];
  const [caFile, certFile] = [tls.caFile, tls.certFile].map((file) => file && resolve(cwd, file));
  const certificate = certFile ? new X509Certificate(await readFile(certFile)) : null;
  const names = certificate?.subjectAltName ?? certificate?.subject ?? '';
  const serverName = /(?:DNS:|CN=)([\w.*-]+)/.exec(names)?.[1]?.replace('*', 'server');
  const address = isAny && !serverName ? /IP Address:(\d+\.[\d.]+)/.exec(names)?.[1] : undefined;
  const way = { url: `https://${address ?? at}:${port}`, ...(serverName && { serverName }) };
  const authorities = [caFile, ...systemAuthorities, certFile].filter((it) => it && existsSync(it));
  return [...authorities.map((file) => ({ ...way, caFile: file })), way];
}
