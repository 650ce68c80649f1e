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
  /** Its process has begun to delete it (CUT-22). */
  readonly tombstone: string;
  /** Its process has deleted it, which the journal does not say yet. */
  readonly deleted: string;
  /** Its process wanted to delete it during a migration (CUT-24). */
  readonly deletionRequest: string;
  /** The epoch of client sessions, which each opening raises (CUT-3). */
  readonly epoch: string;
  /** Up to where everything was acknowledged (DUAL-5). */
  readonly watermark: string;
  /** Held briefly for each change of the record and each exchange of paths. */
  readonly recordLock: string;
  /** Held by `quorumshift recover` as long as it runs. */
  readonly recoveryLock: string;
  /** Pause and rate limit for bulk work; advisory, polled by running work. */
  readonly control: string;
  /** Who has asked for that pause. */
  readonly holds: string;
  /** The workflow's last sign of life, if its policy asks for a rescue. */
  readonly contact: string;
  /** Why the last attempt of a rescue has failed. */
  readonly failedRescue: string;
  /** The pause of `pause --local`. */
  readonly localPause: string;
  /** Process groups of hooks. */
  readonly hooks: string;
  readonly proofs: string;
  /** The attempt that runs, or ran last: its Temporal task token. */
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
