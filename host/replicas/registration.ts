/**
 * Replicas that their own processes have registered. Each has a file in its directory, beside its
 * record, so that the storage host serves it after a restart too. The file appears only after the
 * replica was served for the first time, so a wrong URI leaves nothing behind.
 */
import { join } from 'node:path';
import { z } from 'zod';

import { fail } from '../../core/errors.ts';
import type { ReplicaName } from '../../core/ids.ts';
import { instanceUrisSchema } from '../../schemas/migration.ts';
import { knownReplicas } from '../../storage/binding/record/named-instances.ts';
import { replicaDirectory } from '../../storage/binding/record/replica-directory.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { readWhole, removeDurably, writeDurably } from '../../storage/files/durable-files.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';

export interface Registration {
  readonly replica: ReplicaName;
  /**
   * Where its storage is as long as no record names it.
   * @throws `data.corrupt` when its file is damaged, which affects only this replica
   */
  readonly uris: () => InstanceUris;
  /** Whether an empty instance is created if none exists. */
  readonly create: boolean;
}

interface Place {
  readonly files: FileLayer;
  readonly stateDir: string;
}

const maxBytes = 64 * 1024;

const registrationSchema = z.object({
  format: z.literal('quorumshift-registration/1'),
  uris: instanceUrisSchema,
  /** What its process last started with. Earlier releases compared only the log, and lack it. */
  accepted: instanceUrisSchema.optional(),
});

type StoredRegistration = Omit<z.infer<typeof registrationSchema>, 'format'>;

/** A release keeps the file under this name, since the process may still name a former location. */
const releasedName = 'registration.released.json';

/** All replicas that were registered and not deleted since. */
export async function readRegistrations({ files, stateDir }: Place): Promise<Registration[]> {
  const found: Registration[] = [];
  for (const { replica } of await knownReplicas(files, stateDir)) {
    const path = pathOf(stateDir, replica);
    const bytes = await readWhole(files, path, maxBytes);
    if (bytes === null) continue;
    found.push({ replica, uris: () => parse(path, bytes).uris, create: false });
  }
  return found;
}

/** False for a replica of the storage host's configuration, and for one that was released. */
export async function isRegistered(
  { files, stateDir }: Place,
  replica: ReplicaName,
): Promise<boolean> {
  return (await files.stat(pathOf(stateDir, replica))) !== null;
}

/** The present registration, or else the released one; null without one that can be read. */
export async function lastRegistration(
  { files, stateDir }: Place,
  replica: ReplicaName,
): Promise<StoredRegistration | null> {
  for (const path of [pathOf(stateDir, replica), pathOf(stateDir, replica, releasedName)]) {
    const bytes = await readWhole(files, path, maxBytes);
    if (bytes === null) continue;
    try {
      return parse(path, bytes);
    } catch {
      // Damage is reported when the replica is opened.
      return null;
    }
  }
  return null;
}

/** Durable when resolved. */
export function writeRegistration(
  { files, stateDir }: Place,
  { replica, uris }: Registration,
  accepted = uris(),
): Promise<void> {
  const stored = { format: 'quorumshift-registration/1', uris: uris(), accepted };
  const text = JSON.stringify(stored, null, 2);
  return writeDurably(files, pathOf(stateDir, replica), Buffer.from(`${text}\n`));
}

/** Durable when resolved. */
export async function releaseRegistration(place: Place, replica: ReplicaName): Promise<void> {
  if (!(await isRegistered(place, replica))) return;
  const { files, stateDir } = place;
  await files.rename(pathOf(stateDir, replica), pathOf(stateDir, replica, releasedName));
  await files.syncDirectory(replicaDirectory(stateDir, replica).root);
}

/** Durable when resolved. */
export async function removeRegistration(
  { files, stateDir }: Place,
  replica: ReplicaName,
): Promise<void> {
  const released = pathOf(stateDir, replica, releasedName);
  if ((await files.stat(released)) !== null) await removeDurably(files, released);
  await removeDurably(files, pathOf(stateDir, replica));
}

function pathOf(stateDir: string, replica: ReplicaName, name = 'registration.json'): string {
  return join(replicaDirectory(stateDir, replica).root, name);
}

function parse(path: string, bytes: Buffer): StoredRegistration {
  try {
    return registrationSchema.parse(JSON.parse(bytes.toString('utf8')));
  } catch (cause) {
    const reason = 'it is not a replica’s registration';
    throw fail('data.corrupt', { file: path, offset: 0, reason }, { cause });
  }
}
