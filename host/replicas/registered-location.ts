/**
 * Compares the location that a process registers with the one that the storage host knows (CUT-14).
 * They differ after a migration, because the process is still configured with the source. They also
 * differ after an operator has moved the directory, and when a new node reuses a name. The process
 * must then get neither an empty directory nor the state of another node.
 */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import {
  requireUnderRoots,
  type AllowedRoots,
} from '../../storage/binding/locations/allowed-roots.ts';
import { missingStorage, realLocation } from '../../storage/binding/locations/missing-storage.ts';
import { firstRecord } from '../../storage/binding/record/first-record.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { readHolder, writeHolder } from '../../storage/binding/record/holder-file.ts';
import { namingAlone, requireUnnamed } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readFence } from '../../storage/files/fence-text.ts';
import { whyInUse, type Hands } from '../handover/handover.ts';
import { isRegistered } from './registration.ts';
import { underReplicaLock } from './replica-record.ts';

export interface Locating extends Hands {
  readonly places: AllowedRoots;
  readonly stateDir: string;
  /**
   * The location that the storage host's configuration or the earlier registration names; null
   * after a release.
   */
  readonly named: InstanceUris | null;
}

/**
 * Where the replica's storage belongs; null if neither the storage host nor a process has had it.
 */
export async function knownLocation(store: RecordStore): Promise<InstanceUris | null> {
  const record = await store.read();
  if (record !== null) return record.primary.uris;
  return (await readHolder(store.files, store.directory.holder))?.uris ?? null;
}

/**
 * Accepts a location that the replica has or had. Follows a directory that was moved while its
 * process had the replica: the record then names the new location, durably.
 * @returns whether the replica has moved
 * @throws `replica.other-location`, `path.not-allowed`, `instance.named-by-record`
 */
export async function followLocation(locating: Locating, given: InstanceUris): Promise<boolean> {
  const { store, places, stateDir, named } = locating;
  const known = await knownLocation(store);
  if (known === null || (await isEarlierLocation(locating, given))) return false;
  const hasState = (await missingStorage(places, given)) === null;
  // For a configured replica the operator's configuration counts, unless that would hide data.
  const isConfigured =
    named !== null && !(await isRegistered({ files: store.files, stateDir }, store.replica));
  if (isConfigured && !hasState) return false;
  const actual = hasState ? await whyNotMoved(locating, known) : 'the new location has no state';
  if (actual === null) {
    await move(locating, { from: known, to: given });
    return true;
  }
  throw fail('replica.other-location', {
    replica: replicaText(store.replica),
    given: instanceText(given),
    known: instanceText(known),
    actual,
  });
}

async function isEarlierLocation(locating: Locating, given: InstanceUris): Promise<boolean> {
  const { store, families, named } = locating;
  const { files } = store;
  const holder = await readHolder(files, store.directory.holder);
  const locations = [named, holder?.uris, ...locationsIn(await store.read())];
  const wanted = await identityOf(locating, given);
  for (const uris of locations) {
    if (uris && (await identityOf(locating, uris)) === wanted) return true;
  }
  const [path] = ownPaths(families, given);
  const fence = path === undefined ? null : await readFence(files, path);
  // A fence that was moved with its directory points to a parked directory elsewhere.
  return fence?.replica === replicaText(store.replica) && fence.parked.startsWith(`${path}.`);
}

function locationsIn(record: BindingRecord | null): (InstanceUris | undefined)[] {
  if (record === null) return [];
  const { primary, mirror, former, migration } = record;
  const refs = [primary, mirror?.ref, former?.ref, migration?.source, migration?.target];
  return refs.map((ref) => ref?.uris);
}

/** The real path of the log, however the URIs are spelled. */
async function identityOf({ store, families }: Hands, uris: InstanceUris): Promise<string> {
  const [path] = ownPaths(families, uris);
  return path === undefined ? uris.log : realLocation(store.files, path);
}

/** Why state at another location is not accepted as the replica's own; null if it is. */
async function whyNotMoved({ store, places }: Locating, known: InstanceUris) {
  if ((await missingStorage(places, known)) === null) return 'both locations have state';
  const record = await store.read();
  const holder = await readHolder(store.files, store.directory.holder);
  const inUse = record && whyInUse(record);
  return inUse ?? (holder?.by === 'process' ? null : 'the storage host owned it when it was moved');
}

/** The record decides. After a crash, the next `Keep` brings the holder file up to date. */
async function move(
  { store, places, stateDir, by }: Locating,
  { from, to }: { readonly from: InstanceUris; readonly to: InstanceUris },
): Promise<void> {
  const { files, replica } = store;
  await requireUnderRoots(places, [to]);
  await underReplicaLock(store, async () => {
    await store.locked(({ record, write }) =>
      namingAlone(files, stateDir, async () => {
        await requireUnnamed({ ...places, stateDir, uris: to, except: replica });
        await requireNotNewer({ ...places, replica, record, named: [to] });
        const primary = { uris: to, parkedTag: null };
        const next = { ...(record ?? firstRecord(replica, to)), primary };
        await write({ next, audit: { event: 'move', by, details: { from } } });
      }),
    );
    await writeHolder(files, store.directory.holder, { by: 'process', uris: to });
  });
}
