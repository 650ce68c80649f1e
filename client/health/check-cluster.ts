/** Asks a cluster's machines for its health, its size, and what would block its next runs. */
import type { Client } from '@temporalio/client';

import { hasCode, messageOf } from '../../core/errors.ts';
import { clusterWorkflowId, contractVersion } from '../../core/ids.ts';
import { isMovedAlready } from '../../core/migration/already-migrated.ts';
import { isUnchecked } from '../../core/migration/warnings.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { ClusterHealth, HealthProblem } from '../../schemas/http/cluster-health.ts';
import { rolloutPolicySchema } from '../../schemas/rollout-policy.ts';
import type { SurveyedPlan, planCluster } from '../../workflows/cluster/plan-cluster.ts';
import { runPlan } from '../temporal/run-plan.ts';
import type { CheckSubject, NextRun } from './fleet-subjects.ts';

export interface ClusterFindings extends Pick<
  ClusterHealth,
  'health' | 'problems' | 'usage' | 'expiresMs'
> {
  /** Checks that could not be made, and that would not keep a run from starting. */
  readonly unchecked: readonly string[];
}

export const clustersAtOnce = 8;

const mostProblems = 12;

/** @throws `control.unreachable` */
export async function checkCluster(
  client: Client,
  subject: CheckSubject,
): Promise<ClusterFindings> {
  const { cluster, runs } = subject;
  const ask = (
    survey: 'usage' | 'checks',
    { members, policy }: Pick<ClusterRollout, 'members' | 'policy'>,
  ) =>
    runPlan<typeof planCluster>(client, {
      workflow: 'planCluster',
      survey,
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
  try {
    const { maxLagEntries } = runs[0]?.policy ?? {};
    const present = await ask('usage', {
      members: subject.members.map((one) => ({ ...one, target: one.source })),
      policy: rolloutPolicySchema.parse({ compact: true, maxLagEntries }),
    });
    const plans: SurveyedPlan[] = [];
    for (const run of runs) if (!run.isRunning) plans.push(await ask('checks', run));
    return judgeCluster(present, { plans, runs });
  } catch (error) {
    if (hasCode(error, 'control.unreachable')) throw error;
    return notChecked(messageOf(error));
  }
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
  }: {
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
  const ill = refusals.filter(({ member }) =>
    member === null ? !isMigrating : !survey.inTransition.includes(member),
  );
  const refused = isMigrating ? [] : plans.flatMap((plan) => plan.refusals);
  for (const { member, kind, reason } of [...ill, ...refused]) add(member, kind, reason);
  if (isMigrating && runs.length > 0 && !runs.some(({ isRunning }) => isRunning))
    add(null, 'open', 'A migration is open. Finalize it or roll it back before the next run.');
  for (const { member, problem, isSurveyed } of members) {
    if (problem !== null) add(member, 'unreachable', problem);
    else if (isSurveyed !== true)
      add(member, 'release', 'its agent is too old for this check: upgrade it');
  }
  const unchecked = new Set<string>();
  const planned = plans
    .flatMap((plan) => plan.members)
    .filter(({ findings }) => !isMovedAlready(findings));
  for (const { member, findings, problem } of [...surveyed, ...planned]) {
    if (problem !== null) add(member, 'unreachable', problem);
    for (const { check, ok, measured, remedy, expiresMs = Infinity } of findings) {
      const late = runs.find(({ atMs }) => expiresMs <= atMs);
      if (!ok) add(member, check, `${check}: ${measured} (${remedy})`);
      else if (late)
        add(
          member,
          check,
          `${check}: ${measured}, before the next run of ${late.schedule} (${remedy || 'replace it'})`,
        );
      else if (isUnchecked({ ok, measured })) unchecked.add(`${member}: ${measured}`);
    }
  }
  const expiries = members.flatMap(({ findings }) =>
    findings.flatMap((one) => one.expiresMs ?? []),
  );
  return {
    health: ill.length > 0 ? 'unhealthy' : isMigrating ? 'migrating' : 'healthy',
    problems: [...problems]
      .slice(0, mostProblems)
      .map(([key, text]): HealthProblem => ({ key, text: text.slice(0, 800) })),
    usage: usageOf(present),
    expiresMs: expiries.length === 0 ? null : Math.min(...expiries),
    unchecked: [...unchecked],
  };
}

/** Null unless every member was measured, because a part would look like a compaction. */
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
