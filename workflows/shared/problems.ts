/**
 * Sends one notification for each problem of a cluster or a single migration (OPS-18). The workflow
 * checks the servers first, so that the text begins with the effect. Another notification follows
 * only if the run has stopped another server, if the remedy has changed, or if a server serves
 * again.
 */
import { condition } from '@temporalio/workflow';

import type { Notice } from '../../activities/contract.ts';
import type { Account } from '../../core/situation/answers.ts';
import { automaticText } from '../../core/situation/sentences.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { noOutage, type Outage } from '../../core/view/outage-view.ts';
import { noticeIds } from './notices.ts';
import { ofRun, storeCalls } from './store-calls.ts';

export interface RunProblem {
  readonly kind: Notice['kind'];
  /** The problem's effect on the run, such as "The rollout of kv has stopped". */
  readonly effect: string;
  readonly reason: string;
  /** The text that follows the reason, including its own punctuation. */
  readonly advice: string;
  /**
   * Identifies the required action. The value changes only when the operator must do something
   * else.
   */
  readonly remedy: string;
  /** The run may still bring its server back by itself in a moment. */
  readonly isSettling?: boolean;
  /** The run only asks for a decision, or was paused. */
  readonly isRoutine?: boolean;
  /**
   * The problem is a server's absence. The run notices the server's return only at its next check.
   */
  readonly isAbsence?: boolean;
  /** Says whether the failed start of a server is repeated (AVAIL-3). */
  readonly account?: Account | undefined;
}

/** The last notification that was sent, as part of a workflow's state. */
export interface Told {
  members: readonly string[];
  /** The notified problem's remedy. Empty once that problem is over. */
  remedy: string;
  atMs: number;
  /** The run only waited for a decision, so no notification is sent when `members` serve again. */
  isRoutine?: boolean;
  /** The remedy of the overdue stop that was notified, for as long as that stop lasts. */
  overdue?: string;
  /**
   * The notification said that a failed start is retried, so another notification follows if the
   * retries are given up.
   */
  hasPromised?: boolean;
  /**
   * The notification, kept until the store confirms it. The next run resends it with the same id.
   */
  unconfirmed?: Notice;
}

export interface ProblemSource {
  readonly problem: () => RunProblem | null;
  /** Whether it is too early to know if the current wait continues the previous problem. */
  readonly isUndecided: () => boolean;
  /** Returns a text that changes whenever a server may have stopped or started. */
  readonly progress: () => string;
  /** If false, a routine notification is sent without checking the servers. */
  readonly mayHaveStoppedServer: () => boolean;
  readonly look: () => Promise<Outage>;
  readonly subject: (kind: Notice['kind']) => string;
}

const settleMs = 60_000;

/** For this long after a resume, a reported failure may predate the resume. */
const staleReportMs = 15_000;

/**
 * Limits of the delay before servers that were notified as down are checked again. The delay is a
 * quarter of the time since that notification.
 */
const shortestPauseMs = 15_000;
const longestPauseMs = 60 * 60_000;

/** The advice for a wait, with one command. */
export function adviceFor(remedy: string, next: string): Pick<RunProblem, 'advice' | 'remedy'> {
  const run = remedy.includes('"quorumshift ') ? '' : `. Run "${next}".`;
  return { advice: ` (${remedy})${run}`, remedy: `${next} ${remedy}` };
}

/** The advice for a failure. */
export function resumeAdvice(resume: string): Pick<RunProblem, 'advice' | 'remedy'> {
  return { advice: `. Fix the cause, then run "${resume}".`, remedy: resume };
}

