/**
 * Which signal the stop of a unit gives its server (SITE-13), by systemd.kill(5). After `ExecStop`,
 * `KillMode=control-group` signals every process. `process` and `mixed` signal only the main one,
 * and `mixed` kills the others as soon as that has ended.
 */
import { constants } from 'node:os';
import { basename } from 'node:path';

import { programs } from '../../core/raft/programs.ts';
import { Obstacle, unchecked, type Warning } from '../preflight/findings.ts';
import type { Unit } from './systemd.ts';
import { ancestorsOf, isShell, type UnitContents, type UnitProcess } from './unit-processes.ts';

const { SIGINT, SIGKILL, SIGQUIT, SIGTERM } = constants.signals;

/** These pass a signal on to their child, and wait for it. */
const forwarders = /^(sudo|tini(-static)?|catatonit|envconsul|consul-template|conmon)$/;

/** As an agent with `exec`, these answer SIGINT and SIGTERM with their child's stop signal. */
const secretsAgents = /^(vault|bao)$/;

/**
 * These answer a signal that they catch with SIGTERM, and 2 s later with SIGKILL. They block the
 * others, which includes SIGINT unless they have `-c` (util-linux, login-utils/su-common.c).
 */
const switchers = /^(su|runuser)$/;

/** These signal their child's whole process group. */
const groupForwarders = /^(dumb-init|timeout)$/;

const reload = 'and run "systemctl daemon-reload"';

/**
 * @param stopHook its command and script
 * @throws Obstacle if the stop would leave the server running, or only kill it
 */
export function requireCleanStop(contents: UnitContents, stopHook = ''): string | Warning {
  const { unit, serverPid, program } = contents;
  const signal = killSignal(unit);
  const mode = unit.value('KillMode');
  const { way: broken, arrives, killer } = wayOf(contents, signal);
  const way = mode === 'control-group' ? null : broken;
  const received = mode === 'control-group' ? signal : arrives;
  // The known programs reload at SIGHUP, and ignore most other signals.
  const isEnding =
    program === null ? received !== SIGKILL : [SIGINT, SIGTERM, SIGQUIT].includes(received);
  const killsMain = unit.commands('ExecStop').some(({ line }) => signalsMain(line));
  if (isEnding && way === null) {
    if (killer === undefined) return `it gets ${signalName(received)}`;
    return {
      warning: `at the stop of ${unit.name}, ${killer} sends the server SIGTERM, and SIGKILL 2 s later`,
      remedy: 'to give it more time, start it with User= instead',
    };
  }
  if (killsMain && String(serverPid) === unit.value('MainPID')) return 'its ExecStop signals it';
  const remedy = `set ${isEnding ? 'KillMode=control-group' : 'KillSignal=SIGTERM'} with "systemctl edit ${unit.name}", ${reload}`;
  const other =
    otherEnder(contents, stopHook) ?? (signal !== SIGKILL && way?.isCertain === false && way.by);
  if (other) {
    return unchecked(
      `whether the stop of ${unit.name} ends the server, which depends on ${other}`,
      `make sure that it does, or ${remedy}`,
    );
  }
  const isKilled = way === null || (mode === 'mixed' && unit.value('SendSIGKILL') !== 'no');
  const effect = isKilled ? 'give the server only SIGKILL' : 'leave the server running';
  const cause = way?.cause ?? `it has KillSignal=${signalName(signal)}`;
  throw new Obstacle(`the stop of ${unit.name} would ${effect}, because ${cause}`, remedy);
}

interface Break {
  /** What may not pass the signal on. */
  readonly by: string;
  readonly cause: string;
  readonly isCertain: boolean;
}

interface Journey {
  /** Null if a signal arrives. */
  readonly way: Break | null;
  /** The signal that the last wrapper sends. */
  readonly arrives: number;
  /** The server's parent, if that soon kills it. */
  readonly killer?: string | undefined;
}

const killSignal = (unit: Unit): number => Number(unit.value('KillSignal')) || SIGTERM;

