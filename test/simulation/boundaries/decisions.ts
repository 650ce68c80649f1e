/** Checks a workflow's invariants after each decision, and changes nothing. */
import { clusterInvariants } from '../../../workflows/cluster/invariants.ts';
import { fleetInvariants } from '../../../workflows/fleet/invariants.ts';
import { replicaInvariants } from '../../../workflows/replica/invariants.ts';
import { carryOut as carryOutUnchecked } from '../../../workflows/shared/actions.ts';
import { brokenInvariants, type Invariants } from '../../../workflows/shared/invariants.ts';
import { WorkflowRun } from '../temporal/workflow-run.ts';

export { lastEnd, waitFor, waitingSince } from '../../../workflows/shared/actions.ts';

export const carryOut: typeof carryOutUnchecked = (table, run, action) => {
  const { info, server } = WorkflowRun.active;
  const byKind: Record<string, Invariants<never>> = {
    cluster: clusterInvariants,
    fleet: fleetInvariants,
    replica: replicaInvariants,
  };
  const invariants = byKind[info.workflowId.split('/')[0] ?? ''] ?? {};
  for (const text of brokenInvariants(invariants, (run as { state: never }).state))
    server.world.violate(`it is not true that ${text}`, info.workflowId);
  return carryOutUnchecked(table, run, action);
};
