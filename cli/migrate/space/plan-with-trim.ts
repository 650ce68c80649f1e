/** Offers `trim-source` for a plan that is refused only for lack of it (SPACE-4). */
import { setTimeout as delay } from 'node:timers/promises';

import type { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { addOverrides } from '../../../core/migration/overrides.ts';
import type { Job } from '../../../remote/contract.ts';
import type { ClusterPlan } from '../../../workflows/cluster/plan-cluster.ts';
import { isRefused } from '../../text/cluster-text.ts';
import { rolloutOfJob } from '../job-rollout.ts';
import type { MigrateOptions } from '../options.ts';
import { ask } from '../text/prompts.ts';

const retryMs = 2_000;

/**
 * Plans the job's rollout, and plans again while it has refusals, until `recoversUntilMs`.
 * @param recoversUntilMs servers that were just started get this long to become healthy
 */
export async function planJob(
  client: ClusterClient,
  job: Job,
  recoversUntilMs = 0,
): Promise<ClusterPlan> {
  for (; ; await delay(retryMs)) {
    const plan = await client.plan(rolloutOfJob(job), { site: addOverrides(job) });
    if (plan.refusals.length === 0 || Date.now() > recoversUntilMs) return plan;
  }
}

/**
 * Asks whether to plan again with `trim-source`, if that alone would let the plan pass. `--yes`
 * answers no, because the permission must be explicit.
 */
export async function acceptsTrim(plan: ClusterPlan, options: MigrateOptions): Promise<boolean> {
  const members = plan.members.map((one) => ({
    ...one,
    findings: one.findings.filter(({ override }) => override !== 'trim-source'),
  }));
  const helps = isRefused(plan) && !isRefused({ ...plan, members });
  if (!helps || options.yes === true || options.dryRun === true) return false;
  const question = `
A trim makes enough room. It punches holes into the unused pages of each stopped server's old
files. Their data stays the same, and you can still roll back. Plan again with trim-source?`;
  return (await ask(question, 'yes', 'no')) === 'yes';
}