/** The signals that the server may get at its unit's stop, from systemd and from its wrappers. */
export function signalsReceived(contents: UnitContents): number[] {
  const signal = killSignal(contents.unit);
  const { way, arrives } = wayOf(contents, signal);
  const isDirect = contents.unit.value('KillMode') === 'control-group';
  return isDirect || way !== null ? [signal, arrives] : [arrives];
}

/** Follows the signal from the main process to the server. */
function wayOf({ unit, serverPid, processes }: UnitContents, signal: number): Journey {
  let arrives = signal;
  let killer: string | undefined;
  const mode = `KillMode=${unit.value('KillMode')}`;
  if (mode === 'KillMode=none')
    return { arrives, way: { by: mode, cause: `it has ${mode}`, isCertain: true } };
  const mainPid = Number(unit.value('MainPID'));
  if (mainPid === serverPid) return { arrives, way: null };
  const main = processes.find(({ pid }) => pid === mainPid);
  if (main === undefined) {
    const cause = `${mode} signals only the main process, which systemd does not know with Type=${unit.value('Type')}`;
    return { arrives, way: { by: 'its main process', cause, isCertain: !mainPid } };
  }
  const above = ancestorsOf(
    processes.find(({ pid }) => pid === serverPid),
    processes,
  ).toReversed();
  const isParent = above.includes(main);
  for (const one of isParent ? above.slice(above.indexOf(main)) : [main]) {
    const command = isParent ? basename(one.argv[0] ?? '') : '';
    const by = `${one.name} (${one.pid})`;
    const isSwitcher = switchers.test(command);
    const terminates = isSwitcher
      ? (one.caught ?? [SIGTERM]).includes(arrives)
      : secretsAgents.test(command) && [SIGINT, SIGTERM].includes(arrives);
    killer = isSwitcher && terminates ? by : undefined;
    if (groupForwarders.test(command)) break;
    if (terminates) arrives = SIGTERM;
    if (terminates || forwarders.test(command)) continue;
    const cause = `${mode} signals only the main process, and ${by} does not pass ${signalName(arrives)} on`;
    return { arrives, way: { by, cause, isCertain: isSwitcher || !mayHandle(one, arrives) } };
  }
  return { arrives, killer, way: null };
}

function mayHandle(one: UnitProcess, signal: number): boolean {
  const { caught, script, sleepsIn, name } = one;
  if (caught === undefined) return true;
  // A shell catches SIGINT even without a trap, and then keeps waiting for its child.
  if (isShell(one) && signal === SIGINT && script !== undefined)
    return /\btrap\b|(^|[;&|]|\bthen)\s*(\.|source)\s/m.test(script);
  if (caught.includes(signal)) return true;
  if (isShell(one) || name === 'flock') return false;
  // A program may also wait for a signal, or read it from a descriptor, without catching it.
  return !sleepsIn.every((place) => /do_wait|pipe_/.test(place)) || sleepsIn.length === 0;
}

const signalsMain = (line: string): boolean =>
  /^(\S*\/)?kill +((-s +|--signal[ =]|-)(SIG)?(INT|TERM|QUIT|2|3|15) +)?\$\{?MAINPID\}?$/.test(
    line,
  );

/** Names a command that may end the server by itself; null if there is none. */
function otherEnder({ unit, program }: UnitContents, stopHook: string): string | null {
  const idle = ['sleep', 'true', 'echo', 'logger', 'rm'];
  if (program !== null) idle.push(programs[program].command);
  const mayEnd = unit
    .commands('ExecStop', 'ExecStopPost')
    .some(
      ({ path, line }) =>
        !signalsMain(line) && (!idle.includes(basename(path)) || / leave\b/.test(line)),
    );
  if (mayEnd) return 'its ExecStop';
  return /\b(p?kill|killall|leave)\b/.test(stopHook) ? 'the stop hook' : null;
}

function signalName(signal: number): string {
  const [name] = Object.entries(constants.signals).find(([, one]) => one === signal) ?? [];
  return name ?? String(signal);
}

/** The command that ends a process as the unit's stop should have. */
export function killCommand(unit: Unit | null, pid: number): string {
  return `kill ${unit?.value('KillSignal') === String(SIGINT) ? '-INT ' : ''}${pid}`;
}
