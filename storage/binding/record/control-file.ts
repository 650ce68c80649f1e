/**
 * Pause and rate limit of a replica's copies and comparisons (`control.json`). The control activity
 * writes the file. Running work reads it several times a second, in whichever process it runs.
 *
 * Requests are numbered, so a late request from an abandoned attempt changes nothing.
 *
 * The authors of a pause are in `holds.json`, because earlier releases refuse unknown fields. That
 * file is written first, and counts only if it is not older than the pause.
 */
import { z } from 'zod';

import type { PlainHold } from '../../../core/decisions/decision.ts';
import { fail } from '../../../core/errors.ts';
import { holdSchema } from '../../../schemas/decision.ts';
import { readWhole, writeDurably } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import type { RateLimit } from '../../image/rate-limit.ts';
import type { RecordStore } from './record-store.ts';
import type { ReplicaDirectory } from './replica-directory.ts';

/** The lease of the migration, and the number of the request under that lease. */
const orderSchema = z.strictObject({ lease: z.int().min(0), version: z.int().min(0) });

const controlSchema = z.strictObject({
  order: orderSchema,
  paused: z.boolean(),
  bytesPerSecond: z.number().min(1).nullable(),
});

export type BulkControl = z.infer<typeof controlSchema>;

const holdsSchema = z.object({ order: orderSchema, holds: z.array(holdSchema).min(1) });

const maxControlBytes = 4096;
const maxHoldsBytes = 65_536;

/** How often running work reads the file, and so how soon a request takes effect. */
const pollMs = 250;

/** The request in force, as running work sees it. */
export interface Pace {
  /** Changes while the work runs; 0 while it is paused. */
  readonly rateLimit: RateLimit;
  paused: boolean;
}

const noRequest: BulkControl = {
  order: { lease: 0, version: 0 },
  paused: false,
  bytesPerSecond: null,
};

/** @throws `config.invalid` */
export async function readControl(
  files: FileLayer,
  directory: ReplicaDirectory,
): Promise<BulkControl> {
  const bytes = await readWhole(files, directory.control, maxControlBytes);
  if (bytes === null) return noRequest;
  try {
    return controlSchema.parse(JSON.parse(bytes.toString('utf8')));
  } catch (cause) {
    const reason =
      'it must be {"order": {"lease": number, "version": number}, "paused": boolean, "bytesPerSecond": number or null}';
    throw fail('config.invalid', { file: directory.control, reason }, { cause });
  }
}

/** Stores the request durably, unless a later request is already stored. */
export async function writeControl(
  store: RecordStore,
  request: BulkControl,
  holds: readonly PlainHold[] = [],
): Promise<void> {
  const { files, directory } = store;
  await store.locked(async () => {
    // An unreadable file holds no request that could be obeyed.
    const present = await readControl(files, directory).catch(() => noRequest);
    if (isBefore(request.order, present.order)) return;
    const named = Buffer.from(`${JSON.stringify({ order: request.order, holds })}\n`);
    if (holds.length > 0 && named.length <= maxHoldsBytes)
      await writeDurably(files, directory.holds, named);
    await writeDurably(files, directory.control, Buffer.from(`${JSON.stringify(request)}\n`));
  });
}

/** The authors of the pause with this order; null if they are unknown. */
export async function readHolds(
  { files, directory }: RecordStore,
  order: BulkControl['order'],
): Promise<PlainHold[] | null> {
  const found = await readWhole(files, directory.holds, maxHoldsBytes)
    .then((bytes) => holdsSchema.parse(JSON.parse(String(bytes))))
    .catch(() => null);
  return found === null || isBefore(found.order, order) ? null : found.holds;
}

function isBefore(a: BulkControl['order'], b: BulkControl['order']): boolean {
  return a.lease < b.lease || (a.lease === b.lease && a.version < b.version);
}

/** Runs `work` at the pace that the file sets, and follows its changes. */
export async function withPace<T>(
  files: FileLayer,
  directory: ReplicaDirectory,
  work: (pace: Pace) => Promise<T>,
): Promise<T> {
  const pace: Pace = { rateLimit: { bytesPerSecond: null }, paused: false };
  const follow = async () => {
    const { paused, bytesPerSecond } = await readControl(files, directory);
    pace.paused = paused;
    pace.rateLimit.bytesPerSecond = paused ? 0 : bytesPerSecond;
  };
  await follow();
  const timer = setInterval(() => {
    // If the file cannot be read, the last request stays in force.
    follow().catch(() => {});
  }, pollMs);
  try {
    return await work(pace);
  } finally {
    clearInterval(timer);
  }
}
