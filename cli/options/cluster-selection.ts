/** Selects the clusters of an inventory that a command applies to. */
import { parseLabels, type Selection } from '../../control/rollouts/rollout-input.ts';

export interface SelectionOptions {
  readonly clusters?: readonly string[];
  readonly label?: readonly string[];
}

/** Both options take several values, or one with commas. @throws `usage.invalid` */
export function selectionOf({ clusters, label }: SelectionOptions): Selection {
  return {
    ...(clusters !== undefined && { clusters: clusters.flatMap((names) => names.split(',')) }),
    ...(label !== undefined && { labels: parseLabels(label) }),
  };
}
