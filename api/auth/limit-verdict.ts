/** Decides whether a grant that is limited by labels covers a change (AUTH-2). Pure. */
import type { DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { hasLabels, labelsText, type Labels } from '../../core/roles.ts';

/** What a change to one cluster would touch. */
export interface Footprint {
  readonly cluster: string;
  /** The fleet whose run the change would be a part of. */
  readonly fleet: string | null;
  /** The clusters whose storage it would use, or whose process it may stop. */
  readonly others: readonly { readonly cluster: string; readonly because: string }[];
  /** Why no labels can cover it, for example because an agent has not answered. */
  readonly doubt: string | null;
  /** The doubt ends once an agent or a workflow answers again. */
  readonly mayPass?: boolean;
}

/** Any other request could undo a fleet's emergency stop, or get ahead of its waves. */
const inFleet: readonly string[] = ['pause', 'rollback'];

export function ownFootprint(cluster: string): Footprint {
  return { cluster, fleet: null, others: [], doubt: null };
}

/**
 * Returns why these labels do not cover the change, or null if they do.
 * @param change.request `start`, or the last word of the request's URL
 */
export function limitRefusal(
  labels: Labels,
  change: Footprint & { readonly request: string },
  inventory: readonly Pick<DeclaredCluster, 'cluster' | 'labels'>[],
): string | null {
  const mismatch = (name: string): string | null => {
    const declared = inventory.find(({ cluster }) => cluster === name);
    if (declared === undefined) return `cluster ${name} is not in the stored inventory`;
    if (hasLabels(declared.labels, labels)) return null;
    return `cluster ${name} does not have the labels ${labelsText(labels)}`;
  };
  const own = mismatch(change.cluster);
  if (own !== null) return own;
  if (change.fleet !== null && !inFleet.includes(change.request)) {
    return `the cluster is in a run of fleet ${change.fleet}, where a limited caller may only pause or roll back`;
  }
  for (const { cluster, because } of change.others) {
    const other = mismatch(cluster);
    if (other !== null) return `${because}, and ${other}`;
  }
  return change.doubt;
}
