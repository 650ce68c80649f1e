/** Reads which machines the open runs name. A run may have come from any inventory file. */
import pLimit from 'p-limit';

import { allOf, runPage } from '../../client/temporal/run-page.ts';
import { WorkflowCalls } from '../../client/temporal/workflow-calls.ts';
import { pinnedClusters } from '../../control/rollouts/outdated-schedule.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import type { ClusterStatus, FleetStatus, MigrationStatus } from '../../workflows/messages.ts';
import type { Control } from './plan.ts';

const runsAtOnce = 8;

/** The machines by workflow id; null for a run that does not report them. */
export async function openRuns({
  cluster,
  control: { client, store },
}: {
  readonly cluster: string;
  readonly control: Pick<Control, 'client' | 'store'>;
}): Promise<Map<string, string[] | null>> {
  const calls = new WorkflowCalls({ client });
  const runs = new Map<string, string[] | null>();
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- types the answer
  async function read<Status extends ClusterStatus | FleetStatus | MigrationStatus>(
    { type, query, also = [] }: { type: string; query: string; also?: string[] },
    membersOf: (status: Status) => Promise<readonly { readonly host: string }[]>,
  ): Promise<void> {
    const listed = await allOf(Infinity, ({ cursor }) =>
      runPage(client, { type, prefix: '', state: 'running', limit: 1_000, cursor }),
    );
    const ids = new Set([...also, ...listed.map(({ workflowId }) => workflowId)]);
    await pLimit(runsAtOnce).map([...ids], async (id) => {
      const report = (await calls.report<Status>(id, query))?.report;
      if (report?.closedAt !== null) return;
      const members = report.status === null ? [] : await membersOf(report.status);
      runs.set(id, members.length === 0 ? null : members.map(({ host }) => host));
    });
  }
  await read<FleetStatus>({ type: 'migrateFleet', query: 'fleetStatus' }, async ({ snapshot }) =>
    (await pinnedClusters(store, snapshot)).flatMap(({ members }) => members),
  );
  // The list lags.
  const also = [clusterWorkflowId(cluster)];
  await read<ClusterStatus>(
    { type: 'migrateCluster', query: 'clusterStatus', also },
    async ({ members }) => members,
  );
  await read<MigrationStatus>({ type: 'migrateReplica', query: 'status' }, async ({ input }) => [
    input,
  ]);
  return runs;
}
