/**
 * Sends one notification for each problem of a cluster or a single migration (OPS-18). It asks the
 * servers first, so that the text begins with the effect. Another notification follows only if
 * the run has stopped another server, if the remedy has changed, or if a server serves again.
 */
import { condition } from '@temporalio/workflow';

import type { Notice } from '../../activities/contract.ts';
import type { Account } from '../../core/situation/answers.ts';
import { automaticText } from '../../core/situation/sentences.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import { noOutage, type Outage } from '../../core/view/outage-view.ts';
import { noticeIds } from './notices.ts';
import { storeCalls } from './store-calls.ts';

export interface RunProblem {
  readonly kind: Notice['kind'];
  /** What it means for the run, such as "The rollout of kv has stopped". */
  readonly effect: string;
  readonly reason: string;
  /** Follows the reason, with its own punctuation. */
  readonly advice: string;
  /** The same for as long as the operator has to do the same. */
  readonly remedy: string;
  /** The run may still bring its server back by itself in a moment. */
  readonly isSettling?: boolean;
  /** The run only asks for a decision, or was paused. */
  readonly isRoutine?: boolean;
  /** The problem is a server's absence, whose end the run notices only at its next check. */
  readonly isAbsence?: boolean;
  /** Says whether the failed start of a server is repeated (AVAIL-3). */
  readonly account?: Account | undefined;
}

/** The last notification. It is part of a workflow's state. */
export interface Told {
  members: readonly string[];
  /** Empty once that problem is over. */
  remedy: string;
  atMs: number;
  /** The operator's own answer brings those servers back, which is no news. */
  isRoutine?: boolean;
  /** The remedy of the overdue stop that was notified, for as long as that stop lasts. */
  overdue?: string;
  /** It has said that a start is repeated, so the end of that is news. */
  hasPromised?: boolean;
  /** The notification until the store confirms it. The next run sends it again, with its id. */
  unconfirmed?: Notice;
}

export interface ProblemSource {
  readonly problem: () => RunProblem | null;
  /** A wait may be the same problem as before, but has not lasted long enough to tell. */
  readonly isUndecided: () => boolean;
  /** Changes when a server may have stopped or started. */
  readonly progress: () => string;
  /** If not, a routine notification does not ask the servers. */
  readonly mayHaveStoppedServer: () => boolean;
  readonly look: () => Promise<Outage>;
  readonly subject: (kind: Notice['kind']) => string;
}

const settleMs = 60_000;

/** For this long after a resume, a failure may come from a report that has crossed it. */
const crossingMs = 15_000;

/** Servers that were named as down are asked again after a quarter of that time, within these. */
const shortestPauseMs = 15_000;
const longestPauseMs = 60 * 60_000;

/** The advice for a wait, with one command. */
export function adviceFor(remedy: string, next: string): Pick<RunProblem, 'advice' | 'remedy'> {
  const run = remedy.includes('"quorumshift ') ? '' : `. Run "${next}".`;
  return { advice: ` (${remedy})${run}`, remedy: comparable(`${next} ${remedy}`) };
}

/** The advice for a failure. */
export function resumeAdvice(resume: string): Pick<RunProblem, 'advice' | 'remedy'> {
  return { advice: `. Fix the cause, then run "${resume}".`, remedy: comparable(resume) };
}

/** A run of 0.13.0 hands its last remedy over without this option, and must not notify again. */
function comparable(remedy: string): string {
  return remedy.replaceAll(' --lift none', '');
}

