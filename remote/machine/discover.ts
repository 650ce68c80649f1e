/**
 * Finds this machine's server from its running process, which knows better than any default: the
 * log that it has open, its unit, and the configuration on its command line.
 */
import { readFile, readlink } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';

import { serverPrograms } from '../../activities/members/adapters/registry.ts';
import { runningProcess } from '../../activities/server/find-server.ts';
import {
  environmentOf,
  openPaths,
  processes,
  procText,
} from '../../activities/server/processes.ts';
import { configAt } from '../../activities/server/server-config.ts';
import { blocksOf, flagsOf, unitOf } from '../../activities/server/server-settings.ts';
import { pathToEdit, settingProblem } from '../../activities/server/setting-checks.ts';
import { variableInUse } from '../../core/raft/client-settings.ts';
import { actualProgram, hasVaultApi, programs } from '../../core/raft/programs.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import type { Discovered, Question, Secrets } from '../contract.ts';
import { storeAt } from '../../install/detect-store.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { stateDirectory } from './enrollment/survey.ts';
import { pathsOf } from './kept-copies.ts';
import { otherStorageText } from './other-storage.ts';
import { secretFiles } from './secrets.ts';
import { findAccess } from './server-access.ts';

export async function discover(
  given: Question,
  files: Secrets = secretFiles(),
): Promise<Discovered> {
  const { program } = given;
  const { pid, argv, unit, raftDir } = await serverProcess(given);
  const { configFlags, listeners } = serverProcesses[program];
  const cwd = await readlink(`/proc/${pid}/cwd`);
  const flags = flagsOf(argv);
  const named = flags.flatMap(([name, path]) =>
    configFlags.includes(name) ? resolve(cwd, path) : [],
  );
  const paths = named.length > 0 ? named : [given.serverConfig ?? programs[program].serverConfig];
  const format = new Map(flags).get('-config-format');
  const config = await configAt(paths, format);
  const variables = await environmentOf(pid);
  const environment = Object.entries(variables);
  const blocks = [...config.files.flatMap(({ text }) => blocksOf(text ?? '')), flags, environment];
  const settings = new Map(blocks.flat());

  const serverConfig = given.serverConfig ?? (await pathToEdit(program, config));
  const from = storeAt(raftDir);
  if (from === undefined || serverConfig === undefined)
    throw new Error(`${raftDir} has no Raft log; name its directory with --raft-dir`);

  const { access, cluster } = await findAccess(given, {
    pid,
    cwd,
    listeners: listeners(
      settings,
      blocks.map((one) => new Map(one)),
    ),
    authorities: blocks
      .flat()
      .flatMap(([name, file]) => (name.endsWith('/leader_ca_cert_file') ? file : [])),
    files,
  });
  const { ownId } = serverProcesses[actualProgram(program, cluster)];
  const raftId =
    ownId === undefined
      ? (await serverPrograms[program].adapter(access).view()).raftId
      : (ownId.settings.map((name) => settings.get(variableInUse(name, variables))).find(Boolean) ??
        (await readFile(join(raftDir, ownId.file), 'utf8')).trim());
  const server = { program, unit: null, running: await runningProcess(pid), edited: null };
  const setting = {
    configFlags: { paths, format },
    settingProblem:
      from === 'wal' ? await settingProblem(server, from, async () => cluster.version) : null,
  };
  const storage = {
    raftDir,
    from,
    recordedAs: await recordedCluster(raftDir).catch(() => undefined),
  };
  return { raftId: raftId ?? '', unit, serverConfig, access, cluster, ...storage, ...setting };
}

/** @throws for an unreadable record, which the plan reports */
async function recordedCluster(raftDir: string): Promise<string | undefined> {
  for (const store of await knownReplicas(nodeFileLayer, await stateDirectory())) {
    const record = await store.read();
    if (record !== null && pathsOf(record.primary.uris).includes(raftDir))
      return record.replica.cluster;
  }
  return undefined;
}

export async function serverProcess(given: Question) {
  const { title } = programs[given.program];
  const found = [];
  const withoutLog: number[] = [];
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
    else withoutLog.push(pid);
  }
  const [server, other] = found;
  if (server === undefined) {
    const elsewhere = hasVaultApi(given.program) ? await otherStorageText(withoutLog, title) : null;
    if (elsewhere !== null) throw new Error(elsewhere);
    const where = given.unit === undefined ? 'a systemd unit' : `the unit ${given.unit}`;
    throw new Error(
      `no ${title} server with Raft storage runs in ${where}; start it, or name its unit with --unit`,
    );
  }
  if (other === undefined) return server;
  throw new Error(`${server.unit} and ${other.unit} both run ${title}; choose one with --unit`);
}
