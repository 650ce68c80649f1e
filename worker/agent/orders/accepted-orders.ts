/**
 * The orders that the agent has accepted for a migration: `orders/<migration>.json` beside the
 * binding record. The file is durable before the record names the migration. So a migration
 * without one began while orders were not enforced.
 */
import { dirname, join } from 'node:path';

import { z } from 'zod';

import { fail } from '../../../core/errors.ts';
import type { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { makeDirectories, readWhole, writeDurably } from '../../../storage/files/durable-files.ts';
import { refuseNewerFormat } from '../../../storage/files/format-name.ts';

const format = 'quorumshift-orders/1';

/** The file has a few kilobytes. */
const maxBytes = 1024 * 1024;

const acceptedSchema = z.object({
  /** The texts of the start order and, in a rollout, of the cluster's membership. */
  start: z.array(z.string()),
  /** The text of the last order of each kind. */
  decisions: z.record(z.string(), z.string()),
  /** The last probe of the soak has failed, which allows a rollback without an order. */
  hasFailedProbe: z.boolean(),
  /** The last step that failed. If it is the newest, its rollback may be suspended (AVAIL-3). */
  failedStep: z.int().exactOptional(),
});

export type AcceptedOrders = z.infer<typeof acceptedSchema>;

/** Null if the migration has none. @throws `data.corrupt`, `format.newer` */
export async function readAccepted(
  store: RecordStore,
  migrationId: string,
): Promise<AcceptedOrders | null> {
  const file = fileOf(store, migrationId);
  const bytes = await readWhole(store.files, file, maxBytes);
  if (bytes === null) return null;
  const json = jsonOf(bytes.toString('utf8'));
  refuseNewerFormat(file, json, format);
  const parsed = acceptedSchema.safeParse(json);
  if (parsed.success) return parsed.data;
  throw fail('data.corrupt', { file, offset: 0, reason: 'it is not a file of accepted orders' });
}

/** Durably replaces the file, under the record's lock. It stays as it is if `change` gives null. */
export async function changeAccepted(
  store: RecordStore,
  migrationId: string,
  change: (present: AcceptedOrders | null) => AcceptedOrders | null,
): Promise<void> {
  await store.locked(async () => {
    const next = change(await readAccepted(store, migrationId));
    if (next === null) return;
    const file = fileOf(store, migrationId);
    const text = JSON.stringify({ format, ...next }, null, 2);
    await makeDirectories(store.files, dirname(file));
    await writeDurably(store.files, file, Buffer.from(`${text}\n`));
  });
}

/** Null for a text that is not JSON. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function fileOf({ directory }: RecordStore, migrationId: string): string {
  return join(directory.root, 'orders', `${migrationId}.json`);
}
