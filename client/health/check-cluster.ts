/** Asks a cluster's machines for its health, its size, and what would block its next runs. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Client } from '@temporalio/client';

import { packageVersion } from '../../activities/package-version.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import { clusterWorkflowId, contractVersion } from '../../core/ids.ts';
import { isMovedAlready } from '../../core/migration/already-migrated.ts';
import { isUnchecked, isWarning } from '../../core/migration/warnings.ts';
import type { Refusal } from '../../core/raft/quorum.ts';
import { failedProblem } from '../../core/view/health-view.ts';
import type { ClusterHealth, HealthProblem } from '../../schemas/http/cluster-health.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import type { SurveyedPlan, planCluster } from '../../workflows/cluster/plan-cluster.ts';
import { HealthChecks, type HealthCheck } from '../temporal/health-checks.ts';
import { runPlan } from '../temporal/run-plan.ts';
import { keysNotifiedBy } from './check-news.ts';
import { failedRun, type FailedRun, type FleetFailures } from './failed-run.ts';
import type { CheckSubject, NextRun } from './fleet-subjects.ts';

export interface ClusterFindings extends Pick<
  ClusterHealth,
  'health' | 'problems' | 'usage' | 'expiresMs'
> {
  /** Checks that could not be made, and that would not keep a run from starting. */
  readonly unchecked: readonly string[];
  /** The keys of the problems of which an open run notifies by itself. */
  readonly notifiedByRun?: readonly string[];
}

export const clustersAtOnce = 8;

const mostProblems = 12;

const refusedKey =
  'its agent does not trust the schedule’s key, or the schedule is not signed (copy "trusted-keys" to its machine, as enroll does, or update the schedule with the current key)';

/** The pause before a cluster is asked again, in which a busy agent or an election can finish. */
const askAgainMs = 3_000;
const mostAsks = 3;

/** The failed checks of each machine. The clusters of one round share them. */
export type MachineProblems = Map<string, Promise<HealthCheck[]>>;

interface Round {
  /** The problems of the cluster's last check. */
  readonly known?: readonly HealthProblem[] | undefined;
  readonly machines?: MachineProblems;
  readonly fleets?: FleetFailures | undefined;
}

/** Asks again before it reports a new problem. @throws `control.unreachable` */
export async function checkCluster(
  client: Client,
  subject: CheckSubject,
  { known = [], machines = new Map(), fleets }: Round = {},
): Promise<ClusterFindings> {
  const seen = new Set(known.map(({ key }) => key));
  for (let asks = 1; ; asks += 1) {
    const found = await askCluster(client, subject, { machines, fleets });
    if (asks === mostAsks || found.problems.every(({ key }) => seen.has(key))) return found;
    for (const { key } of found.problems) seen.add(key);
    await delay(askAgainMs);
  }
}

