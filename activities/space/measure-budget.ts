/** Measures the figures of a migration's space budget (SPACE-4). */
import { dirname } from 'node:path';

import {
  ampleBytes,
  fitsScratch,
  leastFreeBytes,
  type SpaceBudget,
} from '../../core/migration/space-budget.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { sameUris } from '../../storage/binding/fences/parking.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { ScratchRoom } from '../../storage/external-database.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import type { AgentContext } from '../agent-context.ts';
import { trimmableBytes, type Disk } from './source-files.ts';

export interface Copied {
  readonly input: MigrationInput;
  readonly disk: Disk;
  /** Where the source is now, and its BoltDB files. */
  readonly source: InstanceUris;
  readonly paths: readonly string[];
  /** The sizes of the copies. A rollback does not copy `vault.db` back. */
  readonly stateBytes: number;
  readonly vaultDbBytes: number;
}

/** A log of a family other than `boltdb` may add this at a restart. */
const segmentBytes = 64 * 2 ** 20;

/** No family takes more than this many times the space of another for the same state. */
const mostGrowth = 4;

/** A compaction is the way out of a full disk, so it needs only the room for a restart. */
export function reserveOf({ config, families }: AgentContext, input: MigrationInput): number {
  const toRestart =
    leastFreeBytes + (families.familyOf(input.target).name === 'boltdb' ? 0 : segmentBytes);
  // The input in a record has no `compact`.
  const isCompaction = input.policy.compact ?? sameUris(input.source, input.target);
  return Math.min(config.reserveBytes, isCompaction ? toRestart : Infinity);
}

/** Judges a scratch file beside `path` by the space that is free now. */
export async function scratchRoom(
  context: AgentContext,
  { input, path }: { readonly input: MigrationInput; readonly path: string },
): Promise<ScratchRoom> {
  const freeBytes = (await context.files.diskSpace?.(dirname(path)))?.freeBytes ?? 0;
  return (sizes) => fitsScratch({ freeBytes, reserveBytes: reserveOf(context, input) }, sizes);
}

/** Whether the budget is worth the reads that it takes. @param bytes of the state, in any family */
export function needsBudget(disk: Disk | null, bytes: number, reserveBytes: number): disk is Disk {
  const plenty = (1 + mostGrowth) * bytes + Math.max(ampleBytes, reserveBytes);
  return disk !== null && disk.hasSource && disk.freeBytes < plenty;
}

/** The node may be running. Other checks report a source that cannot be read. */
export async function measureBudget(context: AgentContext, copied: Copied): Promise<SpaceBudget> {
  const { files, families } = context;
  const { input, disk, source, paths, stateBytes, vaultDbBytes } = copied;
  const family = families.familyOf(source);
  const copyBytes = stateBytes + vaultDbBytes;
  const inOwnFamily =
    family.name === families.familyOf(input.target).name
      ? stateBytes
      : await family.compactedBytes?.(source, { files }).catch(() => undefined);
  return {
    freeBytes: disk.freeBytes,
    freePageBytes: await trimmableBytes(context, paths).catch(async () =>
      Math.max(0, (await allocatedBytes(files, paths)) - copyBytes),
    ),
    copyBytes,
    copyBackBytes: inOwnFamily ?? stateBytes,
    reserveBytes: reserveOf(context, input),
  };
}
