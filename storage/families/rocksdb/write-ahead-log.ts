/** Searches RocksDB's own logs for damage before RocksDB opens them and drops what follows. */
import { join } from 'node:path';

import { fail, hasCode } from '../../../core/errors.ts';
import { nodeFileLayer } from '../../files/node-file-layer.ts';
import { lacksOpeningFlush, WriteSequence, type LoggedWrites } from './lost-writes.ts';
import { readManifest, type Manifest } from './manifest.ts';
import { damagedLog, walkLog } from './record-log.ts';

const logName = /^\d+\.log$/;
const numberOf = (name: string): number => Number.parseInt(name, 10);

export interface LogFindings {
  /** Where the MANIFEST has a damaged tail that the database is complete without; or null. */
  readonly needlessAt: number | null;
  /** Whether the MANIFEST does not list a table, which a writer would delete. */
  readonly hasUnlistedTable: boolean;
  /** The live logs that have writes, by name, oldest first. */
  readonly writes: ReadonlyMap<string, LoggedWrites>;
}

const noFindings: LogFindings = { needlessAt: null, hasUnlistedTable: false, writes: new Map() };

/**
 * Walks the MANIFEST, and the write-ahead logs that it relies on.
 * @throws `data.corrupt` naming the file and where it is damaged
 */
export async function requireIntactLogs(directory: string): Promise<LogFindings> {
  const manifest = await readManifest(directory);
  if (manifest === null) return noFindings;
  const { firstLog, tornFirstLog, garbledAt, holeAt } = manifest;
  const names = await nodeFileLayer.list(directory);
  const logs = names.filter((name) => logName.test(name));
  const corrupt = (reason: string) => fail('data.corrupt', { file: directory, offset: 0, reason });
  // RocksDB creates a log before it deletes the previous one, and would not miss it.
  if (firstLog > 0 && logs.length === 0) throw corrupt('its write-ahead log (*.log) is missing');
  // It deletes a log only after the edit that replaces it with a table is durable.
  const isReplaced = (name: string) => numberOf(name) >= firstLog && numberOf(name) < tornFirstLog;
  const lacksEdit =
    (tornFirstLog > firstLog && !logs.some(isReplaced)) ||
    lacksOpeningFlush(manifest, { names, oldestLog: Math.min(...logs.map(numberOf)) });
  if (lacksEdit && !(await manifest.hasChanged()))
    throw corrupt('the last edit of its MANIFEST is damaged, and had been acknowledged');
  const { hasGap, hasWrites, logs: writes } = await walkLiveLogs(directory, logs, manifest);
  if (hasGap && !(await manifest.hasChanged()))
    throw corrupt('acknowledged writes were lost with the end of its MANIFEST, or with a *.log');
  const isComplete = manifest.isExact && hasWrites && !hasGap;
  if (holeAt !== null && !isComplete) throw damagedLog(manifest.path, holeAt);
  const isUnlisted = (name: string) =>
    name.endsWith('.sst') && !manifest.tables.has(numberOf(name));
  return {
    needlessAt: isComplete ? garbledAt : null,
    hasUnlistedTable: names.some(isUnlisted),
    writes,
  };
}

/**
 * Walks the logs of an import, each up to its first damage. They may have holes, because only what
 * a checkpoint made durable counts.
 */
export async function surveyImportLogs(directory: string): Promise<LogFindings> {
  const manifest = await readManifest(directory);
  if (manifest === null) return noFindings;
  const sequence = new WriteSequence(manifest);
  for (const name of liveLogs(await nodeFileLayer.list(directory), manifest)) {
    try {
      await walkLog(join(directory, name), (batch) => sequence.add(batch, name));
    } catch (error) {
      if (!hasCode(error, 'data.corrupt')) throw error;
    }
  }
  return { ...noFindings, writes: sequence.logs };
}

/** A crash may have left a log whose data is already in tables, with a torn tail. */
function liveLogs(names: readonly string[], { firstLog }: Manifest): string[] {
  return names
    .filter((name) => logName.test(name) && numberOf(name) >= firstLog)
    .toSorted((a, b) => numberOf(a) - numberOf(b));
}

async function walkLiveLogs(
  directory: string,
  logs: readonly string[],
  manifest: Manifest,
): Promise<WriteSequence> {
  const sequence = new WriteSequence(manifest);
  let torn: (() => Error) | null = null;
  for (const name of liveLogs(logs, manifest)) {
    const path = join(directory, name);
    const { hasRecords, tornAt } = await walkLog(path, (batch) => sequence.add(batch, name));
    if (hasRecords && torn !== null) throw torn();
    if (tornAt !== null) torn ??= () => damagedLog(path, tornAt);
  }
  return sequence;
}

/**
 * Syncs every write-ahead log in the directory. Call this after a failed write. The partial write
 * must be durable before RocksDB repeats it further on, or a power loss may leave a hole before an
 * intact record (record-log.ts).
 */
export async function syncLogs(directory: string): Promise<void> {
  const names = await nodeFileLayer.list(directory);
  for (const name of names.filter((found) => logName.test(found))) {
    const log = await nodeFileLayer.open(join(directory, name), 'read');
    try {
      await log.sync();
    } finally {
      await log.close();
    }
  }
}
