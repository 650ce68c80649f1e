/** Reads a replica's binding record, if its agent's state directory is on this machine. */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { notesIn, type MachineNotes } from '../../core/migration/machine-notes.ts';
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import type { BindingRecord, LeftAside } from '../../schemas/binding-record.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

export function storeOf(replica: ReplicaName, stateDir: string): RecordStore {
  return new RecordStore({ files: nodeFileLayer, stateDir, replica, now: () => new Date() });
}

/**
 * Reads the replica's binding record on this machine.
 * @throws `record.missing`, `record.corrupt`
 */
export async function localRecord(replica: ReplicaName, stateDir: string): Promise<BindingRecord> {
  const store = storeOf(replica, stateDir);
  const record = await store.read();
  if (record !== null) return record;
  throw fail('record.missing', {
    action: 'show',
    replica: replicaText(replica),
    path: store.directory.record,
  });
}

/**
 * Returns the record without the copies that no longer exist. The stored record names the copies
 * that a migration left aside even after they have been deleted.
 */
export async function withoutDeletedCopies(record: BindingRecord): Promise<BindingRecord> {
  const { migration, lastEnded } = record;
  const kept = async <Holder extends { leftAside: LeftAside[] }>(holder: Holder | null) => {
    if (holder === null) return null;
    const gone = await Promise.all(holder.leftAside.map(isDeleted));
    return { ...holder, leftAside: holder.leftAside.filter((_copy, i) => !gone[i]) };
  };
  return { ...record, migration: await kept(migration), lastEnded: await kept(lastEnded) };
}

/**
 * Whether a copy that was left aside has been deleted. It returns false if that cannot be known, as
 * for a module's family or a directory that is unreadable.
 */
async function isDeleted({ uris, tag }: LeftAside): Promise<boolean> {
  // Few records name such copies, and the others need no families.
  const [{ defaultFamilies }, { directoryOf, innerPaths }, { parkedName }] = await Promise.all([
    import('../../storage/families/registry.ts'),
    import('../../storage/binding/fences/in-place.ts'),
    import('../../storage/binding/fences/path-fence.ts'),
  ]);
  try {
    const families = defaultFamilies();
    // A migration in place may have parked the directory that encloses the instance.
    const moved = [...innerPaths(families, uris), directoryOf(families, uris) ?? []].flat();
    const paths = moved.map((path) => parkedName(path, tag));
    const found = await Promise.all(paths.map((path) => nodeFileLayer.stat(path)));
    return paths.length > 0 && found.every((stat) => stat === null);
  } catch {
    return false;
  }
}

/** The record, if it is readable from here. It is an optional addition to the output. */
export interface MachineLook {
  readonly record: BindingRecord | null;
  /** Why a record that is here cannot be read. */
  readonly problem: string | null;
  /** The replica as this machine's storage host reports it; null if no storage host responds. */
  readonly served: ReplicaStatus | null;
  readonly notes?: MachineNotes;
}

/**
 * How long to wait for a busy storage host, including the time to load gRPC. After that, the status
 * advises a restart, which interrupts every replica. A storage host that is down fails at once.
 */
const hostAnswersWithinMs = 5_000;

/** Where to look. */
export interface MachinePlaces {
  readonly stateDir: string;
  /** The storage host's admin socket. */
  readonly socket: string;
}

/** @param file the agent's configuration, which names both paths */
export async function configuredPlaces(file?: string): Promise<Partial<MachinePlaces>> {
  if (file === undefined) return {};
  // A status without it loads no schemas, and answers sooner.
  const { readAgentConfig } = await import('../../worker/agent/agent-configuration.ts');
  const { stateDir, hostAdminSocket: socket } = await readAgentConfig(file);
  return { stateDir, socket };
}

export async function lookAtMachine(
  replica: ReplicaName,
  { stateDir, socket }: MachinePlaces,
): Promise<MachineLook> {
  const store = storeOf(replica, stateDir);
  try {
    const record = await store.read();
    // Only a storage host creates this lock.
    const isServed = (await store.files.stat(store.directory.lock)) !== null;
    const served = record !== null && isServed ? await askHost(replica, socket) : null;
    const notes = record && (await notesOf(store, record));
    return { record, problem: null, served, ...(notes && { notes }) };
  } catch (error) {
    const problem = messageOf(error);
    return { record: null, problem, served: null };
  }
}

/** Few replicas have either file, and a status without them loads no schemas. */
async function notesOf(store: RecordStore, record: BindingRecord): Promise<MachineNotes | null> {
  const { localPause, failedRescue } = store.directory;
  const found = (await store.files.stat(localPause)) ?? (await store.files.stat(failedRescue));
  if (found === null) return null;
  const { machineNotes } = await import('../../storage/binding/migration/rescue-terms.ts');
  return notesIn(await machineNotes(store, record));
}

async function askHost(replica: ReplicaName, socket: string): Promise<ReplicaStatus | null> {
  const signal = AbortSignal.timeout(hostAnswersWithinMs);
  try {
    return await AdminClient.use({ socket, signal }, (client) => client.show(replicaText(replica)));
  } catch {
    return null;
  }
}