async function askCluster(
  client: Client,
  subject: CheckSubject,
  { machines = new Map(), fleets }: Round,
): Promise<ClusterFindings> {
  const { cluster, runs } = subject;
  const ask = (
    survey: 'usage' | 'checks',
    { members, policy, orderKey }: Pick<NextRun, 'members' | 'policy' | 'orderKey'>,
  ) =>
    runPlan<typeof planCluster>(client, {
      workflow: 'planCluster',
      survey,
      orderKey,
      input: {
        contractVersion,
        rolloutId: 'check',
        requestedBy: 'quorumshift',
        cluster,
        members,
        policy,
      },
      subject: { workflowId: clusterWorkflowId(cluster), text: `cluster ${cluster}` },
      host: members.map(({ host }) => host).join(', '),
    });
  const errors: string[] = [];
  const noteError = (error: unknown): null => {
    if (hasCode(error, 'control.unreachable')) throw error;
    errors.push(messageOf(error));
    return null;
  };
  try {
    const { maxLagEntries } = runs[0]?.policy ?? {};
    const present = await ask('usage', {
      members: subject.members.map((one) => ({ ...one, target: one.source })),
      policy: rolloutPolicySchema.parse({ compact: true, maxLagEntries }),
    });
    const plans: SurveyedPlan[] = [];
    for (const run of runs) {
      const plan = run.isRunning ? null : await ask('checks', run).catch(noteError);
      if (plan !== null) plans.push(plan);
    }
    const { inTransition = [], open = [] } = present.survey ?? {};
    const moving = subject.members.filter(({ member }) => open.includes(member));
    const settled = inTransition.length === 0 ? open : [];
    const own = await failedRun(client, cluster, moving, settled).catch(noteError);
    const failed = mostUrgent(own, fleets?.failed.get(cluster) ?? null);
    const doctor = new HealthChecks({ client, version: packageVersion() });
    const answering = present.members.filter(({ problem }) => problem === null);
    const asked = answering.map(({ host }) => {
      const checks = machines.get(host) ?? doctor.besidesPlan(host);
      machines.set(host, checks);
      return checks.catch((error: unknown) => {
        machines.delete(host);
        return noteError(error);
      });
    });
    const ofMachines = (await Promise.all(asked)).flatMap((checks) => checks ?? []);
    const notifiedByRun = [own, failed].flatMap(keysNotifiedBy);
    const found = { ...judgeCluster(present, { plans, runs, failed, ofMachines }), notifiedByRun };
    if (errors[0] !== undefined) return partlyChecked(found, errors[0]);
    const silent = (fleets?.silent ?? []).map((id) => `${id} does not report its failed clusters`);
    return { ...found, unchecked: [...found.unchecked, ...silent] };
  } catch (error) {
    if (hasCode(error, 'control.unreachable')) throw error;
    return notChecked(messageOf(error));
  }
}

/** A failure comes before a wait, and then the cluster's own run before its fleet's. */
export function mostUrgent(own: FailedRun | null, ofFleet: FailedRun | null): FailedRun | null {
  return [own, ofFleet].find((run) => run !== null && run.isWaiting !== true) ?? own ?? ofFleet;
}

/** Keeps what the survey found, but does not vouch for the cluster. */
function partlyChecked(found: ClusterFindings, reason: string): ClusterFindings {
  const problem = { key: 'incomplete', text: `Its check is incomplete: ${reason}`.slice(0, 800) };
  return {
    ...found,
    health: found.health === 'unhealthy' ? 'unhealthy' : 'unknown',
    problems: [...found.problems, problem].slice(0, mostProblems),
  };
}

function notChecked(reason: string): ClusterFindings {
  const problems = [{ key: 'unchecked', text: `It could not be checked: ${reason}` }];
  return { health: 'unknown', problems, usage: null, expiresMs: null, unchecked: [] };
}

