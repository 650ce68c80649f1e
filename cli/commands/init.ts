/** `quorumshift init`: writes the files of a rollout for a Consul, Nomad or Vault cluster. */
import { randomUUID } from 'node:crypto';
import { lstat, mkdir, rename, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import { fail } from '../../core/errors.ts';
import { isName } from '../../core/ids.ts';
import { keyDir } from '../../core/installed-paths.ts';
import { programs, type LogStore, type ProgramName } from '../../core/raft/programs.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import { changeFiles } from '../../install/change-files.ts';
import { askCluster } from '../../remote/ask-cluster.ts';
import { serverAccessSchema, type ServerAccess } from '../../schemas/agent-config.ts';
import { inPlainWords } from '../../schemas/parsing/plain-issue.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { clusterFiles, uriOf, type NewFile } from '../../install/cluster-files.ts';
import { clusterSetup, type ClusterSetup, type SetupOptions } from '../../install/cluster-setup.ts';
import { askForSigning } from '../setup/signing-choice.ts';
import { print, type OutputFormat } from '../text/output.ts';

interface InitOptions extends SetupOptions {
  readonly url?: string;
  readonly tokenFile?: string;
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly serverName?: string;
  readonly dir?: string;
  readonly signing?: boolean;
  readonly output: OutputFormat;
}

const keysText = `The agents require signed orders, so also move the directory that
"quorumshift key enroll <machine> --out <dir>" writes to ${keyDir} on each machine.`;

export async function init(program: ProgramName, options: InitOptions): Promise<void> {
  const { cluster = program, dir = `${cluster}-rollout` } = options;
  if (!isName(cluster)) {
    const reason = '--cluster must be 1 to 64 letters, digits, ".", "_" or "-"';
    throw fail('usage.invalid', { reason });
  }
  const access = accessOf(program, options);
  const directory = resolve(dir);
  await requireAbsent(directory);
  const setup = clusterSetup(access, await askCluster(access), options);
  const isSigned = options.signing ?? (await askForSigning());
  const files = clusterFiles(setup, isSigned ? {} : { signing: { enforce: false } });
  await writeDirectory(directory, files);
  const { from, to, machines, warnings } = setup;
  const members = machines.map(({ member, raftId, raftDir, access: { url } }) => {
    return { member, raftId, url, raftDir };
  });
  const paths = files.map(({ path }) => path);
  const answer = { t: 'init', cluster, from, to, members, directory, files: paths, warnings };
  print(options.output, answer, () => summary(setup, dir, isSigned));
}

function accessOf(kind: ProgramName, options: InitOptions): ServerAccess {
  const { url = programs[kind].url, serverName } = options;
  const files = (['tokenFile', 'caFile', 'certFile', 'keyFile'] as const).flatMap((name) => {
    const file = options[name];
    return file === undefined ? [] : [[name, resolve(file)] as const];
  });
  const named = serverName !== undefined && { serverName };
  const given = { kind, url, ...Object.fromEntries(files), ...named };
  const parsed = serverAccessSchema.safeParse(given, inPlainWords);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const flag = String(issue?.path[0]).replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);
  throw fail('usage.invalid', { reason: `--${flag} ${issue?.message ?? 'is invalid'}` });
}

async function requireAbsent(directory: string): Promise<void> {
  try {
    await lstat(directory);
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return;
    throw error;
  }
  throw fail('init.exists', { directory });
}

/** The directory appears complete or not at all. The rename fails if files have appeared there. */
async function writeDirectory(directory: string, files: readonly NewFile[]): Promise<void> {
  const staging = `${directory}.${randomUUID().slice(0, 8)}.new`;
  await mkdir(staging);
  try {
    await changeFiles(files.map((file) => ({ ...file, path: join(staging, file.path) })));
    await rename(staging, directory);
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

function summary(setup: ClusterSetup, dir: string, isSigned: boolean): string {
  const { release, from, to, machines, warnings = [] } = setup;
  const goal = from === to ? `compacts ${to}` : `migrates from ${from} to ${to}`;
  const servers = machines.length === 1 ? '1 server' : `${machines.length} servers`;
  return [
    `Wrote ${dir} for ${servers} of ${release}. The policy ${goal}.`,
    ...warnings.map((warning) => `warning: ${warning}`),
    '',
    'Check these settings, and copy each directory’s files to its machine:',
    ...machines.flatMap(({ member, agentDir, access, raftDir, unit }) => [
      `  ${join(dir, 'machines', member)}/* to ${agentDir}`,
      `    unit ${unit}, API ${access.url}, storage ${raftDir}`,
    ]),
    '',
    ...(isSigned ? [keysText] : []),
    'There, "quorumshift setup agent --from <directory> --user <owner>" installs them.',
    'Start the agents. Then run the checks, which change nothing:',
    ...planCommands(setup, dir),
  ].join('\n');
}

/** A rollout stops no server that the quorum needs, which in a group of one or two is every one. */
function planCommands(setup: ClusterSetup, dir: string): string[] {
  const { cluster, to, machines } = setup;
  const file = (name: string) => printedWord(join(dir, name));
  if (machines.length > 2) {
    return [
      `  quorumshift cluster plan ${cluster} --inventory ${file('inventory.yaml')} --policy ${file('policy.yaml')}`,
    ];
  }
  const commands = machines.map(({ member, raftDir, from = setup.from }) => {
    const uri = (store: LogStore) => printedWord(uriOf(setup, store, raftDir));
    const goal = from === to ? '--compact' : `--target ${uri(to)}`;
    return `  quorumshift plan ${cluster}/${member} --host ${member} --source ${uri(from)} ${goal} --finalize manual`;
  });
  return [
    ...commands,
    '',
    'A rollout needs three servers, so migrate one at a time with "start". The cluster accepts no',
    'writes while a server is stopped.',
  ];
}
