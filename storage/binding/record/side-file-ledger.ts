/**
 * The ledger of a pair's side files: where each file was written, and which contents are only
 * copies of it. With these, the storage host can tell which of two versions is newer (CUT-23).
 * Without them, it overwrites neither.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';

import { z } from 'zod';

import { readWhole, writeDurably } from '../../files/durable-files.ts';
import type { RecordStore } from './record-store.ts';

const entrySchema = z.object({
  name: z.string(),
  /** The log URI of the side on which the file was last changed. */
  origin: z.string(),
  /** The SHA-256 of each version that the other side may have as a copy, the newest last. */
  copies: z.array(z.string()),
});

const ledgerSchema = z.object({
  format: z.literal('quorumshift-side-files/1'),
  /** The log URIs of the pair, in the roles that they had before any cutover. */
  source: z.string(),
  target: z.string(),
  entries: z.array(entrySchema),
});

export type LedgerEntry = z.infer<typeof entrySchema>;
export type Ledger = Omit<z.infer<typeof ledgerSchema>, 'format'>;

const ledgerName = 'side-files.json';
const maxLedgerBytes = 16 * 1024 * 1024;

export function versionOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** The ledger of the pair with these log URIs; null if it is missing, damaged or another pair's. */
export async function readLedger(
  { files, directory }: RecordStore,
  sides: readonly string[],
): Promise<Ledger | null> {
  const bytes = await readWhole(files, join(directory.root, ledgerName), maxLedgerBytes);
  if (bytes === null) return null;
  try {
    const { source, target, entries } = ledgerSchema.parse(JSON.parse(bytes.toString('utf8')));
    return sides.includes(source) && sides.includes(target) ? { source, target, entries } : null;
  } catch {
    return null;
  }
}

export async function writeLedger(
  { files, directory }: RecordStore,
  ledger: Ledger,
): Promise<void> {
  const text = JSON.stringify({ format: ledgerSchema.shape.format.value, ...ledger });
  await writeDurably(files, join(directory.root, ledgerName), Buffer.from(`${text}\n`));
}
