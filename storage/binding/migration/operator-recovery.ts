/**
 * The traces that `quorumshift recover` leaves beside the record, so that a workflow can
 * distinguish it from another workflow. A recovery takes the replica under its own fencing token,
 * with a claim that names the operator. It holds `recovery.lock` while it runs, and a workflow
 * waits for that lock before it takes the replica again.
 */
import { randomUUID } from 'node:crypto';

import { replicaText } from '../../../core/ids.ts';
import { waitingMember } from '../../../core/migration/rescue.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import type { PathLock } from '../../files/file-layer.ts';
import { readJournal, type JournalLine } from '../record/journal.ts';
import { migrationOfLine } from '../record/journal-times.ts';
import { lockPatiently } from '../record/lock-with-timeout.ts';
import type { RecordStore } from '../record/record-store.ts';

export interface OperatorRecovery {
  /** Who took the replica. */
  readonly by: string;
  readonly isRunning: boolean;
}

/** Stands for the operator in a recovery that an agent runs by itself (AVAIL-6). */
export const rescuer = 'the disconnected agent';

const prefix = 'recovery by ';

/** Identifies one request for ownership of the replica. */
export function recoveryClaim(by: string): string {
  return `${prefix}${by} ${randomUUID().slice(0, 8)}`;
}

/** Who took the replica by this claim; null for a workflow's. */
export function recoveredBy(claim: string): string | null {
  return claim.startsWith(prefix) ? claim.slice(prefix.length, claim.lastIndexOf(' ')) : null;
}

/** Whether a person has taken the replica, with `quorumshift recover`. */
export function isOperatorsClaim(claim: string): boolean {
  return (recoveredBy(claim) ?? rescuer) !== rescuer;
}

/** @throws `instance.locked`, naming the process of another recovery */
export async function holdRecovery(store: RecordStore): Promise<PathLock> {
  const { files, directory, replica } = store;
  const path = directory.recoveryLock;
  await store.locked(async () => {
    if ((await files.stat(path)) !== null) return;
    await (await files.open(path, 'create-exclusive')).close();
  });
  return lockPatiently(files, { path, action: 'recover', instance: replicaText(replica) });
}

/** Null if a workflow owns the replica, or nobody. */
export async function recoveryOf(
  { files, directory }: RecordStore,
  { migration }: BindingRecord,
): Promise<OperatorRecovery | null> {
  const by = migration && recoveredBy(migration.claim);
  if (by === null) return null;
  const path = directory.recoveryLock;
  if ((await files.stat(path)) === null) return { by, isRunning: false };
  const lock = await files.lock(path, 'shared');
  if ('holder' in lock) return { by, isRunning: true };
  await lock.release();
  return { by, isRunning: false };
}

/** Whether this migration's rollback was decided only to bring its node back. */
export async function wasRescued({ files, directory }: RecordStore, id: string): Promise<boolean> {
  const lines = await readJournal(files, directory.journal);
  const decided = lines.findLast(
    ({ event, migration }) => event === 'decide-rollback' && migration === id,
  );
  return decided?.['by'] === rescuer || decided?.['by'] === waitingMember;
}

/** An agent's attempts to bring a node back, between two owners. */
export interface PastRescue {
  readonly beganMs: number;
  /** The node has passed its probe. */
  readonly hasSucceeded: boolean;
}

/** The rescue after which nobody else has begun a step; null if none, or if it only probed. */
export async function lastRescue(
  { files, directory }: RecordStore,
  id: string,
): Promise<PastRescue | null> {
  const all = await readJournal(files, directory.journal).catch(() => []);
  const lines = all.filter((line) => migrationOfLine(line) === id);
  const isOwn = ({ by }: JournalLine): boolean => recoveredBy(String(by)) === rescuer;
  const from = lines.findLastIndex((line) => line['event'] === 'begin' && !isOwn(line));
  const own = lines.slice(from + 1).filter(isOwn);
  const isProbe = ({ step }: JournalLine): boolean => step === 'probe' || step === 'probe-back';
  if (!own.some((line) => line['event'] === 'begin' && !isProbe(line))) return null;
  const hasSucceeded = own.some((line) => isProbe(line) && line['outcome'] === 'done');
  return { beganMs: Date.parse(String(own[0]?.['at'])), hasSucceeded };
}
