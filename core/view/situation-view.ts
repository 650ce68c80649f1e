/** Adds a run's situation to its view: the facts that its wait omits, and the safe resume. */
import { resumeCommand } from '../situation/commands.ts';
import { situationTexts } from '../situation/sentences.ts';
import type { Situation } from '../situation/situation.ts';
import type { ReportedRun, RunView } from './run-view.ts';

type Known = Pick<ReportedRun<unknown>, 'situation'>;

/** @param view of an open run */
export function withSituation<View extends Pick<RunView, 'headline' | 'waiting' | 'next'>>(
  view: View,
  { situation }: Known,
): View {
  if (situation === undefined) return view;
  const { waiting } = view;
  // A stop that is only part of the work is no news.
  const isAtWork = waiting === null || waiting.kind === 'member';
  const isPlanned = isAtWork && situation.next === null;
  const notes = situationTexts({ ...situation, ...(isPlanned && { down: [] }) });
  return { ...view, next: safeCommand(view, situation), ...(notes.length > 0 && { notes }) };
}

/** A plain resume would lift whatever hold it finds. Any other command stays. */
function safeCommand(
  { next, waiting }: Pick<RunView, 'next' | 'waiting'>,
  situation: Situation,
): string | null {
  const isPlain = next === resumeCommand(situation.subject);
  const isHeld = waiting?.kind === 'paused' || waiting?.kind === 'stopped';
  if (situation.next !== null && (isPlain || isHeld || next === null))
    return situation.next.command;
  return isPlain && isHeld ? resumeCommand(situation.subject, { lift: [] }) : next;
}

/** Temporal gives the start of the run's last workflow. */
export function sinceFirstStart<Report extends { readonly startedAt: string }>(
  report: Report,
  startedMs: number | null | undefined,
): Report {
  const isEarlier = startedMs != null && startedMs < Date.parse(report.startedAt);
  return isEarlier ? { ...report, startedAt: new Date(startedMs).toISOString() } : report;
}
