/**
 * Uses its unit and its files to find a server that does not answer, and frees the server's disk
 * (SPACE-7).
 */
import { lookup } from 'node:dns/promises';
import { realpath } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { declaredDirectory } from '../../activities/server/find-server.ts';
import { memberSettings } from '../../activities/server/member-settings.ts';
import { declaredWords } from '../../activities/server/next-start.ts';
import { unitVariables } from '../../activities/server/unit-checks.ts';
import { configOf } from '../../activities/server/server-config.ts';
import { readUnits, startUnits, type Unit } from '../../activities/server/systemd.ts';
import { hasCode } from '../../core/errors.ts';
import { leastFreeBytes } from '../../core/migration/space-budget.ts';
import { programs, type ProgramName } from '../../core/raft/programs.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { storeAt } from '../../install/detect-store.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { diskSpace, nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { isMountPoint } from '../../storage/os/mount-points.ts';
import { freedBytes, trimmingOf, type TrimmedDirectory } from '../../storage/trimming.ts';
import type { DiskQuestion, FullDisk, FullDiskCalls } from '../full-disk.ts';
import { serverProcess } from './discover.ts';
import { unitOf } from './server-output.ts';

/** A server that systemd keeps restarting holds its lock for about this long each time. */
const crashSeconds = 15;

const families = defaultFamilies();
const trimming = trimmingOf(families);

export const fullDiskCalls: FullDiskCalls = {
  async fullDisk(given) {
    const server = await installedServer(given);
    if (server === null) return null;
    const { freeBytes, keepsExtents } = await diskSpace(server.raftDir);
    if (freeBytes >= leastFreeBytes) return null;
    const paths = await trimming.filesIn(files, server.raftDir);
    const forecast = await trimming.forecast?.(files, paths).catch(() => undefined);
    const usage = await trimming.describeUsage?.(files, server.raftDir).catch(() => []);
    const notes = [...(forecast?.limits ?? []), ...(usage ?? [])];
    const isUnknown = forecast === undefined || (keepsExtents === true && forecast.bytes > 0);
    let mountPoint = await realpath(server.raftDir);
    while (mountPoint !== '/' && !(await isMountPoint(mountPoint)))
      mountPoint = dirname(mountPoint);
    return {
      ...server,
      mountPoint,
      freeBytes,
      trimmableBytes: isUnknown ? null : forecast.bytes,
      notes,
    };
  },

  async storedPeers(given) {
    const server = await installedServer(given);
    if (server === null) return [];
    const { raftDir } = server;
    const uris = families.expand(
      `${storeAt(raftDir)}://${raftDir}${programs[given.program].uriQuery}`,
    );
    const stored = await families
      .familyOf(uris)
      .storedServers?.(uris, { files, skipsStrayFiles: true });
    const peers = [];
    for (const { raftId, address } of stored ?? []) {
      const host = address.replaceAll(/^\[|\]?:\d+$/g, '');
      if (!(await isThisMachine(host))) peers.push({ raftId, host });
    }
    return peers;
  },

  async trimAndStart({ unit, raftDir }) {
    const trimmed = await trimBetweenCrashes(raftDir);
    const freed = `the trim has freed ${bytesText(freedBytes(trimmed.files))}`;
    if ((await startUnits([unit], { waits: false })).length === 0)
      return [...trimmed.warnings, `${freed}, and ${unit} is starting`];
    throw new Error(`${freed}, but ${unit} cannot be started; see "systemctl status ${unit}"`);
  },
};

async function trimBetweenCrashes(raftDir: string): Promise<TrimmedDirectory> {
  for (let seconds = 0; ; seconds += 1) {
    try {
      return await trimming.trimDirectory(files, raftDir);
    } catch (error) {
      if (!hasCode(error, 'instance.locked') || seconds === crashSeconds) throw error;
      await delay(1000);
    }
  }
}

async function installedServer(
  given: DiskQuestion,
): Promise<Pick<FullDisk, 'unit' | 'raftDir' | 'isRunning'> | null> {
  const { program, cluster } = given;
  const named = (cluster === undefined ? undefined : await unitOf(cluster)) ?? given.unit;
  const running = await serverProcess({ ...given, ...(named && { unit: named }) }).catch(
    () => null,
  );
  const name = running?.unit ?? named ?? program;
  const [unit] = await readUnits([name]);
  if (unit?.value('LoadState') !== 'loaded') return null;
  const raftDir = running?.raftDir ?? given.raftDir ?? (await configuredRaftDir(program, unit));
  const isCrashing =
    Number(unit.value('NRestarts')) > 0 &&
    Date.now() - unit.timeMs('ExecMainStart') < crashSeconds * 1000;
  const isRunning = running !== null && !isCrashing;
  return storeAt(raftDir) === undefined ? null : { unit: name, raftDir, isRunning };
}

async function configuredRaftDir(program: ProgramName, unit: Unit): Promise<string> {
  const variables = await unitVariables(unit);
  const [argv, cwd] = [declaredWords(unit, variables), declaredDirectory(unit)];
  const config = await configOf(program, { argv, cwd }, variables);
  const launch = { argv, cwd, variables, files: config.files };
  return memberSettings(program, launch, hostname()).storage?.raftDir ?? programs[program].raftDir;
}

async function isThisMachine(host: string): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map((one) => one.address),
  );
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.some(({ address }) => address.startsWith('127.') || own.includes(address));
}
