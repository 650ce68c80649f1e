/**
 * Whether a server would accept its configuration on disk (SITE-3). Consul and Nomad have
 * validators that only read. Vault's `operator diagnose` opens the storage and the listeners, so
 * only the syntax of its files is checked.
 */
import { chmod, chown, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { z } from 'zod';

import type { ProgramName } from '../../core/raft/programs.ts';
import { runCommand } from '../../storage/os/run-command.ts';
import { commandEnvironment } from '../hooks/command-environment.ts';
import { Obstacle, uncheckable, unchecked, type Warning } from '../preflight/findings.ts';
import { isSameFile, statOf, type RunningProcess } from './find-server.ts';
import { environmentOf, procText } from './processes.ts';
import { keyFilesOf, sealsIn } from './seal-stanzas.ts';
import { allPaths, changedSince, unreadText, type ServerConfig } from './server-config.ts';
import { keepOutput } from './server-output.ts';
import { faultyLine, flagsOf } from './server-settings.ts';
import { startFiles, type StartFile } from './start-files.ts';
import type { Unit } from './systemd.ts';
import { hasOwnMounts } from './unit-checks.ts';

export interface Validated {
  readonly program: ProgramName;
  readonly running: RunningProcess;
  readonly config: ServerConfig;
  readonly executable: string | null;
  readonly outputFile: string;
  readonly unit?: Unit | null;
}

interface Validator {
  readonly words: readonly string[];
  /** A validator takes no flags of the server, so those that it depends on become a last file. */
  readonly settings: (flags: ReadonlyMap<string, string>) => object;
}

const isSet = (flag: string | undefined) => (flag === undefined ? undefined : flag !== 'false');

const validators: Partial<Record<ProgramName, Validator>> = {
  consul: {
    words: ['validate'],
    settings: (flags) => ({
      server: isSet(flags.get('-server')),
      data_dir: flags.get('-data-dir'),
      bind_addr: flags.get('-bind'),
      advertise_addr: flags.get('-advertise'),
      client_addr: flags.get('-client'),
      datacenter: flags.get('-datacenter'),
      node_name: flags.get('-node'),
    }),
  },
  nomad: {
    words: ['config', 'validate'],
    settings: (flags) => ({
      data_dir: flags.get('-data-dir'),
      bind_addr: flags.get('-bind'),
      server: flags.has('-server') ? { enabled: true } : undefined,
    }),
  },
};

/** A validator takes a second, and the check of the group before a stop must not grow old. */
const timeoutMs = 20_000;

/**
 * Becomes the server's user, who may be able to write the executable. Node's `spawn` would drop the
 * supplementary groups, through which many servers read their keys.
 */
const asServer = `
const fs = require('fs');
const { uid, gid, groups, paths, exec, cwd, env } = JSON.parse(fs.readFileSync(0, 'utf8'));
if (process.geteuid() === 0 && uid !== 0) {
  process.setgroups(groups);
  process.setgid(gid);
  process.setuid(uid);
}
const denied = paths.filter((path) => {
  try { fs.accessSync(path, fs.constants.R_OK); } catch ({ code }) { return code === 'EACCES'; }
});
const ran = exec ? require('child_process').spawnSync(exec[0], exec.slice(1), { cwd, env }) : {};
const output = [ran.stdout, ran.stderr].join('').slice(-65536);
console.log(JSON.stringify({ denied, code: ran.status ?? null, output }));`;

const resultSchema = z.object({
  denied: z.array(z.string()),
  code: z.number().nullable(),
  output: z.string(),
});

/** The certificates, keys and other files that the server must read when it starts. */
export function loadedFiles(
  { files }: ServerConfig,
  running: RunningProcess,
  program?: ProgramName,
): string[] {
  const named = startFiles({ ...running, program, files });
  return [...new Set(named.flatMap((one) => (isRead(one) ? one.path : [])))];
}

/** The server only enters the directories of volumes and plug-ins. */
const isRead = ({ isRequired, isParent, setting }: StartFile): boolean =>
  isRequired && isParent !== true && !/^(plugin|client\/)/.test(setting);

/** @throws Obstacle, which names files and quotes none of their text */
export async function requireValid(given: Validated): Promise<string | Warning> {
  const { program, running, config, executable, outputFile } = given;
  const keys = sealsIn(config.files).flatMap((seal) => keyFilesOf(seal, running.cwd));
  const paths = [...allPaths(config), ...loadedFiles(config, running, program), ...keys];
  const isConfined = hasOwnMounts(given.unit);
  const root = isConfined ? await rootToEnter(given) : '';
  const { denied, code, output, isOwnUser } = await validate(given, { paths, root });
  const validator = validators[program];
  const command = `"${program} ${validator?.words.join(' ')}"`;
  // Nomad before 1.2 has no validator, and prints its usage.
  const hasRun = code !== null && !output.startsWith('Usage:');
  const isRejected = hasRun && code !== 0;
  const kept = await keepOutput(outputFile, isRejected ? output : null).then(
    () => `; its output is in ${outputFile}`,
    () => '',
  );
  const changed = await changedSince([...paths, executable ?? ''], running.startedMs);
  const files = config.files.map(({ path }) => path);
  const [blamed = config.paths] = [output, changed]
    .map((among) => files.filter((path) => among.includes(path)))
    .filter((some) => some.length > 0);
  const [problem] = [
    ...denied.map(
      (path) => `${isOwnUser ? 'the server’s user' : 'the agent'} may not read ${path}`,
    ),
    ...(isRejected ? [`${command} rejects ${blamed.join(', ')}${kept}`] : []),
    ...(hasRun ? [] : syntaxProblems(config)),
  ];
  const claim = 'whether the configuration is valid';
  if (problem === undefined) {
    if (validator === undefined) return withoutValidator(config, changed);
    return hasRun
      ? `${command} accepts it`
      : unchecked(`${claim}: ${command} cannot be run`, 'validate it yourself');
  }
  if (isConfined && root === '' && syntaxProblems(config).length === 0) {
    const why = 'the agent cannot validate it with the mounts of its unit';
    return unchecked(`${claim}: ${why}, and without them ${problem}`, 'validate it yourself');
  }
  // The server has started with these very files, so the check lacks something that it has.
  if (changed.length === 0 || (denied.length > 0 && !isOwnUser)) {
    return unchecked(`${claim}: ${problem}`, 'make sure that the server would start');
  }
  throw new Obstacle(`the server would not start again: ${problem}`, 'correct the file');
}

/** Only a start proves the values in files whose syntax is valid. */
function withoutValidator(config: ServerConfig, changed: readonly string[]): string | Warning {
  const unread = unreadText(config);
  if (unread === null && !allPaths(config).some((path) => changed.includes(path)))
    return 'its syntax is valid, and the server has started with it';
  return uncheckable(
    `the values in the configuration: ${unread ?? 'it has changed, and only its syntax can be checked'}`,
  );
}

function syntaxProblems({ files }: ServerConfig): string[] {
  return files.flatMap(({ path, text }) => {
    const line = faultyLine(text ?? '');
    return line === null ? [] : `${path} is not valid HCL or JSON at line ${line}`;
  });
}

/**
 * The server's root directory, if the validator can run with the server's mounts; otherwise empty.
 * A file that is mounted by itself keeps its old text there after it has been replaced.
 */
async function rootToEnter({ running: { pid }, config }: Validated): Promise<string> {
  const root = `/proc/${pid}/root`;
  for (const { path } of config.files) if (!(await isShared(root, path))) return '';
  return runCommand({
    exec: [...nodeFor(pid, root), '-v'],
    env: commandEnvironment({}),
    timeoutMs,
  }).then(
    () => root,
    () => '',
  );
}

async function isShared(root: string, path: string): Promise<boolean> {
  const [inside, outside] = [await statOf(root + path), await statOf(path)];
  return inside !== null && outside !== null && isSameFile(inside, outside);
}

/** The unit may hide Node's own path. */
function nodeFor(pid: number, root: string): string[] {
  if (root === '') return [process.execPath];
  return ['nsenter', '--target', String(pid), '--mount', '--', `/proc/${process.pid}/exe`];
}

async function validate(
  given: Validated,
  { paths, root }: { readonly paths: readonly string[]; readonly root: string },
) {
  const { pid, cwd } = given.running;
  const status = await procText(pid, 'status');
  const ids = (name: string) =>
    (new RegExp(`^${name}:.*`, 'm').exec(status)?.[0].match(/\d+/g) ?? []).map(Number);
  const [[uid], [gid]] = [ids('Uid'), ids('Gid')];
  if (uid === undefined || gid === undefined) throw new Error('the server has just exited');
  const { NOTIFY_SOCKET: _ofUnit, ...env } = await environmentOf(pid);
  const parent = (await isShared(root, tmpdir())) ? tmpdir() : `${root}/tmp`;
  const directory = await mkdtemp(join(parent, 'quorumshift-flags-'));
  try {
    await chmod(directory, 0o711);
    const exec = (await validatorCommand(given, { directory, uid }))?.map((word) =>
      word.startsWith(`${root}/`) ? word.slice(root.length) : word,
    );
    const printed = await runCommand({
      exec: [...nodeFor(pid, root), '-e', asServer],
      env: commandEnvironment({}),
      input: JSON.stringify({
        uid,
        gid,
        groups: ids('Groups'),
        paths,
        exec,
        cwd,
        env: commandEnvironment(env),
      }),
      timeoutMs,
      maxOutputBytes: 1024 * 1024,
    });
    const isOwnUser = [0, uid].includes(process.geteuid?.() ?? -1);
    return { ...resultSchema.parse(JSON.parse(printed)), isOwnUser };
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Writes the server's flags to files in `directory`. Null if there is no validator to run. */
async function validatorCommand(
  { program, running, config, executable }: Validated,
  { directory, uid }: { readonly directory: string; readonly uid: number },
): Promise<string[] | null> {
  const validator = validators[program];
  // With any other word, the executable is a wrapper, which might start a second server.
  if (validator === undefined || executable === null || running.argv[1] !== 'agent') return null;
  const flags = flagsOf(running.argv);
  const inline = flags.filter(([name]) => name === '-hcl' && config.format !== 'json');
  const texts = [
    JSON.stringify(validator.settings(new Map(flags))),
    ...inline.map(([, text]) => text),
  ];
  const format = config.format === undefined ? [] : [`-config-format=${config.format}`];
  const exec = [executable, ...validator.words, ...format, ...config.paths];
  for (const [i, text] of texts.entries()) {
    const file = join(directory, `${i}.${i === 0 ? 'json' : 'hcl'}`);
    await writeFile(file, text, { mode: 0o400 });
    if (process.geteuid?.() === 0) await chown(file, uid, -1);
    exec.push(file);
  }
  return exec;
}
