/**
 * Remembers that a service wanted to delete a replica that a migration owns (CUT-24). The request
 * tells a deleted group from a stopped node or a missing disk, which never leave one. It names the
 * epoch, so the node's next session voids it. A start on the node's own storage removes it.
 */
import { fail } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { readWhole, removeDurably, writeDurably } from '../../storage/files/durable-files.ts';

/** More than an epoch and the name of its opener take. */
const mostBytes = 128;

/** Records the request, durably, unless a client has the replica open. */
export async function noteDeletionRequest(
  store: RecordStore,
  isOpen: () => boolean = () => false,
): Promise<void> {
  const epoch = await epochOf(store);
  if (!isOpen()) await writeDurably(store.files, store.directory.deletionRequest, epoch);
}

/** Removes the request, durably, if there is one. */
export async function clearDeletionRequest({ files, directory }: RecordStore): Promise<void> {
  if ((await files.stat(directory.deletionRequest)) !== null)
    await removeDurably(files, directory.deletionRequest);
}

/** Whether the service has requested the deletion, and has not opened the replica since. */
export async function isDeletionRequested(store: RecordStore): Promise<boolean> {
  const noted = await readWhole(store.files, store.directory.deletionRequest, mostBytes);
  return noted !== null && noted.equals(await epochOf(store));
}

/** Refuses a replica that its service wanted to delete. @throws `replica.deleted` */
export async function requireWanted(store: RecordStore): Promise<void> {
  if (await isDeletionRequested(store))
    throw fail('replica.deleted', { replica: replicaText(store.replica) });
}

/** Whether the replica was deleted on purpose, or is to be. Missing files alone never count. */
export async function isDeleted(store: RecordStore): Promise<boolean> {
  const { files, directory } = store;
  for (const path of [directory.record, directory.holder])
    if ((await files.stat(path)) !== null) return isDeletionRequested(store);
  if ((await files.stat(directory.deleted)) !== null) return true;
  const last = (await readJournal(files, directory.journal)).at(-1);
  return last?.['event'] === 'delete' || last?.['wasRequested'] === true;
}

async function epochOf({ files, directory }: RecordStore): Promise<Buffer> {
  return (await readWhole(files, directory.epoch, mostBytes)) ?? Buffer.from('0\n');
}
