/** When a compaction is worth a stop, and what a migration has gained and cost. Pure. */
import { bytesText, durationText } from '../text/amount-text.ts';
import { isMovedAlready } from './already-migrated.ts';

export interface Space {
  readonly usedBytes: number;
  readonly reclaimableBytes: number;
  /**
   * The part of `reclaimableBytes` that ordinary writes soon take again, and that therefore does
   * not justify stopping the member.
   */
  readonly refilledBytes?: number;
  /**
   * How long the member's machine needs between the stop and the start, without a throttle. Absent
   * from agents before 0.15.0.
   */
  readonly workMs?: number;
}

/**
 * Why a member is left alone; null if it is compacted, which it is without an estimate.
 * @param threshold bytes, or a share of the member's files such as "30%"
 */
export function belowThreshold(
  space: Space | undefined,
  threshold: number | string | undefined,
): string | null {
  if (space === undefined || threshold === undefined) return null;
  const { usedBytes, reclaimableBytes, refilledBytes = 0 } = space;
  const lasting = reclaimableBytes - refilledBytes;
  const percent = (100 * lasting) / Math.max(1, usedBytes + reclaimableBytes);
  const isBelow =
    typeof threshold === 'number' ? lasting < threshold : percent < Number.parseFloat(threshold);
  if (!isBelow) return null;
  const rest =
    refilledBytes > 0 ? `; writes would soon refill another ${bytesText(refilledBytes)}` : '';
  return `${bytesText(lasting)} (${Math.floor(percent)}%) is reclaimable, below the threshold of ${thresholdText(threshold)}${rest}`;
}

/**
 * Returns a text that says that a compaction gains little or nothing. Returns null if a compaction
 * frees at least 1 % of the files for good.
 */
export function futilityText(space: Space): string | null {
  if (space.reclaimableBytes === 0) return 'a compaction gains nothing';
  return belowThreshold(space, '1%') === null
    ? null
    : 'a compaction gains almost nothing that lasts';
}

export function thresholdText(threshold: number | string): string {
  return typeof threshold === 'number' ? bytesText(threshold) : threshold;
}

/**
 * The downtime that a migration has caused, and the space that it has freed. Each field is absent
 * until it is known. A run that takes a migration over knows only its own steps.
 */
export interface Effect {
  readonly downtimeMs?: number;
  readonly freedBytes?: number;
  /** What deleting the old copy will free, while that copy exists. */
  readonly pendingBytes?: number;
  /** The disk space of the old copy and of the new one, at the cutover. */
  readonly bytesBefore?: number;
  readonly bytesAfter?: number;
}

export interface WithEffect {
  /** The downtime and the freed space. Absent if nothing is known. */
  readonly effect?: Effect;
}

/** The sum of the space, and the longest downtime. */
export function totalEffect(parts: readonly (WithEffect | null)[]): WithEffect {
  const total: { -readonly [Name in keyof Effect]: number } = {};
  for (const effect of parts.map((one) => one?.effect ?? {})) {
    const { downtimeMs } = effect;
    if (downtimeMs !== undefined) total.downtimeMs = Math.max(total.downtimeMs ?? 0, downtimeMs);
    for (const name of ['freedBytes', 'pendingBytes', 'bytesBefore', 'bytesAfter'] as const)
      if (effect[name] !== undefined) total[name] = (total[name] ?? 0) + effect[name];
  }
  return Object.keys(total).length === 0 ? {} : { effect: total };
}

/** Describes the saved space and the downtime. Returns null if nothing is known. */
export function effectText(effect: Effect = {}, downtime = 'downtime'): string | null {
  const { downtimeMs, freedBytes, pendingBytes } = effect;
  const parts = [
    freedBytes !== undefined && `${bytesText(freedBytes)} freed`,
    pendingBytes !== undefined && `${bytesText(pendingBytes)} smaller, old copy not deleted`,
    downtimeMs !== undefined && `${downtime} ${durationText(downtimeMs)}`,
  ];
  return parts.filter(Boolean).join(', ') || null;
}

/** Describes the total effect on several members, with the longest of their downtimes. */
export function totalEffectText(effect: Effect | undefined): string | null {
  return effectText(effect, 'longest downtime');
}

/** Whether a rollout leaves the planned member alone, whatever its other checks have found. */
export function isLeftAlone(plan: {
  readonly findings: readonly { readonly code?: string }[];
  readonly skipped?: string;
}): boolean {
  return plan.skipped !== undefined || isMovedAlready(plan.findings);
}

/**
 * Returns whether a member was spared because it is below the threshold. Such a member is done for
 * its rollout, but was not touched.
 */
export function isSpared(member: {
  readonly stage: string;
  readonly report: object | null;
  readonly reason: string | null;
}): boolean {
  return member.stage === 'finalized' && member.report === null && member.reason !== null;
}
