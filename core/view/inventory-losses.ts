/**
 * The clusters that a new inventory removes or unfreezes, which a request must name (OPS-26). Pure.
 */

/** Names of clusters. `*` stands for any. */
export interface Losses {
  readonly remove: readonly string[];
  /** The clusters that leave a current or future freeze. */
  readonly unfreeze: readonly string[];
}

interface Change {
  readonly difference: { readonly removed: readonly string[] };
  readonly unfrozen?: readonly { readonly clusters: readonly string[] }[];
}

export function unnamedLosses({ difference, unfrozen = [] }: Change, named: Losses): Losses {
  const without = (all: readonly string[], names: readonly string[]): string[] =>
    names.includes('*') ? [] : [...new Set(all)].filter((name) => !names.includes(name));
  return {
    remove: without(difference.removed, named.remove),
    unfreeze: without(
      unfrozen.flatMap(({ clusters }) => clusters),
      named.unfreeze,
    ),
  };
}

/** With more names, the options would not fit into a URL. */
const mostNames = 30;

/** Such as `--remove a,b --unfreeze a`. Empty if there are no losses. */
export function lossOptions(losses: Losses): string {
  return (['remove', 'unfreeze'] as const)
    .filter((option) => losses[option].length > 0)
    .map(
      (option) =>
        `--${option} ${losses[option].length > mostNames ? "'*'" : losses[option].join()}`,
    )
    .join(' ');
}
