/** Finds the open runs of earlier releases that this one cannot continue, and what they left. */
import { randomUUID } from 'node:crypto';

import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';
import { z } from 'zod';

import type { PlacedReplica } from '../../../control/runs/recall-run.ts';
import { controlTaskQueue, earlierTaskQueues, replicaText } from '../../../core/ids.ts';
import { isNodeStopped } from '../../../core/phases.ts';
import type { PlacedRecord } from '../../../workflows/questions/recall-runs.ts';
import type { EarlierRun } from './earlier-run.ts';
import { describeOpen, openRuns, readRun } from './open-runs.ts';
import { successorOf } from './successor.ts';

export interface StrandedRun {
  readonly workflowId: string;
  readonly runId: string;
  readonly reason: string;
  /** The run's replicas, as far as its input can be read. */
  readonly replicas: readonly PlacedReplica[];
}

const readAtOnce = 8;

/** @returns the stranded runs, and how many runs of earlier releases are open */
export async function strandedRuns(
  client: Client,
): Promise<{ readonly open: number; readonly stranded: StrandedRun[] }> {
  const runs = await openRuns(client, earlierTaskQueues);
  const found = await pLimit(readAtOnce).map(runs, async ({ workflowId }) => {
    const { info } = (await describeOpen(client, workflowId, earlierTaskQueues)) ?? {};
    if (info === undefined) return null;
    const run = await readRun(client, info.execution);
    const successor = successorOf(run, info, Date.now());
    if (successor.is !== 'stranded') return [];
    const runId = info.execution?.runId ?? '';
    return [{ workflowId, runId, reason: successor.reason, replicas: replicasOf(run) }];
  });
  const open = found.filter((one) => one !== null);
  return { open: open.length, stranded: open.flat() };
}

const placed = z.object({ host: z.string(), member: z.string() });
const ofMigration = z.object({
  host: z.string(),
  replica: z.object({ cluster: z.string(), member: z.string() }),
});
const ofCluster = z.object({ cluster: z.string(), members: z.array(placed) });

const holding = z.object({
  input: z.unknown().optional(),
  rollout: z.looseObject({ input: z.unknown().optional() }).nullish(),
});
const inArgument = holding.extend({ state: holding.optional(), start: holding.optional() });

function replicasOf({ argument }: EarlierRun): PlacedReplica[] {
  const { state, start, ...first } = inArgument.safeParse(argument).data ?? {};
  const { input = start?.input, rollout }: z.infer<typeof holding> = state ?? first;
  const migration = ofMigration.safeParse(input).data;
  const { cluster = '', members = [] } =
    ofCluster.safeParse(rollout?.input ?? rollout ?? input).data ?? {};
  return migration
    ? [migration]
    : members.map(({ member, host }) => ({ replica: { cluster, member }, host }));
}

/** Says what is wrong and what to do. It asks the machines, and so needs a control worker. */
export async function strandedText(
  client: Client,
  { workflowId, reason, replicas }: StrandedRun,
): Promise<{ readonly problem: string; readonly remedy: string }> {
  const records = await client.workflow
    .execute<(given: object) => Promise<PlacedRecord[]>>('readRecords', {
      workflowId: `ask/${randomUUID()}`,
      taskQueue: controlTaskQueue,
      args: [{ replicas, withInput: false, waitMs: 2_000 }],
      workflowExecutionTimeout: 10_000,
    })
    .catch((): readonly PlacedRecord[] => replicas);
  const down = records.filter(
    ({ record }) =>
      record === undefined || isNodeStopped(record?.mode ?? 'stopped', record?.phase ?? null),
  );
  const nodes = down.map(
    ({ replica, record }) => `; ${replicaText(replica)} ${record ? 'is' : 'may be'} stopped`,
  );
  const recover = down.map(
    ({ replica, host }) =>
      `Run "quorumshift recover ${replicaText(replica)} --rollback" on ${host}. `,
  );
  const terminate = `temporal workflow terminate --namespace ${client.options.namespace} --workflow-id ${workflowId}`;
  return {
    problem: `${workflowId} cannot continue after the upgrade, because ${reason}${nodes.join('')}`,
    remedy: `${recover.join('')}Nothing was deleted, so the earlier release can still end the run. Otherwise run "${terminate}", and start it again.`,
  };
}
