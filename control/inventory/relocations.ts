/** The members to which a new inventory gives another source on the same machine. Pure. */
import { isDeepStrictEqual } from 'node:util';

import type { InstanceUris } from '../../storage/contracts.ts';
import type { DeclaredInventory, DeclaredMember } from './inventory-file.ts';

export interface Relocation {
  readonly cluster: string;
  /** As the new inventory has it. */
  readonly given: DeclaredMember;
  readonly stored: InstanceUris;
}

export function relocations(
  before: DeclaredInventory | null,
  after: DeclaredInventory,
): Relocation[] {
  const earlier = new Map(before?.clusters.map(({ cluster, members }) => [cluster, members]));
  return after.clusters.flatMap(({ cluster, members }) =>
    members.flatMap((given) => {
      const old = earlier.get(cluster)?.find(({ member }) => member === given.member);
      const isMoved = old?.host === given.host && !isDeepStrictEqual(old.source, given.source);
      return isMoved ? { cluster, given, stored: old.source } : [];
    }),
  );
}

/** Returns the inventory with these sources. A replica is named `<cluster>/<member>`. */
export function relocated(
  inventory: DeclaredInventory,
  moves: readonly { readonly replica: string; readonly to: InstanceUris }[],
): DeclaredInventory {
  const sources = new Map(moves.map(({ replica, to }) => [replica, to]));
  const clusters = inventory.clusters.map((one) => ({
    ...one,
    members: one.members.map((member) => ({
      ...member,
      source: sources.get(`${one.cluster}/${member.member}`) ?? member.source,
    })),
  }));
  return { ...inventory, clusters };
}
