/** The schemes that only a family's module can open. The control plane cannot check them. */
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { parseUri } from '../../storage/uris/instance-uris.ts';

interface Member {
  readonly host: string;
  readonly source: InstanceUris;
  readonly target?: InstanceUris | null;
}

/** By machine, for the machines that need any. */
export function moduleSchemes(
  clusters: readonly { readonly members: readonly Member[] }[],
): Map<string, Set<string>> {
  const byMachine = new Map<string, Set<string>>();
  for (const { host, source, target } of clusters.flatMap(({ members }) => members)) {
    for (const { scheme } of [source, target ?? source].map(({ log }) => parseUri(log))) {
      if (controlPlaneFamilies.schemes.includes(scheme)) continue;
      byMachine.set(host, (byMachine.get(host) ?? new Set<string>()).add(scheme));
    }
  }
  return byMachine;
}
