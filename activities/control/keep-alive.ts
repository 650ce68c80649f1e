/** The last sign of life of a replica's workflow, in `contact.json` (AVAIL-6). */
import { randomUUID } from 'node:crypto';

import { z } from 'zod';

import { defaultRescueSeconds } from '../../core/migration/rescue.ts';
import { isInTransition } from '../../core/phases.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import { checkAddressee, recordStore, type AgentContext } from '../agent-context.ts';
import type { KeepAliveRequest } from '../messages/migration.ts';

/** `id` changes with each call. A time would depend on a clock that may be set. */
const contactSchema = z.object({
  migrationId: z.string(),
  holds: z.boolean(),
  rescues: z.boolean().optional(),
  id: z.string(),
});
const maxContactBytes = 4096;

/** It needs no signed order, because neither a pause nor the rollback of a stopped node does. */
export async function keepAlive(context: AgentContext, request: KeepAliveRequest): Promise<void> {
  checkAddressee(context, request);
  const store = recordStore(context, request);
  const contact = contactSchema.parse({ ...request, id: randomUUID() });
  if ((await store.read())?.migration?.id !== contact.migrationId) return;
  const bytes = Buffer.from(`${JSON.stringify(contact)}\n`);
  // Without the replica's lock, which a step may hold for longer than a call may take.
  await writeDurably(store.files, store.directory.contact, bytes);
}

/** Null if this migration's workflow has not called yet. */
export async function readContact(
  { files, directory }: RecordStore,
  migrationId: string,
): Promise<z.infer<typeof contactSchema> | null> {
  const bytes = await readWhole(files, directory.contact, maxContactBytes);
  const contact = bytes && contactSchema.parse(JSON.parse(bytes.toString('utf8')));
  return contact?.migrationId === migrationId ? contact : null;
}

/** Null unless the node may need a rescue, and both the policy and the operators allow one. */
export async function awaitedRescue(
  store: RecordStore,
): Promise<{ sign: string; patienceMs: number } | null> {
  // `doctor` reports a record that cannot be read.
  const record = await store.read().catch(() => null);
  if (record?.migration == null) return null;
  const { id, input, phase } = record.migration;
  if (!isInTransition(phase)) return null;
  // An unreadable file holds no request that could be obeyed, and must not keep the node down.
  const contact = await readContact(store, id).catch(() => null);
  const byDefault = contact?.rescues === true ? defaultRescueSeconds : undefined;
  const { rescueAfterSeconds = byDefault } = input.policy;
  if (rescueAfterSeconds === undefined) return null;
  const control = await readControl(store.files, store.directory).catch(() => null);
  const isPaused = control?.paused === true && control.order.lease === record.lease;
  if (contact?.holds === true || isPaused) return null;
  // The attempt does not count, because Temporal retries a step without its workflow.
  const sign = [record.lease, record.token.step, contact?.id].join();
  return { sign, patienceMs: rescueAfterSeconds * 1000 };
}
