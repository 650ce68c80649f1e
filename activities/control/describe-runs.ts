/**
 * Reports to a fleet which rollouts its clusters have, according to Temporal and the control store.
 */
import type { Client } from '@temporalio/client';

import { recallRun } from '../../control/runs/recall-run.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { haveSameMembers, rolloutDifference } from '../../core/migration/input-difference.ts';
import { runState } from '../../core/temporal/run-state.ts';
import type { KeptCluster } from '../../schemas/checkpoint/kept-run.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { rolloutDigest } from '../../schemas/input-digest.ts';
import type { DescribeRunsRequest, RunAnswer } from '../contract.ts';
import { describeWorkflow } from './describe-workflow.ts';

/** How many runs are described at once. More concurrent calls would only queue at the server. */
const describedAtOnce = 8;

/** If the server does not respond within this time, the next attempt repeats the call. */
export const askTimeoutMs = 5_000;

interface Sources {
  readonly store: ControlStore;
  readonly client: Client;
}

export async function describeRuns(
  sources: Sources,
  { workflowIds, of }: DescribeRunsRequest,
): Promise<RunAnswer[]> {
  const answers: RunAnswer[] = [];
  for (let at = 0; at < workflowIds.length; at += describedAtOnce) {
    const some = workflowIds.slice(at, at + describedAtOnce);
    answers.push(...(await Promise.all(some.map((id) => describeRun(sources, id, of)))));
  }
  return answers;
}

async function describeRun(
  { store, client }: Sources,
  workflowId: string,
  of: DescribeRunsRequest['of'],
): Promise<RunAnswer> {
  const run = await client.withDeadline(Date.now() + askTimeoutMs, () =>
    describeWorkflow(client, workflowId),
  );
  const { rolloutId: named, inputDigest } = run?.memo ?? {};
  const answer: RunAnswer = {
    workflowId,
    state: run === null ? 'absent' : runState(run.status.name) === 'running' ? 'running' : 'closed',
    rolloutId: typeof named === 'string' ? named : null,
  };
  if (of === undefined) return answer;
  const { snapshot, rolloutId } = of;
  const stored = (await store.runs.get({ subject: workflowId, id: rolloutId }))?.run;
  const kept = stored?.kind === 'cluster' ? stored : null;
  // Only a rollout that was started directly has the input's digest in its memo.
  if (named === rolloutId && inputDigest !== undefined) {
    const cluster = workflowId.slice('cluster/'.length);
    const pinned = { ...(await store.snapshots.cluster({ snapshot, cluster })), rolloutId };
    if (inputDigest !== rolloutDigest(pinned) && !isAmendment(kept, pinned))
      return { ...answer, rolloutId: `${rolloutId} with another input` };
  }
  // Temporal may have lost the run, or may have been restored to a time before the run began.
  const isBegun = answer.state !== 'running' && kept?.coordinator === of.coordinator;
  if (!isBegun) return answer;
  const { by, reason = '' } =
    kept.rollback ?? kept.rollbacks.find(({ next }) => next === 'out') ?? {};
  // A new workflow would continue an unfinished rollback, but migrate again after a finished one.
  const { past } =
    by === undefined ? {} : await recallRun(store, { subject: workflowId, id: rolloutId });
  const isBack = by !== undefined && by !== of.coordinator && past?.endedMs != null;
  return {
    ...answer,
    rolloutId,
    wasMoving: kept.isMoving,
    ...(isBack && { rollback: { by, reason } }),
  };
}

/**
 * Whether the stored rollout differs from the pinned input at most in its members. If the members
 * differ, the rollout must know that, because only then does it ignore its fleet's approvals.
 */
function isAmendment(kept: KeptCluster | null, pinned: ClusterRollout): boolean {
  if (kept === null || rolloutDifference(pinned, kept.input) !== null) return false;
  return kept.isAmended || haveSameMembers(pinned, kept.input);
}
