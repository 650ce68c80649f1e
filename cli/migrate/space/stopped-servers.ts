/** Names the full disks of servers that do not answer, and offers to trim them (SPACE-7). */
import { setTimeout as delay } from 'node:timers/promises';

import { fail, hasCode, messageOf } from '../../../core/errors.ts';
import type { Log } from '../../../core/log.ts';
import { hasVaultApi, type ProgramName } from '../../../core/raft/programs.ts';
import { bytesText } from '../../../core/text/amount-text.ts';
import { oneLine } from '../../../core/text/one-line.ts';
import { printedWord } from '../../../core/text/shell-word.ts';
import type { Job } from '../../../remote/contract.ts';
import type { DiskQuestion, FullDisk } from '../../../remote/full-disk.ts';
import type { Link } from '../../../remote/link.ts';
import type { Machines } from '../../../remote/machines.ts';
import { directoryOf } from '../../../storage/binding/fences/in-place.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import {
  destinationOf,
  firstDestination,
  firstNames,
  namedDestinations,
  overridesOf,
  sshHostOf,
  type MigrateOptions,
} from '../options.ts';
import { ask } from '../text/prompts.ts';

interface Command {
  readonly machines: Machines;
  readonly options: MigrateOptions;
  readonly say: Log;
}

interface FullServer {
  readonly link: Link;
  readonly disk: FullDisk;
}

/** The time for a restart, an automatic unseal, an election and autopilot's verdict. */
const recoveryMs = 120_000;
const retryMs = 2_000;

/** The least gain that is worth a trim. A server would not get far with less. */
const usefulBytes = 2 ** 20;

interface Search extends Command {
  readonly first: Link;
  readonly program: ProgramName;
  /** The servers have just been trimmed and started. */
  readonly isRecovering?: boolean;
}

/**
 * Connects to the first machine, and offers a trim from memory if the agent does not fit.
 * @throws `migrate.disk-full`, `migrate.refused`, `migrate.unreachable`
 */
export async function openDespiteFullDisk(command: Omit<Search, 'first'>): Promise<Search> {
  const { machines, options } = command;
  const destination = firstDestination(options);
  try {
    return { ...command, first: await machines.openFirst(destination) };
  } catch (cause) {
    if (options.finalize === true || options.rollback === true) throw cause;
    await trimOrThrow(
      { ...command, first: await machines.openInMemory(destination, cause) },
      cause,
    );
  }
  return { ...command, first: await machines.openFirst(destination), isRecovering: true };
}

/**
 * Runs `discover`, and again if it has failed because of disks that could be trimmed.
 * @throws `migrate.disk-full`, or what `discover` throws
 */
export async function despiteFullDisks<Found extends object>(
  command: Search,
  discover: () => Promise<Found>,
): Promise<Found & { readonly recoversUntilMs?: number }> {
  try {
    if (command.isRecovering !== true) return await discover();
  } catch (cause) {
    await trimOrThrow(command, cause);
  }
  const unseal = hasVaultApi(command.program) ? '; unseal those that need it' : '';
  command.say(`waiting for the servers to elect a leader${unseal}`);
  for (const untilMs = Date.now() + recoveryMs; ; await delay(retryMs)) {
    try {
      return { ...(await discover()), recoversUntilMs: Date.now() + recoveryMs };
    } catch (error) {
      const isUnfit = [...command.machines.links.values()].some((link) => !link.hasSession);
      if (!hasCode(error, 'migrate.refused') || isUnfit || Date.now() > untilMs) throw error;
    }
  }
}

/** Trims and starts the servers whose full disks may explain `cause`, if the operator agrees. */
async function trimOrThrow(command: Search, cause: unknown): Promise<void> {
  const full = hasCode(cause, 'migrate.refused') ? await fullServers(command, cause) : [];
  if (full.length === 0) throw cause;
  if (!(await offerTrim(command, full))) {
    const disks = full.map((one) => `\n  ${diskText(one)}; ${wayOut(one.disk)}`).join('');
    throw fail('migrate.disk-full', { disks, reason: messageOf(cause) }, { cause });
  }
  await command.machines.closeUnnamed(command.first);
  await command.machines.closeUninstalled();
}

/**
 * Offers to trim the stopped servers with full disks during an open migration, except those that
 * the migration has stopped itself.
 */
export async function helpOpenJob(command: Command, { rollout }: Job): Promise<void> {
  const { machines, options, say } = command;
  const { program } = options;
  if (program === undefined) return;
  const found = await machines.each(async (link, host) => {
    const source = rollout.members.find((one) => one.host === host)?.source;
    const raftDir = source && directoryOf(defaultFamilies(), source);
    if (!raftDir) return [];
    const full = await ifFull(link, { program, cluster: rollout.cluster, raftDir });
    if (full.every(({ disk }) => disk.isRunning)) return [];
    const records = await link.call('records', rollout);
    return records.every(({ phase }) => phase === null || phase === 'soak') ? full : [];
  });
  if (await offerTrim(command, found.flat())) return;
  for (const one of found.flat()) say(`${diskText(one)}; ${wayOut(one.disk)}`);
}

