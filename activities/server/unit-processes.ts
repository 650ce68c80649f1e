/** What else runs in a server's unit, and so ends with its stop (SITE-11). */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { basename, resolve } from 'node:path';

import type { ProgramName } from '../../core/raft/programs.ts';
import { Obstacle, unchecked, type Warning } from '../preflight/findings.ts';
import { longestScriptBytes, statOf } from './find-server.ts';
import { processes, procText } from './processes.ts';
import type { Unit } from './systemd.ts';

export interface UnitProcess {
  readonly pid: number;
  readonly parent: number;
  /** The kernel's name for it, which for a script is that of the script. */
  readonly name: string;
  readonly argv: readonly string[];
  /** The kernel functions in which its threads sleep. Empty if the agent may not see them. */
  readonly sleepsIn: readonly string[];
  /** Its standard input, output and error, such as `pipe:[7]`. Each is empty if it is hidden. */
  readonly streams: readonly string[];
  /** The signals for which it has a handler. */
  readonly caught?: readonly number[] | undefined;
  /** What a shell runs, without comments; absent if the agent cannot read it. */
  readonly script?: string | undefined;
}

export interface UnitContents {
  readonly unit: Unit;
  readonly program: ProgramName | null;
  readonly serverPid: number;
  readonly processes: readonly UnitProcess[];
}

const oneOf = (names: string): RegExp => new RegExp(`^(${names.replaceAll(' ', '|')})$`);

const managers = oneOf(
  'supervisord runsvdir runsv s6-svscan s6-supervise svscan supervise monit circusd god immortal PM2.* pm2.* systemd process-compose',
);

const shells = oneOf('(ba|da|a|k|z)?sh');

export const isShell = ({ argv }: Pick<UnitProcess, 'argv'>): boolean =>
  shells.test(basename(argv[0] ?? ''));

/** These wait in ways that do not show it, or hide that from an unprivileged agent. */
const wrappers = oneOf(
  'sudo su runuser tini(-static)? dumb-init catatonit flock timeout envconsul consul-template sleep tail conmon',
);

const logPipes = oneOf('tee logger systemd-cat svlogd multilog s6-log rotatelogs cronolog ts');

/** For a child, a signal, or a child's output, which older kernels call `pipe_wait`. */
const waiting = /do_wait|sigtimedwait|sigsuspend|pause|pipe_(read|wait)/;

export async function processesIn(unit: Unit): Promise<UnitProcess[]> {
  const group = unit.value('ControlGroup');
  const found: UnitProcess[] = [];
  for (const { pid, argv } of group === '' ? [] : await processes()) {
    const groups = (await procText(pid, 'cgroup')).matchAll(/^\d+:(?:name=systemd)?:(.*)/gm);
    const isInside = [...groups].some(([, own]) => `${own}/`.startsWith(`${group}/`));
    // A process without arguments has ended.
    if (!isInside || argv.length === 0) continue;
    found.push(await unitProcess(pid, argv));
  }
  return found;
}

export async function unitProcess(pid: number, argv: readonly string[]): Promise<UnitProcess> {
  const [, name = '', parent] = /\((.*)\) \S (\d+)/s.exec(await procText(pid, 'stat')) ?? [];
  const threads = await readdir(`/proc/${pid}/task`).catch(() => []);
  const sleeps = await Promise.all(threads.map((one) => procText(pid, `task/${one}/wchan`)));
  const streams = await Promise.all(
    [0, 1, 2].map((one) => readlink(`/proc/${pid}/fd/${one}`).catch(() => '')),
  );
  const sleepsIn = sleeps.filter((one) => one !== '' && one !== '0');
  const script = isShell({ argv }) ? await scriptOf(pid, argv) : undefined;
  const caught = await caughtBy(pid);
  return { pid, parent: Number(parent), name, argv, sleepsIn, streams, caught, script };
}

async function caughtBy(pid: number): Promise<number[] | undefined> {
  const [, mask] = /^SigCgt:\s*\w*(\w{8})$/m.exec(await procText(pid, 'status')) ?? [];
  if (mask === undefined) return undefined;
  const signals = Array.from({ length: 31 }, (_, bit) => bit + 1);
  return signals.filter((signal) => (Number.parseInt(mask, 16) >>> (signal - 1)) & 1);
}