/** Sends a notification for each new problem, until the workflow ends. */
export async function keepReporting(lastNotice: Told, source: ProblemSource): Promise<never> {
  const { problem, progress, look, subject } = source;
  const fingerprint = (): string => {
    const { remedy = '', isSettling = false, account } = problem() ?? {};
    return remedy === '' && lastNotice.members.length === 0
      ? ''
      : JSON.stringify([remedy, isSettling, progress(), account?.start === 'given-up']);
  };
  void forgetEnded(lastNotice, source);
  if (lastNotice.unconfirmed !== undefined) await send(lastNotice, lastNotice.unconfirmed);
  const nextId = noticeIds('told');
  for (let seen = ''; ;) {
    const hasChanged = (): boolean => fingerprint() !== seen;
    const pauseMs = Math.floor(Math.max(shortestPauseMs, (Date.now() - lastNotice.atMs) / 4));
    if (lastNotice.members.length === 0) await condition(hasChanged);
    else await condition(hasChanged, Math.min(longestPauseMs, pauseMs));
    const hasFailedAgain =
      lastNotice.atMs > 0 && lastNotice.remedy === '' && problem()?.kind === 'failed';
    if (hasFailedAgain) await condition(() => problem()?.kind !== 'failed', staleReportMs);
    const isSettled = (): boolean => problem()?.isSettling !== true;
    if (!isSettled()) await condition(isSettled, settleMs);
    seen = fingerprint();
    if (problem()?.remedy !== lastNotice.overdue) delete lastNotice.overdue;
    if (seen === '') continue;
    const before = problem();
    const skipsCheck =
      before?.isRoutine && lastNotice.members.length === 0 && !source.mayHaveStoppedServer();
    const outage = skipsCheck ? noOutage : await look();
    const present = problem();
    const isOutdated = (): boolean => problem()?.remedy !== before?.remedy;
    const isBack = lastNotice.members.some((member) => !outage.members.includes(member));
    if (isBack && present?.isAbsence && present.remedy === lastNotice.remedy)
      await condition(isOutdated, settleMs);
    if (isOutdated()) {
      seen = 'outdated';
      continue;
    }
    if (lastNotice.isRoutine)
      lastNotice.members = lastNotice.members.filter((one) => outage.members.includes(one));
    const news = nextNotice(lastNotice, outage, present);
    if (news === null) continue;
    const { members, remedy } = news;
    lastNotice.remedy = remedy;
    lastNotice.hasPromised = news.hasPromised === true;
    if (present?.kind === 'overdue') lastNotice.overdue = present.remedy;
    Object.assign(lastNotice, {
      members,
      atMs: Date.now(),
      isRoutine: present?.isRoutine === true,
    });
    const id = nextId(news.kind);
    await send(lastNotice, { id, kind: news.kind, subject: subject(news.kind), text: news.text });
    // The problem has ended and returned meanwhile.
    if (lastNotice.remedy !== remedy) seen = 'outdated';
  }
}

async function send(lastNotice: Told, notice: Notice): Promise<void> {
  lastNotice.unconfirmed = notice;
  // If the store refuses the notification, it logs the reason itself.
  await storeCalls()
    .notify(ofRun(notice))
    .catch(() => {});
  delete lastNotice.unconfirmed;
  lastNotice.atMs = Date.now();
}

/**
 * Clears the remedy when its problem ends, so that a failure after a resume counts as new. This
 * loop runs separately, because `keepReporting` may be waiting for a call at that moment.
 */
async function forgetEnded(
  lastNotice: Told,
  { problem, isUndecided }: ProblemSource,
): Promise<never> {
  const isOver = (): boolean => (problem()?.kind ?? 'overdue') === 'overdue' && !isUndecided();
  for (;;) {
    await condition(() => lastNotice.remedy !== '' && isOver());
    lastNotice.remedy = '';
  }
}

/** Builds the next notification; null if it would repeat the last one. Pure. */
function nextNotice(
  lastNotice: Told,
  outage: Outage,
  given: RunProblem | null,
): (Omit<Notice, 'subject'> & Omit<Told, 'atMs'>) | null {
  // An overdue stop adds nothing if a server was already notified as down. Only the server's return
  // is notified then.
  const problem = given?.kind === 'overdue' && lastNotice.members.length > 0 ? null : given;
  const remedy = problem === null || problem.kind === 'overdue' ? '' : problem.remedy;
  const back = lastNotice.members.filter((member) => !outage.members.includes(member));
  const lost = outage.members.filter((member) => !lastNotice.members.includes(member));
  // If another server fails by itself, the daily check sends that notification.
  const hasChanged = back.length > 0 || lost.some((member) => outage.stopped.includes(member));
  const { subject = '', start } = (outage.stopped.length > 0 && problem?.account) || {};
  const isNews =
    problem === null
      ? back.length > 0
      : hasChanged ||
        (lastNotice.hasPromised === true && start === 'given-up') ||
        (problem.kind === 'overdue'
          ? problem.remedy !== lastNotice.overdue
          : remedy !== lastNotice.remedy);
  if (!isNews) return null;
  const fateOf = (member: string): string =>
    outage.left.includes(member) ? 'is no longer part of the run' : 'serves again';
  const clauses = [...outage.texts, ...back.map((member) => `${member} ${fateOf(member)}`)];
  const voters = clauses.length === 0 ? [] : (outage.voters ?? []);
  const promise = start ? `; ${automaticText({ subject, action: `start-${start}` })}` : '';
  const sentences = [
    [clauses, voters].flat().join('; '),
    problem && `${problem.effect}: ${withoutOutput(problem.reason)}${promise}${problem.advice}`,
  ];
  // Without a problem, a newly stopped server is a planned stop, and is not tracked as down.
  const members = problem ? outage.members : outage.members.filter((one) => !lost.includes(one));
  const kind = problem?.kind ?? 'ended';
  return {
    kind,
    text: sentences.filter(Boolean).join('. '),
    members,
    remedy,
    hasPromised: start === 'repeated',
  };
}
