/** Turns an inventory with all its defaults back into the form of a file. */
import type { Inventory } from '../../schemas/inventory.ts';
import type { DeclaredInventory } from './inventory-file.ts';

export function writtenInventory({ clusters }: DeclaredInventory): Inventory {
  const all = clusters.flatMap(({ members }) => members);
  const pinned = all.flatMap(({ host, agentId }) =>
    agentId === null ? [] : [[host, { agentId }] as const],
  );
  // Once one machine is listed, all must be.
  const listed = pinned.length === 0 ? [] : all.map(({ host }) => [host, {}] as const);
  const written = clusters.map(({ cluster, labels, members }) => {
    const entries = members.map(
      ({ member, host, raftId, source, process }) =>
        [member, { host, raftId, source, ...(process !== null && { process }) }] as const,
    );
    return [cluster, { labels, members: Object.fromEntries(entries) }] as const;
  });
  return {
    version: 1,
    machines: Object.fromEntries([...listed, ...pinned]),
    clusters: Object.fromEntries(written),
  };
}
