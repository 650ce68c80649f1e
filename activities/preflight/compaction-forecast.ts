/**
 * Estimates a compaction's downtime from its own machine. The preflight has just read all live
 * data, so its processor time is a measure of the work, and whatever it could not leave in the page
 * cache will have to come from the disk again.
 */
import { createHash } from 'node:crypto';

import { stopEstimateMs } from '../../core/migration/downtime-estimate.ts';
import { bytesText, durationText } from '../../core/text/amount-text.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { RewriteWork } from '../../storage/external-database.ts';
import type { SparingReads } from '../../storage/files/sparing-reads.ts';
import { cloudDisk, diskMs, type DiskSpeed } from '../../storage/os/disk-reads.ts';
import type { AgentContext } from '../agent-context.ts';
import { scratchRoom } from '../space/measure-budget.ts';
import { includedVaultDb } from './compaction-checks.ts';
import type { Check } from './findings.ts';
import { readRunning } from './running-checks.ts';

/** Live data, and the processor time that it took to read it once. */
export interface Surveyed {
  readonly bytes: number;
  readonly cpuMs: number;
}

/**
 * The time of a compaction with a warm cache, as a multiple of that processor time and of the time
 * to hash the bytes with SHA-256. `npm run bench:downtime` compares the result with the downtime.
 */
const factors = { log: { read: 2.4, hash: 2 }, vaultDb: { read: 1.1, hash: 3 } };

/** For the steps that move no data. */
const stepsMs = 600;

/** Less than this takes under a second on any disk. */
const worthMeasuringBytes = 64 * 2 ** 20;

/** A shorter delay is not worth a warning. */
const notableMs = 10_000;

interface Compaction {
  readonly input: MigrationInput;
  readonly reads: SparingReads;
  readonly log: Surveyed;
  readonly vaultDb: Surveyed;
}

/** Adds a finding only if the disk is too full for the faster way. */
export async function forecastWorkMs(
  context: AgentContext,
  { input, reads, log, vaultDb }: Compaction,
  check: Check,
): Promise<number> {
  const family = context.families.familyOf(input.source);
  const path = await includedVaultDb(context, input);
  const work = path === undefined ? null : await rewriteWork(context, { input, path });
  const bytes = log.bytes + vaultDb.bytes;
  const largest = vaultDb.bytes > log.bytes ? path : family.programLock?.(input.source);
  const isMeasured = bytes >= worthMeasuringBytes || (work?.coldShare ?? 0) > 0;
  const disk = isMeasured && largest !== undefined ? await reads.speedAt(largest) : cloudDisk;
  const cpuMs = processorMs(log, factors.log) + processorMs(vaultDb, factors.vaultDb);
  // The copy is written, and is read back from the disk as far as it does not stay in the cache.
  const copyMs = diskMs({ requests: 0, bytes: bytes * (1 + (work?.coldShare ?? 0)) }, disk);
  const total = (readMs: number) => Math.round(stepsMs + overlapped(cpuMs, copyMs + readMs));
  if (path === undefined || work === null) return total(0);
  const { scratch } = work;
  const byKeyMs = total(readingMs(work, disk));
  if (scratch === null) return byKeyMs;
  const sortedMs = total(readingMs({ ...work, copy: scratch.copy }, disk));
  if ((await scratchRoom(context, { input, path }))(scratch)) return sortedMs;
  if (byKeyMs - sortedMs >= notableMs) {
    const faster = durationText(stopEstimateMs(bytes, input.policy.bytesPerSecond, sortedMs));
    await check('scratch file', 'room for it beside the copy', async () => ({
      warning: `the disk has no room for a scratch file, with which the downtime would be about ${faster}`,
      remedy: `free up to ${bytesText(scratch.bytes)} beside ${path}, or accept the longer downtime`,
    }));
  }
  return byKeyMs;
}

/** Other checks report a file that cannot be read. */
async function rewriteWork(
  { files, families }: AgentContext,
  { input, path }: { readonly input: MigrationInput; readonly path: string },
): Promise<RewriteWork | null> {
  const database = families.familyOf(input.source).externalDatabase;
  const work = await readRunning(async () => database?.rewriteWork?.({ files, path })).catch(
    () => null,
  );
  return work instanceof Error ? null : (work ?? null);
}

function readingMs({ copy, proof }: RewriteWork, disk: DiskSpeed): number {
  return diskMs(copy, disk) + diskMs(proof, disk);
}

/** The disk works while the processor does, but neither is busy all the time. */
function overlapped(oneMs: number, otherMs: number): number {
  return Math.max(oneMs, otherMs) + Math.min(oneMs, otherMs) / 2;
}

function processorMs({ bytes, cpuMs }: Surveyed, by: { read: number; hash: number }): number {
  return by.read * cpuMs + by.hash * hashingMs(bytes);
}

/** SHA-256 is several times faster on a processor with instructions for it. */
function hashingMs(bytes: number): number {
  const sample = Buffer.alloc(Math.min(bytes, 256 * 1024));
  const times = Array.from({ length: 4 }, () => {
    const beganMs = performance.now();
    createHash('sha256').update(sample).digest();
    return performance.now() - beganMs;
  });
  return (Math.min(...times) * bytes) / Math.max(1, sample.length);
}
