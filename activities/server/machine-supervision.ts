/**
 * Looks at the server's process and unit after a hook, whatever the hook has reported (SITE-13,
 * SITE-14). A process that a stop has missed stays in the unit's cgroup, and answers every probe,
 * so only its age distinguishes it from a process that the unit has started.
 */
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { hasVaultApi } from '../../core/raft/programs.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { directoryOf } from '../../storage/binding/fences/in-place.ts';
import { processStat } from '../../storage/os/process-info.ts';
import type { AgentContext } from '../agent-context.ts';
import { serverAccessOf } from '../members/adapters/registry.ts';
import {
  findServer,
  holdersOf,
  isInUnit,
  isSameFile,
  isServing,
  serversIn,
  startedMsOf,
  statOf,
  variableOf,
  type Server,
} from './find-server.ts';
import { openLog, procText } from './processes.ts';
import { configuredId, differencesOfStart } from './same-member.ts';
import type { NodeOnStorage, Stray, Supervision } from './site.ts';
import { killCommand } from './stop-signal.ts';
import { readUnits, spanMs, stateText, type Unit } from './systemd.ts';

const pollMs = 100;
const watchEveryMs = 1_000;

/**
 * How long to wait for the server's exit. A wrapper may exit before the server that it has
 * signaled, and the server then gets the unit's timeout.
 */
const endingMs = { least: 5_000, withoutUnit: 30_000, most: 90_000 };

/**
 * How long to wait for a unit to become active. A start hook may not wait for systemd, and a probe
 * may pass before the server notifies systemd.
 */
const activatingMs = 30_000;

/** How long a server must keep running after systemd had to restart it. */
const steadyMs = 10_000;

/**
 * How many restarts count as a loop. A single restart may have a passing cause, such as a port that
 * was still in use.
 */
const restartsOfLoop = 2;

/** The start of a process and of its unit come from two clocks. */
const clockSlackMs = 100;

export function machineSupervision(context: AgentContext): Supervision {
  // A site that cannot be read must not keep a node from coming back.
  const look = (node: NodeOnStorage) => lookAt(context, node).catch(() => null);
  return {
    beforeStop: async (node) => {
      const seen = await look(node);
      return async (signal) => seen && survivorOf(seen, signal);
    },
    stray: async (node) => {
      const seen = await look(node);
      return seen && strayOf(seen);
    },
    untilLooping: async (node, signal) => {
      let fewest = Infinity;
      for (let name: string | undefined; ;) {
        await delay(watchEveryMs, null, { signal });
        name ??= (await look(node))?.ownUnit?.name;
        const unit = name === undefined ? undefined : await reread(name);
        if (unit === undefined) continue;
        // A start by a hook resets systemd's count of restarts.
        fewest = Math.min(fewest, restartsOf(unit));
        if (restartsOf(unit) - fewest >= restartsOfLoop)
          return `the unit restarts in a loop: ${stateText(unit)}`;
      }
    },
    untilActive: async (node, signal) => {
      let unit = (await look(node))?.ownUnit ?? undefined;
      const endMs = performance.now() + activatingMs;
      while (unit !== undefined && !isSteady(unit)) {
        if (!unit.isActive || performance.now() > endMs) return stateText(unit);
        await delay(watchEveryMs / 2, null, { signal });
        unit = await reread(unit.name);
      }
      return null;
    },
    foresee: (node, raftId) => foresee(context, node, raftId).catch(() => null),
    hasServer: async (node) => {
      if (serverAccessOf(context.config, node.replica) === null) return false;
      const server = await findServer(context, node).catch(() => null);
      return server?.unit?.value('ActiveState') === 'active';
    },
    otherLog: (node) => otherLog(context, node).catch(() => null),
    serverId: (node) => serverId(context, node).catch(() => undefined),
  };
}

async function foresee(
  context: AgentContext,
  node: NodeOnStorage,
  raftId: string | undefined,
): Promise<string[] | null> {
  if (serverAccessOf(context.config, node.replica) === null) return null;
  const { program, unit } = await findServer(context, node);
  const raftDir = directoryOf(context.families, node.uris);
  if (program === null || unit === null || raftDir === null) return null;
  return differencesOfStart({ program, unit }, { raftDir, raftId });
}

async function otherLog(context: AgentContext, node: NodeOnStorage): Promise<string | null> {
  if (serverAccessOf(context.config, node.replica) === null) return null;
  const { running } = await findServer(context, node);
  const own = await statOf(directoryOf(context.families, node.uris) ?? '');
  if (running === null || own === null) return null;
  const log = await openLog(running.pid);
  // The unit may have mounts of its own.
  const found = log && (await statOf(`/proc/${running.pid}/root${log.raftDir}`));
  return found && !isSameFile(found, own) ? log.path : null;
}