async function fullServers(
  { machines, options, say, first, program }: Search,
  cause: unknown,
): Promise<FullServer[]> {
  const about = (...names: string[]): DiskQuestion => ({
    ...overridesOf(options, ...names),
    program,
  });
  const ofFirst = about(...firstNames(options));
  const full = await ifFull(first, ofFirst);
  const others = new Map([...machines.links].filter(([, link]) => link !== first));
  const warn = (error: unknown): void =>
    say(`warning: a disk was not checked: ${messageOf(error)}`);
  for (const link of others.values()) if (link.needsMemory) await link.openInMemory().catch(warn);
  const searches = options.ssh !== undefined && machines.links.size === 0;
  // The disks of the other servers may explain why there is no leader.
  const isLeaderless =
    hasCode(cause, 'migrate.refused') && cause.details['machineCode'] === 'migrate.no-leader';
  if (searches && (full.length > 0 || isLeaderless)) {
    const peers = await first.call('storedPeers', ofFirst).catch(() => []);
    for (const [name, destination] of peerDestinations(options, peers)) {
      await machines
        .openFirst(destination)
        .catch((error: unknown) => machines.openInMemory(destination, error))
        .then((link) => others.set(name, link), warn);
    }
  }
  for (const [name, link] of others) {
    if (link.job === null) full.push(...(await ifFull(link, about(name, sshHostOf(link.name)))));
  }
  return full;
}

/**
 * Finds the SSH destinations of the other servers. The files of Consul and Nomad have no names, so
 * machines that `--ssh` names are tried too.
 */
function peerDestinations(
  options: MigrateOptions,
  peers: readonly { readonly raftId: string; readonly host: string }[],
): Map<string, string> {
  const found = namedDestinations(options);
  for (const { raftId, host } of found.size < peers.length ? peers : []) {
    const destination = /^\w[\w.:-]*$/.test(host) ? destinationOf(options, raftId, host) : null;
    if (destination !== null && ![...found.values()].includes(destination))
      found.set(raftId, destination);
  }
  return found;
}

/**
 * Returns the server if its disk is full, and ignores errors. A failure of this diagnosis must not
 * hide the failure that it is to explain.
 */
async function ifFull(link: Link, question: DiskQuestion): Promise<FullServer[]> {
  const disk = await link.call('fullDisk', question).catch(() => null);
  return disk === null ? [] : [{ link, disk }];
}

/** Offers to trim the stopped servers. @returns whether servers were trimmed and started */
async function offerTrim({ options, say }: Command, full: readonly FullServer[]): Promise<boolean> {
  const stopped = full.filter(({ disk }) => !disk.isRunning && isWorthTrim(disk));
  const mayAsk = options.yes !== true && process.stdin.isTTY;
  const isAllowed = options.allow?.includes('trim-source') === true;
  if (stopped.length === 0 || options.dryRun === true || !(mayAsk || isAllowed)) return false;
  for (const one of full)
    say(stopped.includes(one) ? diskText(one) : `${diskText(one)}; ${wayOut(one.disk)}`);
  const question = `A trim frees unused pages in place, and changes no data. Trim and start ${stopped.map(({ link }) => link.name).join(', ')}?`;
  if (mayAsk && (await ask(question, 'yes', 'no')) === 'no') return false;
  // The others may form a quorum without a server that fails here.
  const ends = await Promise.allSettled(
    stopped.map(async ({ link, disk }) => {
      for (const line of await link.call('trimAndStart', disk))
        say(`${link.name}: ${oneLine(line)}`);
    }),
  );
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
  return true;
}

function isWorthTrim({ trimmableBytes }: FullDisk): boolean {
  return trimmableBytes === null || trimmableBytes >= usefulBytes;
}

function diskText({ link, disk }: FullServer): string {
  const { mountPoint, freeBytes, trimmableBytes, unit, isRunning } = disk;
  const gain =
    trimmableBytes === null ? '' : `, and a trim would free about ${bytesText(trimmableBytes)}`;
  return oneLine(
    `${link.name}: the disk at ${mountPoint} is full (${bytesText(freeBytes)} free), ${unit} is ${isRunning ? 'running' : 'down'}${gain}`,
  );
}

function wayOut(disk: FullDisk): string {
  const notes = (disk.notes ?? []).map((note) => `\n    ${oneLine(note)}`).join('');
  return `${nextStep(disk)}${notes}`;
}

function nextStep(disk: FullDisk): string {
  if (!isWorthTrim(disk)) return 'free some space there, or enlarge the disk';
  const again = 'run this command with "--allow trim-source" to trim and start it';
  return disk.isRunning
    ? `if it no longer serves, run "systemctl stop ${printedWord(disk.unit)}" there, and then ${again}`
    : again;
}