export function judgeCluster(
  present: SurveyedPlan,
  {
    plans,
    runs,
    failed = null,
    ofMachines = [],
  }: {
    readonly failed?: FailedRun | null;
    readonly ofMachines?: readonly HealthCheck[];
    readonly plans: readonly SurveyedPlan[];
    readonly runs: readonly Pick<NextRun, 'schedule' | 'atMs' | 'isRunning'>[];
  },
): ClusterFindings {
  const { survey, members } = present;
  if (survey === undefined) return notChecked('a control worker runs an earlier release');
  const { isMigrating, refusals } = survey;
  const surveyed = members.filter(({ isSurveyed }) => isSurveyed);
  const problems = new Map<string, string>();
  const add = (member: string | null, what: string, text: string) =>
    problems.set(`${member ?? ''}/${what}`, member === null ? text : `${member}: ${text}`);
  // The check of the group knows more, such as that the member is still a voter.
  const addSilence = (member: string, problem: string): void => {
    if (problems.get(`${member}/unreachable`)?.includes(problem) !== true)
      add(member, 'unreachable', problem);
  };
  if (failed !== null) {
    const { key, text } = failedProblem(
      failed,
      runs.map(({ schedule }) => schedule),
    );
    problems.set(key, text);
  }
  const hasFailed = failed !== null && failed.isWaiting !== true;
  // A stopped member is expected only while its migration continues.
  const isExpected = ({ member, kind }: Refusal): boolean =>
    member === null
      ? isMigrating && (kind !== 'not-as-declared' || survey.inTransition.length > 0)
      : survey.inTransition.includes(member) && (!hasFailed || kind === 'at-risk');
  const ill = withoutGuesses(refusals.filter((one) => !isExpected(one)));
  const refused = withoutGuesses(isMigrating ? [] : plans.flatMap((plan) => plan.refusals));
  for (const { member, kind, reason } of [...refused, ...ill]) add(member, kind, reason);
  for (const { check, measured, remedy } of ofMachines)
    add(null, check, `${check}: ${measured}. ${remedy}`);
  if (isMigrating && !hasFailed && runs.length > 0 && !runs.some(({ isRunning }) => isRunning))
    add(null, 'open', 'A migration is open. Finalize it or roll it back before the next run.');
  for (const { member, problem, isSurveyed } of members) {
    if (problem !== null) addSilence(member, problem);
    else if (isSurveyed !== true)
      add(member, 'release', 'its agent is too old for this check: upgrade it');
  }
  const unchecked = new Set<string>();
  const planned = plans
    .flatMap((plan) => plan.members)
    .filter(({ findings }) => !isMovedAlready(findings));
  for (const { member, findings, problem } of [...surveyed, ...planned]) {
    if (problem !== null) addSilence(member, problem);
    for (const finding of findings) {
      const { check, ok, measured, remedy, expiresMs = Infinity } = finding;
      const late = runs.find(({ atMs }) => expiresMs <= atMs);
      if (!ok && check === 'key for orders') add(member, check, refusedKey);
      else if (!ok) add(member, check, `${check}: ${measured} (${remedy})`);
      else if (late)
        add(
          member,
          check,
          `${check}: ${measured}, before the next run of ${late.schedule} (${remedy || 'replace it'})`,
        );
      else if (isUnchecked(finding) && isWarning(finding)) unchecked.add(`${member}: ${measured}`);
    }
  }
  const expiries = members.flatMap(({ findings }) =>
    findings.flatMap((one) => one.expiresMs ?? []),
  );
  return {
    health: healthOf(ill, isMigrating),
    problems: [...problems]
      .slice(0, mostProblems)
      .map(([key, text]): HealthProblem => ({ key, text: text.slice(0, 800) })),
    usage: usageOf(present),
    expiresMs: expiries.length === 0 ? null : Math.min(...expiries),
    unchecked: [...unchecked],
  };
}

const isOfInventory = ({ kind, member }: Refusal): boolean =>
  kind === 'not-as-declared' && member === null;

/**
 * Drops the refusals that may be wrong. The quorum and the leader cannot be judged while the group
 * has other members than declared.
 */
function withoutGuesses(refusals: readonly Refusal[]): readonly Refusal[] {
  const reasons = new Set(refusals.filter(isOfInventory).map(({ reason }) => reason));
  if (reasons.size === 0) return refusals;
  return [
    { kind: 'not-as-declared', member: null, reason: [...reasons].join('; ') },
    ...refusals.filter(({ member }) => member !== null),
  ];
}

function healthOf(ill: readonly Refusal[], isMigrating: boolean): ClusterHealth['health'] {
  if (ill.length > 0) return ill.every(isOfInventory) ? 'unknown' : 'unhealthy';
  return isMigrating ? 'migrating' : 'healthy';
}

/**
 * Sums the members' disk usage. Null unless every member was measured, because a part would look
 * like a compaction.
 */
function usageOf({ members }: SurveyedPlan): ClusterHealth['usage'] {
  const all = members.flatMap(({ host, usage }) => (usage ? { ...usage, host } : []));
  const [fullest] = all.toSorted((a, b) => b.diskPercent - a.diskPercent);
  if (fullest === undefined || all.length < members.length) return null;
  const unused = all.flatMap((one) => one.reclaimableBytes ?? []);
  return {
    atMs: Date.now(),
    families: [...new Set(all.map(({ family }) => family))].toSorted(),
    bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
    reclaimableBytes: unused.length < all.length ? null : unused.reduce((a, b) => a + b, 0),
    diskPercent: fullest.diskPercent,
    diskHost: fullest.host,
  };
}
