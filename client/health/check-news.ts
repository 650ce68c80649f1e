/** Decides whether a cluster's check tells anything that has not been notified (OPS-12). Pure. */
import type { Refusal } from '../../core/raft/quorum.ts';
import { failedProblem } from '../../core/view/health-view.ts';
import type { FailedRun } from './failed-run.ts';

/** How the check sees a lost member, and its group. Any other member has keys of its own. */
const ofMember: readonly Refusal['kind'][] = [
  'unreachable',
  'unhealthy',
  'no-leader',
  'lagging',
  'at-risk',
  'not-as-declared',
];
const ofGroup: readonly Refusal['kind'][] = ['no-quorum', 'not-as-declared'];

/** The keys of the problems that this run's own notification stands for. */
export function keysNotifiedBy(run: FailedRun | null): string[] {
  if (run === null || run.isOrphan === true) return [];
  const { lostMember, failedMembers = [] } = run;
  const members = [...failedMembers, ...(lostMember === undefined ? [] : [lostMember])];
  const own = [failedProblem(run, []).key, '/open'];
  if (members.length === 0) return own;
  return [
    ...own,
    ...members.flatMap((member) => ofMember.map((kind) => `${member}/${kind}`)),
    ...ofGroup.map((kind) => `/${kind}`),
  ];
}

/**
 * @param present the keys of the problems that the check has found
 * @param notified as the last check has returned it
 */
export function newsOf(
  present: readonly string[],
  notified: readonly string[],
  notifiedByRun: readonly string[],
): { isNews: boolean; notified: readonly string[] } {
  if (present.length === 0) return { isNews: notified.length > 0, notified: [] };
  const [was, is] = [notified, present].map((keys) =>
    keys
      .filter((key) => !notifiedByRun.includes(key))
      .toSorted()
      .join('\n'),
  );
  const isNews = is !== '' && is !== was;
  // Once the check has notified of a problem, it also notifies when the cluster passes again.
  return { isNews, notified: isNews || notified.length > 0 ? present : [] };
}
