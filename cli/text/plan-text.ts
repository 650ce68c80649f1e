/** The end of a plan: the estimated duration of the migration, and what to do next. */
import pc from 'picocolors';

import type { Finding } from '../../activities/contract.ts';
import {
  planEstimateMs,
  stopEstimateMs,
  type Sized,
} from '../../core/migration/downtime-estimate.ts';
import {
  freezesNear,
  freezeText,
  isStanding,
  standingAt,
  type WithFreezes,
} from '../../core/migration/freezes.ts';
import { isUncheckable, isWarning, passedText } from '../../core/migration/warnings.ts';
import { isNews, planNotes } from '../../core/view/plan-notes.ts';
import { durationText, oneLine } from './output.ts';

export { planEstimateMs, stopEstimateMs };

export function planEstimateText(bytes: number, limit: number | null): string {
  return durationText(planEstimateMs(bytes, limit));
}

export function downtimeText({ mode, bytes, space }: Sized, limit: number | null): string {
  if (mode === 'live') return 'no downtime';
  return `downtime about ${durationText(stopEstimateMs(bytes, limit, space?.workMs))}`;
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

/** @param startsMs when the planned run begins; by default now */
export function freezeLines(plan: WithFreezes, startsMs?: readonly number[]): string[] {
  const nowMs = Date.now();
  return freezesNear(plan, { nowMs, ...(startsMs && { startsMs }) }).map((one) => {
    const label = isStanding(one, nowMs) ? pc.yellow('frozen') : 'coming';
    return `${label}  ${oneLine(freezeText(one))}`;
  });
}

export function isFrozen({ freezes = [] }: WithFreezes): boolean {
  return standingAt(freezes, Date.now()).length > 0;
}

/** The last lines of every plan; `start` is the command that the plan was made for. */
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
