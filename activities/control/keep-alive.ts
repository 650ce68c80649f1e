/** The last sign of life of a replica's workflow, in `contact.json` (AVAIL-6). */
import { randomUUID } from 'node:crypto';

import { z } from 'zod';

import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import { checkAddressee, recordStore, type AgentContext } from '../agent-context.ts';
import type { KeepAliveRequest } from '../messages/migration.ts';

/** `id` changes with each call. A time would depend on a clock that may be set. */
const contactSchema = z.object({ migrationId: z.string(), holds: z.boolean(), id: z.string() });
const maxContactBytes = 4096;

/** Like a pause, it can only stall a migration, and so it needs no signed order. */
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
