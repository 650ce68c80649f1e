/** Finds instances that share a path on a machine, or that are nested in each other. */
import { dirname } from 'node:path';

import type { InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';

export interface PlacedInstance {
  readonly host: string;
  readonly uris: InstanceUris;
  /** The owner's name, for messages. One owner may claim several overlapping paths. */
  readonly owner: string;
}

export interface TakenPlace {
  readonly owner: string;
  readonly place: string;
}

/** The owner of a path, and whether the path is an instance's location or contains one. */
interface Taken {
  readonly owner: string;
  readonly isPlace: boolean;
}

/** Paths are compared as written, because only the machine can resolve links. */
export class MachinePlaces {
  readonly #families: FamilyRegistry;
  /** By machine, then path. */
  readonly #machines = new Map<string, Map<string, Taken>>();
  readonly #base: MachinePlaces | null;

  /** @param base a set of claims that also count in this set. It is not changed */
  constructor(families: FamilyRegistry, base: MachinePlaces | null = null) {
    this.#families = families;
    this.#base = base;
  }

  /**
   * Claims the instance's locations. Returns null on success, or else their owner, and claims
   * nothing.
   * @throws `uri.*`
   */
  take({ host, uris, owner }: PlacedInstance): TakenPlace | null {
    const known = this.#machines.get(host) ?? new Map<string, Taken>();
    this.#machines.set(host, known);
    const inherited = this.#base && this.#base.#machines.get(host);
    const takenAt = (path: string): Taken | undefined => known.get(path) ?? inherited?.get(path);
    const places = this.#keysOf(uris).map((path) => ({ path, outer: ancestors(path) }));
    for (const { path, outer } of places) {
      // Check first whether the path equals or contains a claimed location, and then whether a
      // claimed location contains the path.
      const around = outer.map(takenAt).filter((one) => one?.isPlace === true);
      const other = [takenAt(path), ...around].find((one) => one && one.owner !== owner);
      if (other !== undefined) return { owner: other.owner, place: path };
    }
    for (const { path, outer } of places) {
      known.set(path, { owner, isPlace: true });
      for (const one of outer)
        if (takenAt(one) === undefined) known.set(one, { owner, isPlace: false });
    }
    return null;
  }

  /**
   * The instance's own directories, or else what identifies it: its URI, or its group in a store.
   */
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
