/**
 * Reads the records of engine-records.ts. This is a separate file, imported only when there are
 * records to read, because zod takes a tenth of a second to load, which an import into a new
 * database need not wait for.
 */
import { z } from 'zod';

import { fail } from '../../core/errors.ts';
import type { SnapshotRecord } from '../snapshots/snapshot-record.ts';
import type { EngineState, StagingCheckpoint } from './engine-records.ts';
import { checkSeal } from './sealed-record.ts';

const int64 = z
  .string()
  .regex(/^-?\d{1,19}$/)
  .transform(BigInt);
const bytes = z.base64().transform((text) => Buffer.from(text, 'base64'));
const auxiliary = z.array(z.tuple([z.string(), bytes])).transform((pairs) => new Map(pairs));

const rangeSchema = z.object({
  first: int64,
  last: int64,
  write: z.int().optional(),
  snapshot: z.int().nullable().optional(),
});
const metaSchema = z.object({ term: int64, votedFor: bytes.nullable(), auxiliary });
const filesSchema = z.array(
  z.object({
    path: z.string(),
    bytes: z.int(),
    crc32: z.int(),
    userMeta: bytes.nullable(),
    listing: z.enum(['unlisted', 'absent']).exactOptional(),
  }),
);
const snapshotSchema = z
  .object({
    id: z.int(),
    meta: z.object({
      lastIncludedIndex: int64,
      lastIncludedTerm: int64,
      peers: z.array(z.string()),
      oldPeers: z.array(z.string()),
      auxiliary,
    }),
    files: filesSchema.optional(),
    tree: filesSchema.optional(),
  })
  .refine(({ files, tree }) => (files === undefined) !== (tree === undefined));
const preparedSchema = z.object({ tag: z.string(), record: snapshotSchema.transform(recordOf) });
const progressSchema = z.object({
  firstIndex: int64,
  lastIndex: int64,
  note: z.record(z.string(), z.unknown()),
});
const checkpointSchema = z.object({
  range: rangeSchema,
  meta: metaSchema,
  snapshot: snapshotSchema.transform(recordOf).nullable(),
  progress: progressSchema,
});

function recordOf({ id, meta, files, tree }: z.infer<typeof snapshotSchema>): SnapshotRecord {
  return { id, meta, files: files ?? tree ?? [] };
}

/** `write` is null where a version without numbers and checksums wrote last. */
export interface StoredState extends Omit<EngineState, 'write'> {
  readonly write: number | null;
}

/** @throws `data.corrupt` naming the record */
export function decodeState(file: string, records: ReadonlyMap<string, Buffer>): StoredState {
  const stored = records.get('snapshot');
  const range = decode(file, { name: 'range', stored: records.get('range'), schema: rangeSchema });
  const meta = decode(file, { name: 'meta', stored: records.get('meta'), schema: metaSchema });
  const snapshot = stored
    ? recordOf(decode(file, { name: 'snapshot', stored, schema: snapshotSchema }))
    : null;
  // A version without write numbers may have published another snapshot since, but never removed
  // it.
  if (range.snapshot != null && snapshot === null) {
    throw damagedRecord(file, { name: 'snapshot', fault: 'is missing' });
  }
  const isSealed = ['range', 'meta', 'snapshot'].every((name) => {
    const record = records.get(name);
    return record === undefined || checkSeal(record) === 'right';
  });
  return {
    range: { first: range.first, last: range.last },
    meta,
    snapshot,
    write: isSealed ? (range.write ?? null) : null,
  };
}

/** @throws `data.corrupt` */
export function decodeCheckpoint(file: string, stored: Buffer): StagingCheckpoint {
  return decode(file, { name: 'checkpoint', stored, schema: checkpointSchema });
}

/** @throws `data.corrupt` */
export function decodePreparedTree(
  file: string,
  stored: Buffer,
): { readonly tag: string; readonly record: SnapshotRecord } {
  return decode(file, { name: 'prepared', stored, schema: preparedSchema });
}

function decode<Output>(
  file: string,
  record: { name: string; stored: Buffer | undefined; schema: z.ZodObject & z.ZodType<Output> },
): Output {
  const { name, stored, schema } = record;
  const seal = stored && checkSeal(stored);
  if (seal === 'wrong') throw damagedRecord(file, { name, fault: 'does not match its checksum' });
  try {
    const value: unknown = JSON.parse(stored?.toString('utf8') ?? 'null');
    return seal === 'absent' ? (schema.strict().parse(value) as Output) : schema.parse(value);
  } catch (cause) {
    const fault = 'is malformed';
    throw damagedRecord(file, { name, fault }, { cause });
  }
}

function damagedRecord(
  file: string,
  { name, fault }: { name: string; fault: string },
  options?: ErrorOptions,
): Error {
  return fail(
    'data.corrupt',
    { file, offset: 0, reason: `its record "${name}" ${fault}` },
    options,
  );
}
