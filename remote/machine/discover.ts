/**
 * Finds this machine's server from its running process, which is more reliable than any default.
 * The process shows its open log, its unit, and the configuration on its command line.
 */
import { readFile, readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';

import { serverPrograms } from '../../activities/members/adapters/registry.ts';
import { runningProcess } from '../../activities/server/find-server.ts';
import { environmentOf, openLog, processes, procText } from '../../activities/server/processes.ts';
import { configAt, configOf } from '../../activities/server/server-config.ts';
import { blocksOf, flagsOf, unitOf } from '../../activities/server/server-settings.ts';
import { pathToEdit, settingProblem } from '../../activities/server/setting-checks.ts';
import { variableInUse } from '../../core/raft/client-settings.ts';
import {
  actualProgram,
  hasVaultApi,
  programs,
  type ProgramName,
} from '../../core/raft/programs.ts';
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
  const { listeners } = serverProcesses[program];
  const cwd = await readlink(`/proc/${pid}/cwd`);
  const flags = flagsOf(argv);
  const { paths: named, format } = await configOf(program, { pid, argv, cwd });
  const paths = named.length > 0 ? named : [given.serverConfig ?? programs[program].serverConfig];
  const config = await configAt(paths, format);
  const variables = await environmentOf(pid);
  const environment = Object.entries(variables);
  const blocks = [...config.files.flatMap(({ text }) => blocksOf(text ?? '')), flags, environment];
  const settings = new Map(blocks.flat());

  const serverConfig = given.serverConfig ?? (await pathToEdit(program, config));
  const from = storeAt(raftDir);
  if (from === undefined && (await isInContainer(pid))) throw new Error(containerText(program));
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
    const raftDir = (await openLog(pid))?.raftDir;
    if (raftDir !== undefined) found.push({ pid, argv, unit, raftDir: given.raftDir ?? raftDir });
    else withoutLog.push(pid);
  }
  const [server, other] = found;
  if (server === undefined) {
    const elsewhere =
      (hasVaultApi(given.program) ? await otherStorageText(withoutLog, title) : null) ??
      (await otherServerText(given));
    if (elsewhere !== null) throw new Error(elsewhere);
    const where = given.unit === undefined ? 'a systemd unit' : `the unit ${given.unit}`;
    throw new Error(
      `no ${title} server with Raft storage runs in ${where}; start it, or name its unit with --unit`,
    );
  }
  if (other === undefined) return server;
  throw new Error(`${server.unit} and ${other.unit} both run ${title}; choose one with --unit`);
}

const withHooks = 'use --inventory with hooks that stop and start it (docs/integrate/hooks.md)';

function containerText(program: ProgramName): string {
  return `${programs[program].title} runs in a container, whose files and unit cannot be found from its process; ${withHooks}`;
}

/** Whether the process has another root directory. */
async function isInContainer(pid: number): Promise<boolean> {
  return (await runningProcess(pid)) === null && (await procText(pid, 'cmdline')) !== '';
}

/** Explains a server that runs, but not in the unit that was looked in; null if there is none. */
async function otherServerText({ program, unit: named }: Question): Promise<string | null> {
  const { title } = programs[program];
  for (const { pid, argv } of await processes()) {
    const runs = serverProcesses[program].executable.test(basename(argv[0] ?? ''));
    if (!runs || (await openLog(pid)) === undefined) continue;
    if (await isInContainer(pid)) return containerText(program);
    const unit = unitOf(await procText(pid, 'cgroup'));
    return unit === undefined
      ? `${title} runs outside the system’s units; ${withHooks}`
      : `no ${title} server with Raft storage runs in the unit ${named}, but one runs in ${unit}; start it, or correct --unit`;
  }
  return null;
}
