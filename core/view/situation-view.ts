/** Adds a run's situation to its view: the facts that its wait omits, and the safe resume. */
import { answerCommand } from '../situation/commands.ts';
import { situationTexts, standingText } from '../situation/sentences.ts';
import type { Situation } from '../situation/situation.ts';
import type { ReportedRun, ReportedStatus, RunView, Wait } from './run-view.ts';

type Known = Pick<ReportedRun<Pick<ReportedStatus, 'accounts'>>, 'situation'> &
  Partial<Pick<ReportedRun<Pick<ReportedStatus, 'accounts'>>, 'status'>>;

/** @param view of an open run */
export function withSituation<View extends Pick<RunView, 'headline' | 'waiting' | 'next'>>(
  view: View,
  { situation, status }: Known,
): View {
  if (situation === undefined) {
    // A workflow that has not answered has no accounts.
    const next = status?.accounts?.[0] === undefined ? view.next : withoutLifting(view.next);
    return { ...view, next: unlessRefused(next, view, status) };
  }
  const { waiting } = view;
  // A stop that is only part of the work is no news.
  const isAtWork = waiting === null || waiting.kind === 'member';
  const isPlanned = isAtWork && situation.next === null;
  const isInWait = (text: string): boolean => waiting?.reason.includes(text) === true;
  const holds = situation.holds.filter((hold) => !isInWait(standingText(hold, situation.subject)));
  const notes = situationTexts({ ...situation, holds, ...(isPlanned && { down: [] }) });
  const next = unlessRefused(safeCommand(view, situation), view, status);
  return { ...view, next, ...(notes.length > 0 && { notes }) };
}

/**
 * Names the holds that stand in the wait for a pause or an emergency stop. The workflow's own text
 * knows no author, and outlasts a resume for a moment.
 * @param subject the run whose wait it is, which may be a part of the situation's
 */
export function heldWait(
  waiting: Wait | null,
  subject: string,
  { situation, status }: Known,
): Wait | null {
  const isStop = waiting?.kind === 'stopped' && subject.startsWith('fleet/');
  // A pause with a code is one on the machine, which names itself.
  const isHold = isStop || (waiting?.kind === 'paused' && waiting.code === undefined);
  if (waiting === null || situation === undefined || !isHold) return waiting;
  const holds = situation.holds.filter(({ kind }) => kind !== 'abandoned');
  if (holds.length === 0 && lacksHolds(status))
    return {
      ...waiting,
      reason: `${waiting.reason}; it has not read all its holds from the control store yet`,
    };
  if (holds.length === 0 && situation.machines === undefined)
    return { ...waiting, reason: 'nobody holds it any more, but it has not continued yet' };
  if (holds.length === 0 || subject !== situation.subject) return waiting;
  return { ...waiting, reason: holds.map((hold) => standingText(hold, subject)).join('; ') };
}

/** A plain resume would lift whatever hold it finds. Any other command stays. */
function safeCommand(
  { next, waiting }: Pick<RunView, 'next' | 'waiting'>,
  situation: Situation,
): string | null {
  const isRetry = withoutLifting(next) === answerCommand(situation.subject, 'resume');
  const isHeld = waiting?.kind === 'paused' || waiting?.kind === 'stopped';
  if (situation.next !== null && (isRetry || isHeld || next === null))
    return situation.next.command;
  return withoutLifting(next);
}

/** Whether a new workflow does not report its holds yet. */
function lacksHolds(status: Known['status']): boolean {
  const [own] = status?.accounts ?? [];
  return own !== undefined && own.holds === undefined;
}

/**
 * A rollout refuses `--lift` until it has read its holds from the store. A fleet also omits them
 * while it finds its clusters, and then accepts `--lift none` unless it is held.
 */
function unlessRefused(
  next: string | null,
  { waiting }: Pick<RunView, 'waiting'>,
  status: Known['status'],
): string | null {
  if (!lacksHolds(status) || !next?.endsWith(' --lift none')) return next;
  const isHeld = waiting?.kind === 'paused' || waiting?.kind === 'stopped';
  return isHeld || status?.accounts?.[0]?.subject.startsWith('cluster/') ? null : next;
}

/** Makes a view's own resume one that lifts no hold. */
function withoutLifting(command: string | null): string | null {
  const [, kind = 'replica', name] =
    /^quorumshift (?:(\w+) )?resume (\S+)$/.exec(command ?? '') ?? [];
  return name === undefined ? command : answerCommand(`${kind}/${name}`, 'resume');
}

/** Temporal gives the start of the run's last workflow. */
export function sinceFirstStart<Report extends { readonly startedAt: string }>(
  report: Report,
  startedMs: number | null | undefined,
): Report {
  const isEarlier = startedMs != null && startedMs < Date.parse(report.startedAt);
  return isEarlier ? { ...report, startedAt: new Date(startedMs).toISOString() } : report;
}
