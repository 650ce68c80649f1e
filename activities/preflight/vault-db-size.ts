/**
 * Measures a running server's `vault.db`. A full read of an uncached file takes minutes, so each
 * migration makes only one, before anything changes (SPACE-1). If the disk has room for the copy
 * whatever the file holds, a plan takes a sample, and a member's turn reuses that read.
 */
import { dirname } from 'node:path';

import { ampleBytes } from '../../core/migration/space-budget.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { innerPaths } from '../../storage/binding/fences/in-place.ts';
import type { DatabaseSpace, ExternalDatabase } from '../../storage/external-database.ts';
import { cloudDisk, diskMs } from '../../storage/os/disk-reads.ts';
import type { AgentContext } from '../agent-context.ts';
import { keepEarlyRead, takeEarlyRead } from '../steps/early-reads.ts';
import { withCpuMs } from './cpu-time.ts';
import { fileBytes } from './state-size.ts';

export interface VaultDbSize extends DatabaseSpace {
  /** The processor time of a full read. */
  readonly cpuMs: number;
  readonly isSampled?: true;
}

export interface SizeRequest {
  readonly input: MigrationInput;
  readonly path: string;
  readonly database: ExternalDatabase;
  /** Whether the size is for a plan, on whose result nothing relies. */
  readonly isPlan: boolean;
}

/** A full read counts as slow above this time. A throttled read takes three times as long. */
const slowMs = 1000;
const reusedForMs = 60 * 60_000;
/**
 * A typical speed of the processor. An exact figure is not needed, because the disk decides the
 * downtime wherever a sample suffices.
 */
const bytesPerCpuMs = 200_000;

/** The last full read of each file. */
const lastReads = new Map<string, { key: string; atMs: number; size: VaultDbSize }>();

/** @throws `data.corrupt` */
export async function vaultDbSize(
  context: AgentContext,
  request: SizeRequest,
): Promise<VaultDbSize> {
  const { files } = context;
  const { input, path, database, isPlan } = request;
  const file = { files, path };
  if (isPlan && database.estimate !== undefined && (await maySkipRead(context, request))) {
    const space = await database.estimate(file);
    return { ...space, cpuMs: space.liveBytes / bytesPerCpuMs, isSampled: true };
  }
  const key = `${input.migrationId} ${(await files.stat(path))?.inode}`;
  const [last, atMs] = [lastReads.get(path), context.now().getTime()];
  const isRecent = !isPlan && last?.key === key && Math.abs(atMs - last.atMs) < reusedForMs;
  if (isRecent && (await maySkipRead(context, request))) return last.size;
  if (!isPlan) takeEarlyRead(path);
  const earlyRead = isPlan ? undefined : database.newEarlyRead?.();
  const [space, cpuMs] = await withCpuMs(
    async () =>
      database.measure?.({ ...file, earlyRead }) ?? {
        liveBytes: await database.liveBytes(file),
        refilledBytes: 0,
      },
  );
  const size = { ...space, cpuMs };
  if (isPlan) return size;
  lastReads.set(path, { key, atMs, size });
  keepEarlyRead(path, earlyRead);
  return size;
}

/** Whether a full read would be slow, and twice the size of all files is free, with a margin. */
async function maySkipRead(
  { files, families, config }: AgentContext,
  { input, path, database }: SizeRequest,
): Promise<boolean> {
  const stored = await fileBytes(files, [path, ...innerPaths(families, input.source)]);
  const freeBytes = (await files.diskSpace?.(dirname(path)))?.freeBytes ?? 0;
  if (freeBytes < 2 * stored + Math.max(ampleBytes, config.reserveBytes)) return false;
  const work = await database.rewriteWork?.({ files, path });
  return work != null && diskMs(work.copy, cloudDisk) > slowMs;
}
