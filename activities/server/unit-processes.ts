/** What else runs in a server's unit, and so ends with its stop (SITE-11). */
import { readdir, readlink } from 'node:fs/promises';
import { basename } from 'node:path';

import type { ProgramName } from '../../core/raft/programs.ts';
import { Obstacle, unchecked, type Warning } from '../preflight/findings.ts';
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

/** These wait in ways that do not show it, or hide that from an unprivileged agent. */
const wrappers = oneOf(
  '(ba|da|a|k|z)?sh sudo su runuser tini(-static)? dumb-init catatonit flock timeout envconsul consul-template sleep tail conmon',
);

const logPipes = oneOf('tee logger systemd-cat svlogd multilog s6-log rotatelogs cronolog ts');

/** For a child, a signal, or a child's output. */
const waiting = /do_wait|sigtimedwait|sigsuspend|pause|pipe_read/;

export async function processesIn(unit: Unit): Promise<UnitProcess[]> {
  const group = unit.value('ControlGroup');
  const found: UnitProcess[] = [];
  for (const { pid, argv } of group === '' ? [] : await processes()) {
    const groups = (await procText(pid, 'cgroup')).matchAll(/^\d+:(?:name=systemd)?:(.*)/gm);
    const isInside = [...groups].some(([, own]) => `${own}/`.startsWith(`${group}/`));
    // A process without arguments has ended.
    if (!isInside || argv.length === 0) continue;
    const [, name = '', parent] = /\((.*)\) \S (\d+)/s.exec(await procText(pid, 'stat')) ?? [];
    const threads = await readdir(`/proc/${pid}/task`).catch(() => []);
    const sleeps = await Promise.all(threads.map((one) => procText(pid, `task/${one}/wchan`)));
    const streams = await Promise.all(
      [0, 1, 2].map((one) => readlink(`/proc/${pid}/fd/${one}`).catch(() => '')),
    );
    const sleepsIn = sleeps.filter((one) => one !== '' && one !== '0');
    found.push({ pid, parent: Number(parent), name, argv, sleepsIn, streams });
  }
  return found;
}

/** @throws Obstacle if the unit is that of a process manager; it quotes no command line */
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
  const others = all.filter(
    (one) => endsAll && !above.has(one) && !pipes.has(one) && !isServers(one, contents),
  );
  if (others.length > 0) {
    const names = others.map((one) => `${one.name} (${one.pid})`).join(', ');
    return {
      warning: `the stop of ${name} also ends ${names}, because it has KillMode=${unit.value('KillMode')}`,
      remedy:
        'make sure that they start again, give them units of their own, or set KillMode=process',
    };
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
  if (isServer || wrappers.test(program) || isSecretsAgent) return 'harmless';
  if (children > 1) return 'manager';
  if (sleepsIn.length === 0) return 'unknown';
  return children === 1 && sleepsIn.some((one) => waiting.test(one)) ? 'harmless' : 'manager';
}

function ancestorsOf(from: UnitProcess | undefined, all: readonly UnitProcess[]): UnitProcess[] {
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
