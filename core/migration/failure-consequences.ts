/** What a step's error means for the next action, in a workflow and in `recover` alike. Pure. */
import type { ErrorCode } from '../errors.ts';
import type { Phase } from '../phases.ts';
import { choicesIn, type Loss } from './losses.ts';

/**
 * The errors that forbid a start, because the state, the record or the files' owner is in doubt, or
 * an operator is at work.
 */
const forbiddingStart: readonly (ErrorCode | null)[] = [
  'migration.no-copy',
  'replica.changed-by-hand',
  'record.stamp-newer',
  'record.conflict',
  'record.corrupt',
  'hook.still-running',
  'site.still-running',
  'start.wrong-state',
];

/** Whether `undoFailedStart` applies to this error of a forward step (AVAIL-3). */
export function isFailedStart(phase: Phase | null, code: string | undefined): boolean {
  if (phase !== 'start' && phase !== 'probe') return false;
  // If only a dependent is down, the node serves, and a rollback would stop both again.
  return code !== 'site.dependent-down' && !forbiddingStart.some((one) => one === code);
}

export function consequencesOf(
  code: ErrorCode | null,
  details: unknown,
): {
  readonly choices?: readonly Loss[];
  readonly instead?: 'rollback';
  readonly forbidsStart?: true;
} {
  const { side, instead } = (details ?? {}) as { side?: unknown; instead?: unknown };
  if (code === 'migration.needs-choice')
    return {
      choices: choicesIn(details),
      ...(instead === 'rollback' && { instead }),
      forbidsStart: true,
    };
  const lacksSource = code === 'location.missing' && side !== 'target';
  return lacksSource || forbiddingStart.includes(code) ? { forbidsStart: true } : {};
}
