/**
 * Compares the location that a process registers with the one that the storage host knows (CUT-14).
 * They differ after a migration, because the process is still configured with the source. They also
 * differ after an operator has moved the directory, and when a new node reuses a name. The process
 * must then get neither an empty directory nor the state of another node.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownPaths, sameUris } from '../../storage/binding/fences/parking.ts';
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
import { readAnyFence } from '../../storage/files/fence-text.ts';
import { whyInUse, type Hands } from '../handover/handover.ts';
import { movedParts, whyNotCurrent, type Move } from './moved-parts.ts';
import { isRegistered, lastRegistration, writeRegistration } from './registration.ts';
import { underReplicaLock } from './replica-record.ts';

export interface Locating extends Hands {
  readonly places: AllowedRoots;
  readonly stateDir: string;
  /**
   * The location that the storage host's configuration or the earlier registration names; null
   * after a release.
   */
  readonly named: InstanceUris | null;
  readonly warn?: (line: string) => void;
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
 * @throws `replica.other-location`, `replica.uri-changed`, `path.not-allowed`,
 *   `instance.named-by-record`
 */
export async function followLocation(locating: Locating, given: InstanceUris): Promise<boolean> {
  const { store, places, stateDir, named } = locating;
  const known = await knownLocation(store);
  if (known === null) return false;
  const place = { files: store.files, stateDir };
  const last = await lastRegistration(place, store.replica);
  const isConfigured = named !== null && !(await isRegistered(place, store.replica));
  const change = { from: known, to: given };
  if (await hasSameLog(locating, change)) {
    // A node that has been starting with these URIs keeps starting.
    const isTolerated = isConfigured || (last !== null && sameUris(last.accepted ?? given, given));
    if (await followParts(locating, change, { isTolerated })) return true;
  } else if (!(await isEarlierLocation(locating, given))) {
    const hasState = (await missingStorage(places, given)) === null;
    // The operator's configuration counts, and so does the registration before a release, unless
    // that would hide data.
    const wasRegistered = named === null && last !== null && sameUris(last.uris, given);
    if ((isConfigured || wasRegistered) && !hasState) return false;
    await followLog(locating, change, { hasState });
    return true;
  }
  if (named !== null && !isConfigured && last?.accepted && !sameUris(last.accepted, given)) {
    const registration = { replica: store.replica, uris: () => last.uris, create: false };
    await writeRegistration(place, registration, given);
  }
  return false;
}

/** Only the operator knows which is right, because the node may have voted at either. */
const bothHaveState =
  'both locations have state. If the registered one was a mistake, move its directories aside and start the node again, which gives up the votes and entries stored there';

/** A database beside the node's own URIs is not followed, because the node cannot name it. */
const neitherHasState = 'its log is at neither path. If its directory was renamed, rename it back';

async function followLog(locating: Locating, change: Move, { hasState }: { hasState: boolean }) {
  const refusal = (actual: string) =>
    fail('replica.other-location', {
      replica: replicaText(locating.store.replica),
      given: instanceText(change.to),
      known: instanceText(change.from),
      actual,
    });
  const isStillThere = (await missingStorage(locating.places, change.from)) === null;
  if (!hasState) throw refusal(isStillThere ? 'the new location has no state' : neitherHasState);
  const actual = isStillThere ? bothHaveState : await tryMove(locating, change);
  if (actual !== null) throw refusal(actual);
}

/**
 * Follows moved meta and snapshot directories, for a log that has stayed where it was.

 * @returns whether the other directories have moved
 */
async function followParts(
  locating: Locating,
  change: Move,
  { isTolerated }: { isTolerated: boolean },
): Promise<boolean> {
  const changed = await changeText(locating, change);
  if (changed === '') return false;
  const moving = tryMove(locating, change);
  const actual = await (isTolerated ? moving.catch(messageOf) : moving);
  if (actual === null) return true;
  const replica = replicaText(locating.store.replica);
  if (!isTolerated) throw fail('replica.uri-changed', { replica, changed, actual });
  locating.warn?.(`${replica} stays on its recorded paths, although ${changed}, because ${actual}`);
  return false;
}

/** Names the meta and snapshot URIs that differ; empty if neither does. */
async function changeText({ places }: Locating, { from, to }: Move): Promise<string> {
  return (await movedParts(places, { from, to }))
    .map((part) => `its ${part} URI is ${to[part] || 'none'} instead of ${from[part] || 'none'}`)
    .join(' and ');
}

async function isEarlierLocation(locating: Locating, given: InstanceUris): Promise<boolean> {
  const { store, families, named } = locating;
  const { files } = store;
  const replica = replicaText(store.replica);
  const holder = await readHolder(files, store.directory.holder);
  for (const from of [named, holder?.uris, ...locationsIn(await store.read())]) {
    if (!from || !(await hasSameLog(locating, { from, to: given }))) continue;
    const changed = await changeText(locating, { from, to: given });
    if (changed !== '')
      locating.warn?.(`${replica} was migrated, so it has no effect that ${changed}`);
    return true;
  }
  const [path] = ownPaths(families, given);
  const fence = path === undefined ? null : await readAnyFence(files, path);
  // A fence that was moved with its directory points to a parked directory elsewhere.
  return fence?.replica === replica && fence.parked.startsWith(`${path}.`);
}

async function hasSameLog(hands: Hands, { from, to }: Move): Promise<boolean> {
  return (await identityOf(hands, from)) === (await identityOf(hands, to));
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

/** Why the replica cannot change its location now; null if it can. */
async function whyImmovable({ store, named }: Locating): Promise<string | null> {
  const { files, directory } = store;
  const record = await store.read();
  const inUse = record && whyInUse(record);
  if (inUse !== null) return inUse;
  if ((await readHolder(files, directory.holder))?.by === 'process') return null;
  // Its first registration has failed, as with a mistyped URI.
  const wasNeverServed =
    named === null &&
    record?.primary.parkedTag === null &&
    (await files.stat(directory.watermark)) === null;
  return wasNeverServed ? null : 'the storage host owned it when it was moved';
}

/**
 * Records the new location if that is safe. The record decides. After a crash, the next `Keep`
 * brings the holder file up to date.

 * @returns why the replica stays where it is; null if it has moved
 */
async function tryMove(locating: Locating, { from, to }: Move): Promise<string | null> {
  const { store, places, stateDir, by } = locating;
  const { files, replica } = store;
  const immovable = await whyImmovable(locating);
  if (immovable !== null) return immovable;
  await requireUnderRoots(places, [to]);
  return underReplicaLock(store, async () => {
    const stale = await whyNotCurrent(places, { from, to });
    if (stale !== null) return stale;
    await store.locked(({ record, write }) =>
      namingAlone(files, stateDir, async () => {
        await requireUnnamed({ ...places, stateDir, uris: to, except: replica });
        await requireNotNewer({ ...places, replica, record, named: [to] });
        const primary = { uris: to, parkedTag: null };
        const next = { ...(record ?? firstRecord(replica, to)), primary };
        // The old directories may still exist. After a crash, no process may start on them alone.
        if (await hasSameLog(locating, { from, to })) {
          await writeHolder(files, store.directory.holder, { by: 'host', uris: from });
        }
        await write({ next, audit: { event: 'move', by, details: { from } } });
      }),
    );
    await writeHolder(files, store.directory.holder, { by: 'process', uris: to });
    return null;
  });
}