async function scriptOf(pid: number, [, ...words]: readonly string[]): Promise<string | undefined> {
  const given = words.find((word) => !word.startsWith('-')) ?? '';
  if (words.slice(0, words.indexOf(given)).some((word) => /^-\w*c/.test(word))) return given;
  const path = resolve(`/proc/${pid}/cwd`, given);
  const found = await statOf(path);
  if (found?.isFile() !== true || found.size > longestScriptBytes) return undefined;
  return (await readFile(path, 'utf8').catch(() => undefined))?.replaceAll(/^\s*#.*/gm, '');
}

/** @throws Obstacle if the stop also ends another program; it quotes no command line */
export function requireOwnUnit(contents: UnitContents): string | Warning {
  const { unit, serverPid, processes: all } = contents;
  const name = unit.name;
  const main = all.find(({ pid }) => String(pid) === unit.value('MainPID'));
  const server = all.find(({ pid }) => pid === serverPid);
  const above = new Set([...(main ? [main] : []), ...ancestorsOf(server, all)]);
  const pipes = logPipesOf([...above, ...(server ? [server] : [])], all);
  const kinds = [...above].map((one) => {
    const children = all.filter((it) => it.parent === one.pid && !pipes.has(it));
    return { one, kind: kindOf(one, { isServer: one === server, children: children.length }) };
  });
  const manager = kinds.find(({ kind }) => kind === 'manager')?.one;
  if (manager !== undefined) {
    throw new Obstacle(
      `${name} is the unit of ${manager.name}, and not of the server, so its stop ends all that ${manager.name} runs`,
      'use --inventory with hooks that stop only the server (docs/integrate/hooks.md)',
    );
  }
  const endsAll = ['control-group', 'mixed'].includes(unit.value('KillMode'));
  // Whatever the unit's KillMode, a wrapper may end what it has started beside the server.
  const isBeside = (one: UnitProcess): boolean => {
    const line = ancestorsOf(one, all);
    return main !== undefined && line.includes(main) && !line.some((it) => it === server);
  };
  const others = all
    .filter((one) => (endsAll || isBeside(one)) && one.name !== 'sleep')
    .filter((one) => !above.has(one) && !pipes.has(one) && !isServers(one, contents));
  if (others.length > 0) {
    const names = others.map((one) => `${one.name} (${one.pid})`).join(', ');
    // Behind a wrapper, KillMode=process would spare the server too.
    const spare = endsAll && main === server ? ', or set KillMode=process' : '';
    throw new Obstacle(
      endsAll
        ? `the stop of ${name} also ends ${names}, because it has KillMode=${unit.value('KillMode')}`
        : `the stop of ${name} may also end ${names}, which ${main?.name} runs beside the server`,
      `give them units of their own${spare}`,
    );
  }
  const hidden = kinds.find(({ kind }) => kind === 'unknown')?.one;
  if (hidden === undefined) return 'none';
  return unchecked(
    `whether ${hidden.name} in ${name} only waits for the server`,
    'make sure that it runs nothing else',
  );
}

function kindOf(
  { name, argv, sleepsIn }: UnitProcess,
  { isServer, children }: { readonly isServer: boolean; readonly children: number },
): 'harmless' | 'manager' | 'unknown' {
  const [program = '', first = ''] = argv.map((word) => basename(word));
  const script = /^(python|ruby|perl|node)/.test(program) ? first : '';
  if ([name, program, script].some((one) => managers.test(one))) return 'manager';
  const isSecretsAgent = /^(vault|bao)$/.test(program) && first === 'agent';
  if (isServer || isShell({ argv }) || wrappers.test(program) || isSecretsAgent) return 'harmless';
  if (children > 1) return 'manager';
  if (sleepsIn.length === 0) return 'unknown';
  return children === 1 && sleepsIn.some((one) => waiting.test(one)) ? 'harmless' : 'manager';
}

/** The parent comes first. */
export function ancestorsOf(
  from: UnitProcess | undefined,
  all: readonly UnitProcess[],
): UnitProcess[] {
  const parent = all.find(({ pid }) => pid === from?.parent);
  const rest = all.filter((one) => one !== parent);
  return parent === undefined ? [] : [parent, ...ancestorsOf(parent, rest)];
}

/** The processes that read the output of these, directly or through each other. */
function logPipesOf(
  writers: readonly UnitProcess[],
  all: readonly UnitProcess[],
): Set<UnitProcess> {
  const found = new Set([...writers, ...all.filter(({ name }) => logPipes.test(name))]);
  for (const { streams } of found) {
    const outputs = streams.slice(1).filter((one) => one.startsWith('pipe:'));
    for (const one of all) if (outputs.includes(one.streams[0] ?? '')) found.add(one);
  }
  for (const one of writers) found.delete(one);
  return found;
}

/** The server starts its plug-ins and checks again. Nomad's executors are meant to outlive it. */
function isServers(
  one: UnitProcess,
  { program, serverPid, processes: all }: UnitContents,
): boolean {
  const line = [one, ...ancestorsOf(one, all)];
  if (program === 'nomad') {
    if (line.some(({ argv }) => argv[1] === 'executor')) return false;
    if (['logmon', 'docker_logger'].includes(one.argv[1] ?? '')) return true;
  }
  return line.some(({ pid }) => pid === serverPid);
}
