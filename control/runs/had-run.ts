/** Whether a rollout or a single migration has ever begun in a cluster, by the audit log. */
import { clusterWorkflowId } from '../../core/ids.ts';
import type { ControlStore } from '../store/control-store.ts';

export async function hasHadRun({ audit }: ControlStore, cluster: string): Promise<boolean> {
  for (const subject of [clusterWorkflowId(cluster), `replica/${cluster}`])
    if ((await audit.page({ subject, action: 'start', limit: 1 })).length > 0) return true;
  return false;
}
