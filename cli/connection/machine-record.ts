/** Reads a replica's binding record, if its agent's state directory is on this machine. */
import { fail, messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import { AdminClient } from '../../host/protocol/admin-client.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';

export function storeOf(replica: ReplicaName, stateDir: string): RecordStore {
  return new RecordStore({ files: nodeFileLayer, stateDir, replica, now: () => new Date() });
}

/** @throws `record.missing`, `record.corrupt` */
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

/** The record, if it is readable from here. It is an optional addition to the output. */
export interface MachineLook {
  readonly record: BindingRecord | null;
  /** Why a record that is here cannot be read. */
  readonly problem: string | null;
  /** The replica as this machine's storage host reports it; null if no storage host responds. */
  readonly served: ReplicaStatus | null;
}

/** How long to wait for a busy storage host. */
const hostAnswersWithinMs = 1_000;

/** Where to look. */
export interface MachinePlaces {
  readonly stateDir: string;
  /** The storage host's admin socket. */
  readonly socket: string;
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
    return { record, problem: null, served };
  } catch (error) {
    const problem = messageOf(error);
    return { record: null, problem, served: null };
  }
}

async function askHost(replica: ReplicaName, socket: string): Promise<ReplicaStatus | null> {
  const signal = AbortSignal.timeout(hostAnswersWithinMs);
  try {
    return await AdminClient.use({ socket, signal }, (client) => client.show(replicaText(replica)));
  } catch {
    return null;
  }
}