async function serverId(context: AgentContext, node: NodeOnStorage): Promise<string | undefined> {
  const access = serverAccessOf(context.config, node.replica);
  if (access === null || !hasVaultApi(access.kind)) return undefined;
  const { running, unit } = await findServer(context, node);
  return running === null ? undefined : configuredId({ access, running, unit });
}

interface Seen {
  readonly unit: Unit | null;
  /**
   * Equal to `unit` if that unit certainly runs the server. An operator's hook may stop another
   * unit first.
   */
  readonly ownUnit: Unit | null;
  readonly processes: readonly {
    readonly pid: number;
    readonly startTicks: string;
    /** Whether the process is the unit's main process, or descends from it. */
    readonly isOfMain?: boolean;
  }[];
}

async function lookAt(context: AgentContext, node: NodeOnStorage): Promise<Seen | null> {
  const server = await findServer(context, node);
  const { program, unit } = server;
  if (program === null && unit === null) return null;
  const processes = [];
  let isInside = false;
  for (const pid of await pidsOf(context, node, server)) {
    const found = await processStat(pid);
    const isOfMain = await descendsFrom(pid, Number(unit?.value('MainPID')));
    if (found !== null) processes.push({ pid, startTicks: found.startTicks, isOfMain });
    isInside ||= unit !== null && (await isInUnit(pid, unit));
  }
  return { unit, ownUnit: isInside || isDeclared(server) ? unit : null, processes };
}

/**
 * Returns the server processes that have the storage open. If none is visible, as for an
 * unprivileged agent, returns the server processes of the unit.
 */
async function pidsOf(
  context: AgentContext,
  node: NodeOnStorage,
  { program, unit }: Server,
): Promise<number[]> {
  const pids = [];
  for (const pid of await holdersOf(context, node, program)) {
    // An unknown program outside the unit may be a backup, or the storage host.
    const isServer =
      program === null
        ? unit !== null && (await isInUnit(pid, unit))
        : isServing(program, (await procText(pid, 'cmdline')).split('\0'));
    if (isServer) pids.push(pid);
  }
  return pids.length > 0 || program === null || unit === null ? pids : serversIn(unit, program);
}

async function descendsFrom(pid: number, ancestor: number): Promise<boolean> {
  if (pid <= 1) return false;
  return pid === ancestor || descendsFrom((await processStat(pid))?.parent ?? 0, ancestor);
}

function isDeclared({ program, unit, stopHook }: Server): boolean {
  const command = basename(unit?.commands('ExecStart')[0]?.path ?? '');
  const runsProgram = program !== null && serverProcesses[program].executable.test(command);
  return runsProgram || variableOf(stopHook, 'unit') !== undefined;
}

async function survivorOf({ unit, processes }: Seen, signal: AbortSignal): Promise<Stray | null> {
  const { least, withoutUnit, most } = endingMs;
  const allowedMs = unit === null ? withoutUnit : spanMs(unit.value('TimeoutStopUSec'));
  const endMs = performance.now() + Math.min(most, Math.max(least, allowedMs));
  for (const { pid, startTicks } of processes) {
    for (;;) {
      const found = await processStat(pid);
      if (found?.startTicks !== startTicks || found.state === 'Z') break;
      if (performance.now() > endMs)
        return described(pid, (unit && (await reread(unit.name))) ?? null);
      await delay(pollMs, null, { signal });
    }
  }
  return null;
}

export function strayOf({ ownUnit: unit, processes }: Seen): Stray | null {
  if (unit === null) return null;
  const isStarted = !/^(inactive|failed)$/.test(unit.value('ActiveState'));
  const sinceMs = isStarted ? unit.timeMs('InactiveExit') - clockSlackMs : Infinity;
  const stray = processes.find((one) => one.isOfMain !== true && startedMsOf(one) < sinceMs);
  return stray === undefined ? null : described(stray.pid, unit);
}

function described(pid: number, unit: Unit | null): Stray {
  const state = unit === null ? 'its stop hook has succeeded' : stateText(unit);
  return { pid, state, command: killCommand(unit, pid) };
}

const reread = async (name: string): Promise<Unit | undefined> =>
  (await readUnits([name]).catch(() => []))[0];

const restartsOf = (unit: Unit): number => Number(unit.value('NRestarts'));

function isSteady(unit: Unit): boolean {
  if (!unit.isActive || unit.value('ActiveState') === 'activating') return false;
  return restartsOf(unit) === 0 || !(Date.now() - unit.timeMs('ActiveEnter') < steadyMs);
}
