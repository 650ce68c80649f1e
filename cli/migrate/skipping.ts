/** Tells the rollout which servers the operator has skipped. */
import type { ClusterClient, ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import { hasCode } from '../../core/errors.ts';
import type { Job, MemberRecord } from '../../remote/contract.ts';
import { usage } from './options.ts';

interface Skipping {
  readonly client: ClusterClient;
  readonly job: Job;
}

/**
 * Pending members go first, because the rollout moves on once its failed member is skipped.
 * @returns whether the rollout has accepted a skip, after which the report is outdated
 */
export async function passSkips(
  { client, job }: Skipping,
  report: ClusterReportSeen | null,
): Promise<boolean> {
  if (report?.run !== 'running') return false;
  const named = report.status?.members.filter(({ member }) => job.skipped?.includes(member)) ?? [];
  const due = ['pending', 'rolled-back', 'failed'].flatMap((wanted) =>
    named.filter(({ stage }) => stage === wanted),
  );
  let hasSkipped = false;
  for (const { member } of due) {
    try {
      await client.skip(job.rollout.cluster, member);
      hasSkipped = true;
    } catch (error) {
      if (!hasCode(error, 'rollout.illegal-action')) throw error;
    }
  }
  return hasSkipped;
}

/**
 * Skips while no agent is connected, so that the rollout cannot stop such a server first.
 * @throws `usage.invalid` if it has already ordered the migration of one
 */
export async function skipBeforeAgents(
  run: Skipping,
  records: readonly MemberRecord[],
): Promise<void> {
  const { skipped = [] } = run.job;
  if (skipped.length === 0) return;
  await passSkips(run, await reportOf(run));
  const begun = (await reportOf(run))?.status?.members.find(
    ({ member, stage, migrationId }) =>
      skipped.includes(member) &&
      stage === 'moving' &&
      // The rollout has yet to hear of the rescue of that attempt.
      !records.some((one) => one.member === member && one.migrationId === migrationId),
  );
  if (begun === undefined) return;
  throw usage(
    `the migration of ${begun.member} is already ordered: run the command without --skip and --finalize, or with --rollback`,
  );
}

/** Null if this control plane has no run of the job's rollout. */
export async function reportOf({ client, job }: Skipping): Promise<ClusterReportSeen | null> {
  const { cluster, rolloutId } = job.rollout;
  const found = await client.workflowStatus(cluster).catch((error: unknown) => {
    if (hasCode(error, 'rollout.not-found')) return null;
    throw error;
  });
  return found?.rolloutId === rolloutId ? found : null;
}