/** Runs alongside a workflow until it ends. */
export async function keepReporting(told: Told, source: ProblemSource): Promise<never> {
  const { problem, progress, look, subject } = source;
  const sight = (): string => {
    const { remedy = '', isSettling = false, account } = problem() ?? {};
    return remedy === '' && told.members.length === 0
      ? ''
      : JSON.stringify([remedy, isSettling, progress(), account?.start === 'given-up']);
  };
  told.remedy = comparable(told.remedy);
  void forgetEnded(told, source);
  if (told.unconfirmed !== undefined) await send(told, told.unconfirmed);
  const nextId = noticeIds('told');
  for (let seen = ''; ;) {
    const hasChanged = (): boolean => sight() !== seen;
    const pauseMs = Math.floor(Math.max(shortestPauseMs, (Date.now() - told.atMs) / 4));
    if (told.members.length === 0) await condition(hasChanged);
    else await condition(hasChanged, Math.min(longestPauseMs, pauseMs));
    const isAgain = told.atMs > 0 && told.remedy === '' && problem()?.kind === 'failed';
    if (isAgain) await condition(() => problem()?.kind !== 'failed', crossingMs);
    const isSettled = (): boolean => problem()?.isSettling !== true;
    if (!isSettled()) await condition(isSettled, settleMs);
    seen = sight();
    if (problem()?.remedy !== told.overdue) delete told.overdue;
    if (seen === '') continue;
    const before = problem();
    const isWell = before?.isRoutine && told.members.length === 0 && !source.mayHaveStoppedServer();
    const outage = isWell ? noOutage : await look();
    const present = problem();
    const isOutdated = (): boolean => problem()?.remedy !== before?.remedy;
    const isBack = told.members.some((member) => !outage.members.includes(member));
    if (isBack && present?.isAbsence && present.remedy === told.remedy)
      await condition(isOutdated, settleMs);
    if (isOutdated()) {
      seen = 'outdated';
      continue;
    }
    if (told.isRoutine) told.members = told.members.filter((one) => outage.members.includes(one));
    const news = newsOf(told, outage, present);
    if (news === null) continue;
    const { members, remedy } = news;
    told.remedy = remedy;
    told.hasPromised = news.hasPromised === true;
    if (present?.kind === 'overdue') told.overdue = present.remedy;
    Object.assign(told, { members, atMs: Date.now(), isRoutine: present?.isRoutine === true });
    const id = nextId(news.kind);
    await send(told, { id, kind: news.kind, subject: subject(news.kind), text: news.text });
    // The problem has ended and returned meanwhile.
    if (told.remedy !== remedy) seen = 'outdated';
  }
}

async function send(told: Told, notice: Notice): Promise<void> {
  told.unconfirmed = notice;
  // A store that refuses it says so in its own log.
  await storeCalls()
    .notify(notice)
    .catch(() => {});
  delete told.unconfirmed;
  told.atMs = Date.now();
}

/** A failure after a resume is a new problem, even while the other loop waits for an answer. */
async function forgetEnded(told: Told, { problem, isUndecided }: ProblemSource): Promise<never> {
  const isOver = (): boolean => (problem()?.kind ?? 'overdue') === 'overdue' && !isUndecided();
  for (;;) {
    await condition(() => told.remedy !== '' && isOver());
    told.remedy = '';
  }
}

/** Null if the last notification has said the same. Pure. */
function newsOf(
  told: Told,
  outage: Outage,
  given: RunProblem | null,
): (Omit<Notice, 'subject'> & Omit<Told, 'atMs'>) | null {
  // A stop that is only overdue needs nothing but the server's return.
  const problem = given?.kind === 'overdue' && told.members.length > 0 ? null : given;
  const remedy = problem === null || problem.kind === 'overdue' ? '' : problem.remedy;
  const back = told.members.filter((member) => !outage.members.includes(member));
  const lost = outage.members.filter((member) => !told.members.includes(member));
  // The daily check notifies of a further server that fails by itself.
  const hasChanged = back.length > 0 || lost.some((member) => outage.stopped.includes(member));
  const { subject = '', start } = (outage.stopped.length > 0 && problem?.account) || {};
  const isNews =
    problem === null
      ? back.length > 0
      : hasChanged ||
        (told.hasPromised === true && start === 'given-up') ||
        (problem.kind === 'overdue' ? problem.remedy !== told.overdue : remedy !== told.remedy);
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
  // The run itself stops the next server, which is no problem.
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
