/** Finds instances that lie at the same place of a machine, or one inside the other. */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';

export interface PlacedInstance {
  readonly host: string;
  readonly uris: InstanceUris;
  /** Who it is, for messages; one owner may take several that overlap. */
  readonly owner: string;
}

export interface TakenPlace {
  readonly owner: string;
  readonly place: string;
}

/** Whose a path is, and whether it is a place or holds one. */
interface Taken {
  readonly owner: string;
  readonly isPlace: boolean;
}

/** Paths are compared as they are written: what links make of them only the machine knows. */
export class MachinePlaces {
  readonly #families: FamilyRegistry;
  /** By machine, then path. */
  readonly #machines = new Map<string, Map<string, Taken>>();

  constructor(families: FamilyRegistry) {
    this.#families = families;
  }

  /**
   * Takes the instance's places for it; null, or whose they are already, with nothing taken.
   * @throws `uri.*`
   */
  take({ host, uris, owner }: PlacedInstance): TakenPlace | null {
    const known = this.#machines.get(host) ?? new Map<string, Taken>();
    this.#machines.set(host, known);
    const places = this.#keysOf(uris).map((path) => ({ path, outer: ancestors(path) }));
    for (const { path, outer } of places) {
      // Same path, or one that holds somebody's place; then a place that holds this one.
      const around = outer.map((one) => known.get(one)).filter((one) => one?.isPlace === true);
      const other = [known.get(path), ...around].find((one) => one && one.owner !== owner);
      if (other !== undefined) return { owner: other.owner, place: path };
    }
    for (const { path, outer } of places) {
      known.set(path, { owner, isPlace: true });
      for (const one of outer) if (!known.has(one)) known.set(one, { owner, isPlace: false });
    }
    return null;
  }

  /** Directories of its own; else what tells it from others: its URI, its group in a store. */
  #keysOf(uris: InstanceUris): string[] {
    const places = this.#families.familyOf(uris).places(uris);
    const own = places.filter(({ shared }) => !shared).map(({ path }) => path);
    const shared = places
      .filter((place) => place.shared)
      .map(({ path, role }) => `${role} of group "${uris.groupId ?? ''}" in ${path}`);
    return places.length === 0 ? [uris.log] : [...own, ...shared];
  }
}

function ancestors(path: string): string[] {
  if (!path.startsWith('/')) return [];
  const found: string[] = [];
  for (let outer = dirname(path); outer !== '/'; outer = dirname(outer)) found.push(outer);
  return found;
}
