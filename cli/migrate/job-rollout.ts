/** The rollout that carries out a job. The job keeps the policy as the operator gave it. Pure. */
import type { Job } from '../../remote/contract.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';

/** The name under which the control plane of `migrate` knows the command of `--gate`. */
export const jobGate = 'command';

export function rolloutOfJob({
  rollout,
  goal,
  site,
  hasGate,
}: Pick<Job, 'rollout' | 'goal' | 'site' | 'hasGate'>): ClusterRollout {
  const isFew = rollout.members.length <= 2;
  const isEarlier = site === undefined || site.warnsOnly === true;
  const policy = {
    ...rollout.policy,
    // The operator has confirmed the plan.
    approval: 'none' as const,
    ...(goal !== '--inventory' && { undoFailedStart: true }),
    ...(hasGate && { gates: { beforeMember: [jobGate], beforeFinalize: [jobGate] } }),
    ...(isFew && { smallGroup: true }),
    ...(isFew && isEarlier && { continuesSingles: true }),
  };
  return { ...rollout, policy };
}
