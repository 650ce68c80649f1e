/**
 * A migration in place (CUT-15): source and target name the same directory. Both copies are parked
 * beside that directory under their own tags, and one fence stands for both.
 *
 * The two copies may have different paths there: `local:///data/a` has three directories below
 * `/data/a`, and `rocksdb:///data/a` is `/data/a` itself. The enclosing directory is then fenced
 * and parked for both, so that a single exchange replaces one layout by the other.
 *
 * A copy takes the path only by an exchange with that fence, after the `repoint` hook has named its
 * family.
 */
import { basename, dirname } from 'node:path';

import type { Family, InstanceUris } from '../../contracts.ts';
import { FamilyRegistry } from '../../family-registry.ts';

export interface SharedPaths {
  /** The paths that are fenced and exchanged. */
  readonly paths: readonly string[];
  /**
   * The side whose directories are inside the single shared path; null if both sides have the same
   * paths.
   */
  readonly enclosed: InstanceUris | null;
}

/** Null unless the migration is in place. Paths are compared as written. */
export function sharedPaths(
  families: FamilyRegistry,
  { source, target }: { readonly source: InstanceUris; readonly target: InstanceUris },
): SharedPaths | null {
  const [from, to] = [innerPaths(families, source), innerPaths(families, target)];
  if (from.length === 0 || to.length === 0) return null;
  if (from.length === to.length && from.every((path, i) => path === to[i])) {
    return { paths: from, enclosed: null };
  }
  if (to.length === 1 && parentOf(from) === to[0]) return { paths: to, enclosed: source };
  if (from.length === 1 && parentOf(to) === from[0]) return { paths: from, enclosed: target };
  return null;
}

/**
 * The single directory that contains the instance; null if its paths are scattered, or it has no
 * paths.
 */
export function directoryOf(families: FamilyRegistry, uris: InstanceUris): string | null {
  const paths = innerPaths(families, uris);
  return paths.length === 1 ? (paths[0] ?? null) : parentOf(paths);
}

/**
 * The instance's unshared directories as the family names them, even if the enclosing directory is
 * moved.
 */
export function innerPaths(families: FamilyRegistry, uris: InstanceUris): string[] {
  const places = families.familyOf(uris).places(uris);
  return places.filter((place) => !place.shared).map((place) => place.path);
}

/**
 * The common parent directory of the paths. Null unless there are several paths with one parent.
 */
function parentOf(paths: readonly string[]): string | null {
  const [parent = null, ...others] = new Set(paths.map((path) => dirname(path)));
  return paths.length > 1 && others.length === 0 ? parent : null;
}

/**
 * A registry of the same families, whose class marks a migration that moves the enclosing
 * directory.
 */
class EnclosingFamilies extends FamilyRegistry {
  readonly #families: FamilyRegistry;

  constructor(families: FamilyRegistry) {
    super(families.families, { modules: families.modules });
    this.#families = families;
  }

  override familyOf(uris: InstanceUris): Family {
    return this.#families.familyOf(uris);
  }
}

/**
 * Returns the registry that `parking.ts` uses to find the paths of this migration's source and
 * target. If one side's directory encloses the other side's, the registry is an
 * `EnclosingFamilies`.
 */
export function familiesBetween(
  families: FamilyRegistry,
  sides: { readonly source: InstanceUris; readonly target: InstanceUris },
): FamilyRegistry {
  const isEnclosed = (sharedPaths(families, sides)?.enclosed ?? null) !== null;
  return isEnclosed ? new EnclosingFamilies(families) : families;
}

/** The directory that is moved instead of the instance's own; null if there is none. */
export function enclosingDirectory(families: FamilyRegistry, uris: InstanceUris): string | null {
  return families instanceof EnclosingFamilies ? parentOf(innerPaths(families, uris)) : null;
}

/**
 * The names that belong to the instance inside the directory that is moved. Null if several
 * directories are moved, or if the family does not ignore other files there.
 */
export function ownNamesOf(families: FamilyRegistry, uris: InstanceUris): readonly string[] | null {
  if (enclosingDirectory(families, uris) === null) return families.familyOf(uris).ownNames ?? null;
  return innerPaths(families, uris).map((path) => basename(path));
}
