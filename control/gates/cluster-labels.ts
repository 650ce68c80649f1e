/** The labels that the stored inventory gives a cluster. A large inventory is read only once. */
import type { ControlStore } from '../store/control-store.ts';

type Labels = Readonly<Record<string, string>>;

export function labelReader({ inventories }: ControlStore): (cluster: string) => Promise<Labels> {
  let known = { digest: '', labels: new Map<string, Labels>() };
  return async (cluster) => {
    const digest = (await inventories.history({ limit: 1 }))[0]?.digest ?? '';
    if (digest !== known.digest) {
      const { clusters = [] } = (await inventories.current())?.inventory ?? {};
      known = { digest, labels: new Map(clusters.map((one) => [one.cluster, one.labels])) };
    }
    return known.labels.get(cluster) ?? {};
  };
}
