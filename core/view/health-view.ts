/** The order and the words of the fleet's table, for every interface. */
import { hadNothingToDo, type Ended } from './report-view.ts';

/** The problem key for a cluster whose run has failed and waits for an operator. */
const failedKey = '/failed';

/**
 * The problem key for a run that waits without a failure. The run has sent its own notification.
 */
export const waitingKey = '/waiting';

/**
 * Describes a run that needs a person as a problem of its cluster.
 * @param schedules the schedules whose next run is blocked
 */
export function failedProblem(
  {
    reason,
    command,
    isWaiting = false,
  }: { readonly reason: string; readonly command: string; readonly isWaiting?: boolean },
  schedules: readonly string[],
): { key: string; text: string } {
  const next = schedules.length === 0 ? 'rollout' : `run of ${schedules.join(', ')}`;
  const text = `A run ${isWaiting ? 'waits for you' : 'has failed'}, and blocks the next ${next} (see "${command}"): ${reason}`;
  return { key: isWaiting ? waitingKey : failedKey, text: text.slice(0, 800) };
}

export function hasFailedRun({ problems }: { readonly problems: readonly unknown[] }): boolean {
  return problems.some(
    (one) => typeof one === 'object' && one !== null && 'key' in one && one.key === failedKey,
  );
}

/**
 * Returns the suffix that marks the next run as blocked, frozen or at risk, or an empty text. The
 * suffix is printed after the time of that run.
 */
export function riskText(row: {
  readonly problems: readonly unknown[];
  readonly nextRun?: { readonly freeze?: string } | null;
}): string {
  if (hasFailedRun(row)) return ', blocked';
  if (row.nextRun?.freeze !== undefined) return `, in freeze ${row.nextRun.freeze}`;
  return row.problems.length > 0 ? ', at risk' : '';
}

/** When the sizes were measured, if that was before the latest check; else null. */
export function earlierUsageMs(row: {
  readonly checkedMs: number | null;
  readonly usage: { readonly atMs: number } | null;
}): number | null {
  return row.usage !== null && row.usage.atMs < (row.checkedMs ?? 0) ? row.usage.atMs : null;
}

/** Ranks a row of the table. The highest comes first. */
export function urgencyOf(row: {
  readonly health: string;
  readonly problems: readonly unknown[];
  readonly lastResult: { readonly outcome: string } | null;
}): number {
  if (hasFailedRun(row)) return row.health === 'unhealthy' ? 6 : 5;
  if (row.health === 'unhealthy') return 4;
  if (row.problems.length > 0) return 3;
  if (row.lastResult !== null && row.lastResult.outcome !== 'finalized') return 2;
  return row.health === 'unknown' ? 1 : 0;
}

export function outcomeText(ended: Ended): string {
  const { outcome } = ended;
  if (hadNothingToDo(ended)) return 'had nothing to do';
  return { finalized: 'succeeded', partly: 'partly done' }[outcome] ?? outcome.replace('-', ' ');
}

/**
 * Adds the problem's age to its text if an earlier check found the problem, because the cause may
 * be gone.
 */
export function problemText(
  { text, atMs }: { readonly text: string; readonly atMs?: number },
  nowMs: number,
): string {
  return atMs === undefined
    ? text
    : `${text} (found ${ageText(nowMs - atMs)}, and not checked since)`;
}

/** Formats an age in its largest unit, such as "3 h ago". */
export function ageText(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 1) return 'just now';
  if (minutes < 60) return `${minutes} min ago`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ago` : `${Math.floor(hours / 24)} days ago`;
}
