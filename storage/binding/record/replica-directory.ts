/**
 * The files that the state directory keeps for each replica.
 *
 * The process that writes to an instance takes `lock` before it reads the record (CUT-3).
 */
import { join } from 'node:path';

import type { ReplicaName } from '../../../core/ids.ts';

export interface ReplicaDirectory {
  readonly root: string;
  readonly record: string;
  /** The record's next state, written before the record. A damaged record is restored from it. */
  readonly recordCopy: string;
  readonly journal: string;
  /** Held by the process that writes to the replica's instances. */
  readonly lock: string;
  /** The replica's owner: its storage host or its process (holder-file.ts). */
  readonly holder: string;
  /** Exists once the replica's process has begun to delete the replica (CUT-22). */
  readonly tombstone: string;
  /** Exists if the process has deleted the replica, and the journal does not record that yet. */
  readonly deleted: string;
  /** Exists if the process requested the replica's deletion during a migration (CUT-24). */
  readonly deletionRequest: string;
  /** The epoch of client sessions, which is raised each time the replica is opened (CUT-3). */
  readonly epoch: string;
  /** The position up to which every write was acknowledged (DUAL-5). */
  readonly watermark: string;
  /** Held briefly for each change of the record and each exchange of paths. */
  readonly recordLock: string;
  /** Held by `quorumshift recover` as long as it runs. */
  readonly recoveryLock: string;
  /** Pause and rate limit for bulk work; advisory, polled by running work. */
  readonly control: string;
  /** The holds behind the pause in `control`, with their authors. */
  readonly holds: string;
  /** The workflow's last keep-alive, if the policy enables a rescue. */
  readonly contact: string;
  /** Why the last attempt of a rescue has failed. */
  readonly failedRescue: string;
  /** The pause of `pause --local`. */
  readonly localPause: string;
  /** Process groups of hooks. */
  readonly hooks: string;
  readonly proofs: string;
  /** The Temporal task token of the current or the last attempt. */
  readonly attempt: string;
}

export function replicaDirectory(stateDir: string, replica: ReplicaName): ReplicaDirectory {
  const root = join(stateDir, 'replicas', replica.cluster, replica.member);
  return {
    root,
    record: join(root, 'binding.json'),
    recordCopy: join(root, 'binding.copy.json'),
    journal: join(root, 'journal.jsonl'),
    lock: join(root, 'lock'),
    holder: join(root, 'holder'),
    tombstone: join(root, 'tombstone'),
    deleted: join(root, 'deleted'),
    deletionRequest: join(root, 'deletion-request'),
    epoch: join(root, 'epoch'),
    watermark: join(root, 'watermark'),
    recordLock: join(root, 'record.lock'),
    recoveryLock: join(root, 'recovery.lock'),
    control: join(root, 'control.json'),
    holds: join(root, 'holds.json'),
    contact: join(root, 'contact.json'),
    failedRescue: join(root, 'failed-rescue.json'),
    localPause: join(root, 'local-pause.json'),
    hooks: join(root, 'hooks.json'),
    proofs: join(root, 'proofs'),
    attempt: join(root, 'attempt'),
  };
}
