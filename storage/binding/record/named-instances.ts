/**
 * Protects instances that a binding record names. No other replica may write to them, inside them
 * or around them, through any path.
 */
import { join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../../core/ids.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import type { InstanceUris } from '../../contracts.ts';
import { withUnloadedFamilies } from '../../families/unloaded-family.ts';
import type { FamilyRegistry } from '../../family-registry.ts';
import { isErrno, makeDirectories } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { overlaps, resolveExisting } from '../fences/fence-obstacles.ts';
import { ownPaths } from '../fences/parking.ts';
import { parkedName } from '../fences/path-fence.ts';
import { lockPatiently } from './lock-with-timeout.ts';
import { namedInstances } from './record-families.ts';
import { RecordStore } from './record-store.ts';

/**
 * Symbolic links are resolved on both sides.
 * @throws `instance.named-by-record` when a path of the instance equals, is inside, or contains a
 *   path that a record names
 */
export async function requireUnnamed(
  options: WhereRecordsAre & {
    readonly uris: InstanceUris;
    /** The replica whose own record is ignored. */
    readonly except?: ReplicaName;
  },
): Promise<void> {
  const { uris, except } = options;
  const named = await NamedPlaces.read(options);
  await named.requireUnnamed(uris, except);
}

export interface WhereRecordsAre {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly stateDir: string;
}

/**
 * The paths that all records name, read once. For callers that name many paths under
 * {@link namingAlone}, and would otherwise read every record for each of them.
 */
export class NamedPlaces {
  readonly #options: WhereRecordsAre;
  /** The paths of each replica, with symbolic links resolved. */
  readonly #places = new Map<string, readonly string[]>();

  private constructor(options: WhereRecordsAre) {
    this.#options = options;
  }

  static async read(options: WhereRecordsAre): Promise<NamedPlaces> {
    const named = new NamedPlaces(options);
    // Another replica's paths are protected even if its family is not loaded here.
    const families = withUnloadedFamilies(options.families);
    for (const store of await knownReplicas(options.files, options.stateDir)) {
      const record = await store.read();
      if (record === null) continue;
      const places = await named.#real(namedPaths(families, record));
      named.#places.set(replicaText(record.replica), places);
    }
    return named;
  }

  /**
   * As {@link requireUnnamed} does.
   * @returns the instance's paths
   */
  async requireUnnamed(uris: InstanceUris, except?: ReplicaName): Promise<readonly string[]> {
    const { families, files, stateDir } = this.#options;
    const wanted = await this.#real(ownPaths(families, uris));
    for (const [replica, named] of this.#places) {
      if (except !== undefined && replica === replicaText(except)) continue;
      if (!named.some((path) => wanted.some((other) => overlaps(path, other)))) continue;
      const store = storeOf({ files, stateDir }, parseReplica(replica));
      const { record } = store.directory;
      throw fail('instance.named-by-record', { instance: uris.log, replica, record });
    }
    return wanted;
  }

  /** Requires the paths to be unnamed, and counts them as this replica's from then on. */
  async claim(replica: ReplicaName, uris: InstanceUris): Promise<void> {
    const places = await this.requireUnnamed(uris, replica);
    this.#places.set(replicaText(replica), places);
  }

  #real(paths: readonly string[]): Promise<string[]> {
    return Promise.all(paths.map((path) => resolveExisting(this.#options.files, path)));
  }
}

/** The paths of the record's instances, and their parked locations. */
function namedPaths(families: FamilyRegistry, record: BindingRecord): string[] {
  return namedInstances(record).flatMap(({ uris, parkedTag }) =>
    ownPaths(families, uris).flatMap((path) =>
      parkedTag === null ? [path] : [path, parkedName(path, parkedTag)],
    ),
  );
}

/**
 * Runs `naming`, which checks that paths are unnamed and then names them in a record. Only one runs
 * at a time on the machine, so that no two records name the same paths.
 * @throws `instance.locked`
 */
export async function namingAlone<T>(
  files: FileLayer,
  stateDir: string,
  naming: () => Promise<T>,
): Promise<T> {
  const path = join(stateDir, 'replicas');
  await makeDirectories(files, path);
  const wanted = { path, action: 'take a replica under', instance: stateDir };
  const lock = await lockPatiently(files, wanted);
  try {
    return await naming();
  } finally {
    await lock.release();
  }
}

/** Every replica that the state directory knows. */
export async function knownReplicas(files: FileLayer, stateDir: string): Promise<RecordStore[]> {
  const root = join(stateDir, 'replicas');
  const stores: RecordStore[] = [];
  for (const cluster of await listOrNothing(files, root)) {
    for (const member of await listOrNothing(files, join(root, cluster))) {
      stores.push(storeOf({ files, stateDir }, { cluster, member }));
    }
  }
  return stores;
}

function storeOf(where: Pick<WhereRecordsAre, 'files' | 'stateDir'>, replica: ReplicaName) {
  return new RecordStore({ ...where, replica, now: () => new Date() });
}

async function listOrNothing(files: FileLayer, path: string): Promise<string[]> {
  try {
    return (await files.list(path)).toSorted();
  } catch (error) {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return [];
    throw error;
  }
}
