/** The end of a plan: the estimated duration of the migration, and what to do next. */
import pc from 'picocolors';

import type { Finding } from '../../activities/contract.ts';
import { freezeText, standingAt, type WithFreezes } from '../../core/migration/freezes.ts';
import { isUncheckable, isWarning, passedText } from '../../core/migration/warnings.ts';
import type { MigrationMode } from '../../core/phases.ts';
import { isNews, planNotes } from '../../core/view/plan-notes.ts';
import { durationText, oneLine } from './output.ts';

/** Bytes that are read or written for each byte of state: by a copy, a validation, a digest. */
const passes = 5;

/**
 * How many of these passes a throttle counts. A copy's bytes count when read, not again when
 * written.
 */
const limitedPasses = 4;

/**
 * A cautious rate of one pass on one busy core; docs/internals/benchmarks.md has the measurements.
 */
const assumedBytesPerSecond = 150 * 1024 * 1024;

/** @param limit the throttle of bulk work in bytes per second, or null for none */
export function planEstimateMs(bytes: number, limit: number | null): number {
  const freeMs = (bytes * passes * 1000) / assumedBytesPerSecond;
  return limit === null ? freeMs : Math.max(freeMs, (bytes * limitedPasses * 1000) / limit);
}

export function planEstimateText(bytes: number, limit: number | null): string {
  return durationText(planEstimateMs(bytes, limit));
}

/** For a member's hooks and the steps that move no data. A server's own start may take longer. */
const restartMs = 5_000;

/**
 * Between two members: the checks, a leadership transfer, and the wait until the group rates a
 * restarted server as healthy, which is 10 s at least with autopilot's defaults.
 */
const settleMs = 20_000;

interface Sized {
  readonly mode: MigrationMode;
  readonly bytes: number;
}

/** How long a stopped migration of this state keeps its node down. */
export function stopEstimateMs(bytes: number, limit: number | null): number {
  return restartMs + planEstimateMs(bytes, limit);
}

export function downtimeText({ mode, bytes }: Sized, limit: number | null): string {
  if (mode === 'live') return 'no downtime';
  return `downtime about ${durationText(stopEstimateMs(bytes, limit))}`;
}

/** Until the last member is migrated, if nothing waits for an operator or a window. */
export function rolloutEstimateMs(members: readonly Sized[], limit: number | null): number {
  const memberMs = ({ mode, bytes }: Sized) =>
    planEstimateMs(bytes, limit) + restartMs + (mode === 'live' ? 0 : settleMs);
  return members.reduce((sum, member) => sum + memberMs(member), 0);
}

/** One line for a check that passed; a refusal and a warning also say what to do. */
export function findingText(finding: Finding): string {
  const { ok, check, measured, limit, remedy } = finding;
  const todo = `\n        what to do: ${remedy}`;
  if (isWarning(finding)) return `${pc.yellow('warning')} ${check}: ${measured}${todo}`;
  if (isUncheckable(finding)) return `note    ${check}: ${measured}`;
  const line = `${check}: ${measured} (needs: ${limit})`;
  return ok ? `${pc.green('ok     ')} ${line}` : `${pc.red('refused')} ${line}${todo}`;
}

/** Refusals and warnings in full, and the number of checks that passed. */
export function findingLines(findings: readonly Finding[], verbose: boolean): string[] {
  const shown = verbose ? findings : findings.filter(isNews);
  return [...shown.map(findingText), ...planNotes([findings]), passedText(findings)];
}

export function freezeLines({ freezes = [] }: WithFreezes): string[] {
  return freezes.map((one) => `${pc.yellow('frozen')}  ${oneLine(freezeText(one))}`);
}

export function isFrozen({ freezes = [] }: WithFreezes): boolean {
  return standingAt(freezes, Date.now()).length > 0;
}

/** The last lines of every plan; `start` is the command that it was made for. */
export function planEndText({
  refused,
  start,
  ...frozen
}: WithFreezes & { readonly refused: boolean; readonly start: string }): string {
  const waits = isFrozen(frozen) ? '; a frozen cluster then waits for the end of its freeze' : '';
  const end = refused
    ? `${pc.red('refused')}: fix the failed checks above, then plan again`
    : `${pc.green('ready')}: run "${start}" with the same options${waits}
a rollback is possible until finalize`;
  return [...freezeLines(frozen), end].join('\n');
}
