/**
 * Reports attempts that died with a killed agent. Temporal would detect them only after the
 * heartbeat time-out of 30 s. So each attempt leaves its task token beside the record. At startup,
 * an agent reports the earlier attempts as failed, and Temporal schedules them again at once.
 *
 * If an earlier agent is still alive, nothing is lost, because the next attempt raises the fencing
 * token, and the earlier one is superseded.
 */
import { dirname } from 'node:path';

import { knownReplicas } from '../storage/binding/record/named-instances.ts';
import type { ReplicaDirectory } from '../storage/binding/record/replica-directory.ts';
import { isErrno, readWhole, writeDurably } from '../storage/files/durable-files.ts';
import type { FileLayer } from '../storage/files/file-layer.ts';

/** A task token has some hundred bytes. */
const maxTokenBytes = 64 * 1024;

/**
 * A recovery attempt has no task (worker/recovery/recover-replica.ts). The token that a killed
 * agent left is then kept for the next agent to report.
 */
export async function noteAttempt(
  files: FileLayer,
  directory: ReplicaDirectory,
  taskToken: Uint8Array,
): Promise<void> {
  if (taskToken.length > 0) await writeDurably(files, directory.attempt, taskToken);
}

/**
 * Calls `report` with the token of each attempt that an earlier agent may have left, then forgets
 * it.
 */
export async function reportOrphans(
  files: FileLayer,
  stateDir: string,
  report: (taskToken: Uint8Array) => Promise<void>,
): Promise<void> {
  for (const { directory } of await knownReplicas(files, stateDir)) {
    const token = await readWhole(files, directory.attempt, maxTokenBytes);
    if (token === null || token.length === 0) continue;
    await report(token);
    await forget(files, directory.attempt);
  }
}

async function forget(files: FileLayer, path: string): Promise<void> {
  try {
    await files.removeFile(path);
    await files.syncDirectory(dirname(path));
  } catch (error) {
    if (!isErrno(error, 'ENOENT')) throw error;
  }
}
