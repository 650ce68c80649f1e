/**
 * Whether an agent may rescue a node (AVAIL-6). It follows the workflow that owns the replica,
 * whose last call is in `contact.json`. A rescue that has failed leaves `failed-rescue.json`.
 */
import { randomUUID } from 'node:crypto';

import { z } from 'zod';

import type { FailedRescue, MachineNotes } from '../../../core/migration/machine-notes.ts';
import { defaultRescueSeconds } from '../../../core/migration/rescue.ts';
import { isInTransition } from '../../../core/phases.ts';
import type { BindingRecord, MigrationState } from '../../../schemas/binding-record.ts';
import { readWhole, writeDurably } from '../../files/durable-files.ts';
import { readControl } from '../record/control-file.ts';
import type { RecordStore } from '../record/record-store.ts';
import { readLocalPause } from './local-pause.ts';
import { recoveredBy, rescuer } from './operator-recovery.ts';
import { firstLease } from './replica-lease.ts';

const contactSchema = z.object({
  migrationId: z.string(),
  holds: z.boolean(),
  rescues: z.boolean().optional(),
  /** The caller's lease, and the last step that it had requested. Absent before 0.14.0. */
  lease: z.number().optional(),
  step: z.number().optional(),
  /** Changes with each call. A time would depend on a clock that may be set. */
  id: z.string(),
});

export type Contact = z.infer<typeof contactSchema>;

const failureFormat = 'quorumshift-failed-rescue/1';

const failureSchema = z.object({
  format: z.literal(failureFormat),
  /** It counts for as long as the replica has this {@link AwaitedRescue.sign}. */
  sign: z.string(),
  reason: z.string(),
  isRepeated: z.boolean(),
  files: z.string().exactOptional(),
});

export interface FailedAttempt extends FailedRescue {
  /** After a failed start, the fingerprint of the node's files. */
  readonly files?: string;
}

const maxBytes = 8192;

/** Needs no lock of the replica, which a step may hold for longer than a call may take. */
export function writeContact(store: RecordStore, contact: Omit<Contact, 'id'>): Promise<void> {
  const text = JSON.stringify(contactSchema.parse({ ...contact, id: randomUUID() }));
  return writeDurably(store.files, store.directory.contact, Buffer.from(`${text}\n`));
}

/** Null if this migration's workflow has not called yet. */
export async function readContact(
  { files, directory }: RecordStore,
  migrationId: string,
): Promise<Contact | null> {
  const bytes = await readWhole(files, directory.contact, maxBytes);
  const contact = bytes && contactSchema.parse(JSON.parse(bytes.toString('utf8')));
  return contact?.migrationId === migrationId ? contact : null;
}

export interface AwaitedRescue {
  /** Changes when the workflow calls or begins a step, and when anybody takes the replica. */
  readonly sign: string;
  readonly patienceMs: number;
  readonly failed: FailedAttempt | null;
}

/** Null unless the node may need a rescue, and both the policy and the operators allow one. */
export async function awaitedRescue(store: RecordStore): Promise<AwaitedRescue | null> {
  // `doctor` reports a record that cannot be read.
  const record = await store.read().catch(() => null);
  if (record?.migration == null) return null;
  const { migration, lease, token } = record;
  if (!isInTransition(migration.phase)) return null;
  // An unreadable file holds no request that could be obeyed, and must not keep the node down.
  const contact = await readContact(store, migration.id).catch(() => null);
  const byDefault = contact?.rescues === true ? defaultRescueSeconds : undefined;
  const { rescueAfterSeconds = byDefault } = migration.input.policy;
  if (rescueAfterSeconds === undefined) return null;
  const isHeld =
    (contact?.holds === true && !hasMovedOn(record, migration, contact)) ||
    (await isPaused(store, migration, lease)) ||
    (await readLocalPause(store, record)) !== null;
  if (isHeld) return null;
  // The attempt does not count, because Temporal retries a step without its workflow.
  const calls = recoveredBy(migration.claim) === rescuer ? [] : [token.step, contact?.id];
  const sign = [lease, ...calls].join();
  return { sign, patienceMs: rescueAfterSeconds * 1000, failed: await readFailure(store, sign) };
}

/** A workflow that begins a step has ended its wait, even if the call that says so was lost. */
function hasMovedOn(
  { token }: BindingRecord,
  { claim }: MigrationState,
  { lease = Infinity, step = Infinity }: Contact,
): boolean {
  return recoveredBy(claim) === null && (token.lease > lease || token.step > step);
}

/** Call it before a recovery takes the replica, whose own steps hide those of the workflow. */
export async function forgetEndedHold(store: RecordStore, record: BindingRecord): Promise<void> {
  const { migration } = record;
  const contact = migration && (await readContact(store, migration.id).catch(() => null));
  if (migration && contact?.holds === true && hasMovedOn(record, migration, contact))
    await writeContact(store, { ...contact, holds: false });
}

/** A workflow that takes the replica over keeps its pause, so that of an earlier one counts too. */
async function isPaused(
  store: RecordStore,
  { id }: MigrationState,
  lease: number,
): Promise<boolean> {
  const control = await readControl(store.files, store.directory).catch(() => null);
  if (control?.paused !== true) return false;
  const given = control.order.lease;
  return given === lease || given >= (await firstLease(store, id).catch(() => lease));
}

async function readFailure(store: RecordStore, sign: string): Promise<FailedAttempt | null> {
  const found = await readWhole(store.files, store.directory.failedRescue, maxBytes)
    .then((bytes) => bytes && failureSchema.parse(JSON.parse(String(bytes))))
    .catch(() => null);
  if (found?.sign !== sign) return null;
  const { format: _format, sign: _sign, ...failed } = found;
  return failed;
}

export function writeFailure(
  store: RecordStore,
  sign: string,
  failed: FailedAttempt,
): Promise<void> {
  const text = JSON.stringify({ format: failureFormat, sign, ...failed });
  return writeDurably(store.files, store.directory.failedRescue, Buffer.from(`${text}\n`));
}

/** What a status shows of the machine's own view. */
export async function machineNotes(
  store: RecordStore,
  record: BindingRecord,
): Promise<MachineNotes> {
  const localPause = await readLocalPause(store, record);
  if (localPause !== null) return { localPause };
  const { failed } = (await awaitedRescue(store)) ?? {};
  return failed ? { failedRescue: { reason: failed.reason, isRepeated: failed.isRepeated } } : {};
}
