/**
 * Adopts what processes did without the storage host: the replicas that they created (CUT-21) and
 * deleted (CUT-22). Their side is in integrations/cpp/src/claim.h and tombstone.h. An adopted
 * replica has a record and a registration, like one that was migrated to where it was created.
 */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import {
  requireUnderRoots,
  type AllowedRoots,
} from '../../storage/binding/locations/allowed-roots.ts';
import { firstRecord } from '../../storage/binding/record/first-record.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { readHolder, type Holder } from '../../storage/binding/record/holder-file.ts';
import { appendJournal } from '../../storage/binding/record/journal.ts';
import { knownReplicas, type NamedPlaces } from '../../storage/binding/record/named-instances.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { removeDurably } from '../../storage/files/durable-files.ts';
import type { HostedReplicas } from '../replicas/hosted-replicas.ts';
import { parallelWithTimeout, type Patience } from '../replicas/parallel-with-timeout.ts';
import { isRegistered, lastRegistration } from '../replicas/registration.ts';

export interface Adopting {
  readonly hosted: HostedReplicas;
  readonly places: AllowedRoots;
  readonly stateDir: string;
}

/** Those that are adopted together share one reading of all records. */
const patience: Patience = { atOnce: 64, patienceMs: 30_000 };

/** For the journal. */
const by = 'its process, without the storage host';

/** Logs each failure. It does not wait for a replica whose disk does not respond. */
export async function adoptAll(adopting: Adopting, log: Log): Promise<void> {
  const stores = await knownReplicas(adopting.places.files, adopting.stateDir);
  await parallelWithTimeout(stores, patience, ({ replica }) =>
    adopt(adopting, replica).catch((error: unknown) => {
      const name = replicaText(replica);
      log(`${name} could not be adopted: ${messageOf(error)}`, { replica: name }, 'error');
    }),
  );
}

/**
 * Call it before anything else is done with a replica that a process names.
 * @throws `path.not-allowed`, `instance.named-by-record`, `record.corrupt`, `record.stamp-newer`
 */
export function adopt(adopting: Adopting, replica: ReplicaName): Promise<void> {
  const { hosted } = adopting;
  const store = hosted.storeOf(replica);
  return hosted.inTurn(replicaText(replica), async () => {
    if ((await store.files.stat(store.directory.deleted)) !== null)
      await adoptDeletion(adopting, store);
    if ((await openClaim(adopting, store)) === null) return;
    // If only the record was lost, a first record would overwrite its copy.
    await store.repair(`storage host (pid ${process.pid})`);
    await hosted.naming((named) => adoptClaim(adopting, { store, named }));
  });
}

function adoptDeletion({ hosted, stateDir }: Adopting, store: RecordStore): Promise<void> {
  const { files, directory, replica } = store;
  const name = replicaText(replica);
  return store.locked(async ({ record }) => {
    await appendJournal(files, directory.journal, {
      at: store.now(),
      event: 'delete',
      by,
      revision: record?.revision ?? 0,
      generation: record?.generation ?? 0,
    });
    // The configuration, or a storage host of an earlier release, may have made a new replica.
    if (record === null && !(await isRegistered({ files, stateDir }, replica))) hosted.forget(name);
    await removeDurably(files, directory.deleted);
  });
}

/** Null unless the replica has a claim, and lacks its record or its registration. */
async function openClaim(
  { stateDir }: Adopting,
  { files, directory, replica }: RecordStore,
): Promise<Required<Holder> | null> {
  // Damage is reported when the replica is opened.
  const holder = await readHolder(files, directory.holder).catch(() => null);
  if (holder?.registered === undefined) return null;
  const isAdopted =
    (await files.stat(directory.record)) !== null &&
    (await lastRegistration({ files, stateDir }, replica)) !== null;
  return isAdopted ? null : { ...holder, registered: holder.registered };
}

function adoptClaim(
  adopting: Adopting,
  { store, named }: { store: RecordStore; named: NamedPlaces },
): Promise<void> {
  const { hosted, places } = adopting;
  const { replica } = store;
  const name = replicaText(replica);
  // A process that deletes the replica holds this lock too.
  return store.locked(async ({ record, write }) => {
    const claim = await openClaim(adopting, store);
    if (claim === null) return;
    const { uris, registered } = claim;
    if (record === null) {
      await requireUnderRoots(places, [uris, registered]);
      await named.claim(replica, uris);
      await requireNotNewer({ ...places, replica, record, named: [uris] });
      await write({ next: firstRecord(replica, uris), audit: { event: 'create', by } });
    }
    await hosted.add({ replica, uris: () => registered, create: false });
    hosted.refuse(
      name,
      fail('replica.with-process', { replica: name, actual: 'its process owns it' }),
    );
  });
}
