/** Whether a disk has room for a whole migration, and when its soak runs short (SPACE-4). Pure. */
import { bytesText } from '../text/amount-text.ts';

/** A node that keeps this much room is not short of it, however much it had before. */
export const ampleBytes = 2 ** 30;

/**
 * The least free space on which a server can run. bbolt grows a file by 16 MiB, and Vault has two.
 */
export const leastFreeBytes = 32 * 2 ** 20;

/** The space of a disk that holds both the source and the target. */
export interface SpaceBudget {
  readonly freeBytes: number;
  /** The node could write into them before. In a parked source, only a trim makes them useful. */
  readonly freePageBytes: number;
  readonly copyBytes: number;
  readonly copyBackBytes: number;
  /** What must be free beside the copy (SPACE-1). */
  readonly reserveBytes: number;
}

export type TrimTime = 'before-copy' | 'after-admission';

/** The budget once the source is trimmed. */
export function afterTrim(budget: SpaceBudget): SpaceBudget {
  return { ...budget, freeBytes: budget.freeBytes + budget.freePageBytes, freePageBytes: 0 };
}

export function fitsCopy({ freeBytes, copyBytes, reserveBytes }: SpaceBudget): boolean {
  return freeBytes >= copyBytes + reserveBytes;
}

/** A scratch file only saves time, so a migration goes without one that does not fit. */
export function fitsScratch(
  disk: Pick<SpaceBudget, 'freeBytes' | 'reserveBytes'>,
  { bytes, copyBytes }: { readonly bytes: number; readonly copyBytes: number },
): boolean {
  return disk.freeBytes >= bytes + copyBytes + disk.reserveBytes;
}

/** Why the disk is too small; null if it is not. */
export function shortage(budget: SpaceBudget): string | null {
  const { freeBytes, freePageBytes, copyBytes, copyBackBytes, reserveBytes } = budget;
  if (!fitsCopy(budget))
    return `${bytesText(freeBytes)} is free, and the copy alone needs ${bytesText(copyBytes + reserveBytes)} with its reserve`;
  const before = freeBytes + freePageBytes;
  const after = freeBytes - copyBytes - copyBackBytes;
  if (after >= Math.min(before / 2, ampleBytes)) return null;
  return `the node has room for ${bytesText(before)} of writes now (${bytesText(freeBytes)} free, ${bytesText(freePageBytes)} in free pages), but until finalize only for ${bytesText(Math.max(0, after))} beside the copy and a copy back`;
}

/** The least free space that has no {@link shortage}. */
export function neededBytes(budget: SpaceBudget): number {
  const copies = budget.copyBytes + budget.copyBackBytes;
  const forSoak = Math.min(budget.freePageBytes + 2 * copies, ampleBytes + copies);
  return Math.max(forSoak, budget.copyBytes + budget.reserveBytes);
}

/**
 * Decides when to trim the source. If it can wait, a trim comes when a proven copy exists. Null if
 * none is needed.
 */
export function trimTime(budget: SpaceBudget): TrimTime | null {
  if (shortage(budget) === null || budget.freePageBytes === 0) return null;
  return budget.freeBytes >= budget.copyBytes + leastFreeBytes ? 'after-admission' : 'before-copy';
}

/**
 * Computes the threshold of a low disk. Free space is low once half of the least room that a budget
 * accepts is gone (SPACE-6).
 */
export function lowMarkBytes(of: {
  readonly roomBytes: number;
  readonly copyBackBytes: number;
}): number {
  return Math.max(leastFreeBytes, of.copyBackBytes + Math.min(of.roomBytes / 2, ampleBytes) / 2);
}

export interface LowSpace {
  readonly reason: string;
  /** The source has BoltDB files that have not been trimmed. */
  readonly mayTrim: boolean;
  /** The source of a live replica is on another disk, so a finalize would free nothing. */
  readonly isSourceElsewhere?: true;
}

/** An agent's report on a disk that is low, or near enough to be checked often. */
export interface TightSpace {
  readonly low: LowSpace | null;
}

/** Lists what an operator can do about a low disk. @param replica `<cluster>/<member>` */
export function lowSpaceRemedy(
  replica: string,
  {
    mayTrim,
    deleteSource,
    isSourceElsewhere,
  }: Omit<LowSpace, 'reason'> & { readonly deleteSource: boolean },
): string {
  if (isSourceElsewhere)
    return `free some space, or return to the source with "quorumshift rollback ${replica}"`;
  const trim = `trim its old copy with "quorumshift resume ${replica} --allow trim-source --lift none", `;
  const finalize = `give up its rollback with "quorumshift finalize ${replica}"`;
  return `free some space, ${mayTrim ? trim : ''}or ${finalize}${deleteSource ? '' : ' and then delete its old copy'}`;
}
