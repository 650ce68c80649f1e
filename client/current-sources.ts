/** Queries the machines for the current locations of an inventory's members. */
import type { HostedReplica } from '../activities/contract.ts';
import type { DeclaredInventory } from '../control/inventory/inventory-file.ts';
import { replicaText } from '../core/ids.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import type { FamilyRegistry } from '../storage/family-registry.ts';
import type { Asked } from '../workflows/questions/read-machines.ts';
import {
  inventoryDifferences,
  samePlace,
  type InventoryDifference,
} from './inventory-difference.ts';

export interface MovedMember {
  /** The replica, as `<cluster>/<member>`. */
  readonly replica: string;
  readonly host: string;
  readonly from: InstanceUris;
  readonly to: InstanceUris;
}

/** A member whose location cannot be determined now. */
export interface UnsettledMember {
  readonly replica: string;
  readonly host: string;
  /**
   * Why its source is not known. `away`: its machine did not answer. `in-transition`: a migration
   * owns it. `unclear`: an operator must investigate, because its record is damaged or another
   * machine has one too.
   */
  readonly kind: 'away' | 'in-transition' | 'unclear';
  readonly note: string;
}

export interface PresentSources {
  readonly moved: readonly MovedMember[];
  readonly unsettled: readonly UnsettledMember[];
}

export function presentSources(
  families: FamilyRegistry,
  inventory: DeclaredInventory,
  asked: readonly Asked<readonly HostedReplica[]>[],
): PresentSources {
  const differences = new Map<string, InventoryDifference[]>();
  for (const one of inventoryDifferences(families, inventory, asked)) {
    differences.set(one.replica, [...(differences.get(one.replica) ?? []), one]);
  }
  const hosted = new Map<string, HostedReplica>();
  for (const { host, answer } of asked) {
    for (const one of answer ?? []) hosted.set(`${host} ${replicaText(one.replica)}`, one);
  }
  const moved: MovedMember[] = [];
  const unsettled: UnsettledMember[] = [];
  for (const { cluster, members } of inventory.clusters) {
    for (const { member, host, source } of members) {
      const replica = `${cluster}/${member}`;
      const known = hosted.get(`${host} ${replica}`);
      const doubt = doubtOf(differences.get(replica) ?? [], known);
      const to = known?.uris;
      if (doubt !== null) unsettled.push({ replica, host, ...doubt });
      else if (to !== undefined && !sameInstance(families, source, to)) {
        moved.push({ replica, host, from: source, to });
      }
    }
  }
  return { moved, unsettled };
}

function doubtOf(
  differences: readonly InventoryDifference[],
  hosted: HostedReplica | undefined,
): Pick<UnsettledMember, 'kind' | 'note'> | null {
  const of = (...kinds: InventoryDifference['kind'][]) =>
    differences.find(({ kind }) => kinds.includes(kind));
  const unclear = of('unreadable', 'other-machine');
  if (unclear !== undefined) return { kind: 'unclear', note: unclear.note };
  const away = of('unknown');
  if (away !== undefined) return { kind: 'away', note: away.note };
  if (hosted?.primary == null) return null;
  const { phase, uris } = hosted;
  if (phase !== null && phase !== 'ended') {
    return { kind: 'in-transition', note: `its migration has not ended: it is in "${phase}"` };
  }
  if (uris !== undefined || of('elsewhere') === undefined) return null;
  return {
    kind: 'unclear',
    note: 'its agent runs an older release, which reports only the log URI',
  };
}

export function sameInstance(families: FamilyRegistry, a: InstanceUris, b: InstanceUris): boolean {
  const same = (one: string, other: string) =>
    one === other || (one !== '' && other !== '' && samePlace(families, one, other));
  return (
    same(a.log, b.log) &&
    same(a.meta, b.meta) &&
    same(a.snapshot, b.snapshot) &&
    a.groupId === b.groupId
  );
}
