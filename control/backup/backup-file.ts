/**
 * A backup of the store: a header, the lines of store-rows.ts, and a trailer with their number and
 * SHA-256. A later format has another `version`.
 */
import { randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { StringDecoder } from 'node:string_decoder';

import { z } from 'zod';

import { fail, messageOf, QuorumshiftError } from '../../core/errors.ts';
import type { VersionedDatabase } from '../store/store-database.ts';
import { syncPath } from '../store/store-files.ts';
import { newerSchema, tableKeys } from '../store/store-schema.ts';
import { storeRows, summarize, type RowsSummary, type StoreRow } from './store-rows.ts';

const format = 'quorumshift-backup';

const headerSchema = z.object({
  format: z.literal(format),
  version: z.number(),
  schema: z.number(),
  at: z.iso.datetime(),
});
const rowSchema = z.strictObject({
  table: z.enum(Object.keys(tableKeys)),
  row: z.record(z.string().regex(/^[a-z_]+$/), z.union([z.string(), z.number()])),
});
const trailerSchema = z.strictObject({ rows: z.number(), sha256: z.string() });

export interface BackupSummary extends RowsSummary {
  /** When it was taken: ISO 8601, UTC. */
  readonly at: string;
}

/**
 * Writes one moment of the store to a backup file, in the store's own version, so that the release
 * which wrote the store can restore it. The file appears only when it is complete, durable and read
 * back, for its owner alone.
 * @throws `backup.not-written`
 */
export function writeBackup(file: string, database: VersionedDatabase): BackupSummary {
  return database.read(() => {
    const schema = database.version();
    return writeRows(file, schema, storeRows(database, schema));
  });
}

function writeRows(file: string, schema: number, rows: Iterable<StoreRow>): BackupSummary {
  const temporary = `${file}.${randomUUID()}.tmp`;
  try {
    if (existsSync(file)) throw new Error('it exists');
    const handle = openSync(temporary, 'wx', 0o600);
    try {
      const write = (line: string) => writeFileSync(handle, line);
      const header = { format, version: 1, schema, at: new Date() };
      write(`${JSON.stringify(header)}\n`);
      write(`${JSON.stringify(summarize(rows, write))}\n`);
      fsyncSync(handle);
    } finally {
      closeSync(handle);
    }
    const summary = checkBackup(temporary);
    renameSync(temporary, file);
    syncPath(dirname(file));
    return summary;
  } catch (cause) {
    if (existsSync(temporary)) rmSync(temporary);
    if (cause instanceof QuorumshiftError) throw cause;
    throw fail('backup.not-written', { file, reason: messageOf(cause) }, { cause });
  }
}

/** Reads the whole file. @throws `backup.invalid` */
export function checkBackup(file: string): BackupSummary {
  try {
    const ends: { header?: z.infer<typeof headerSchema>; trailer?: RowsSummary } = {};
    const summary = summarize(backupRows(file, ends));
    const { header, trailer } = ends;
    if (header === undefined || trailer === undefined) throw new Error('its end is missing');
    if (trailer.sha256 !== summary.sha256) throw new Error('its checksum is wrong');
    return { ...summary, at: header.at };
  } catch (cause) {
    throw fail('backup.invalid', { file, reason: messageOf(cause) }, { cause });
  }
}

/** Reads the rows of a backup file. @param ends receives the first and the last line */
export function* backupRows(
  file: string,
  ends: { header?: z.infer<typeof headerSchema>; trailer?: RowsSummary } = {},
): Generator<StoreRow> {
  let number = 0;
  for (const line of linesOf(file)) {
    number += 1;
    const value = parsed(line);
    if (number === 1) {
      ends.header = headerOf(value);
      continue;
    }
    const row = rowSchema.safeParse(value).data;
    const trailer = row === undefined ? trailerSchema.safeParse(value).data : undefined;
    if (ends.trailer !== undefined) throw new Error(`line ${number} follows its end`);
    if (row !== undefined) yield row;
    else if (trailer !== undefined) ends.trailer = trailer;
    else throw new Error(`line ${number} is damaged`);
  }
}

function headerOf(value: unknown): z.infer<typeof headerSchema> {
  const header = headerSchema.safeParse(value).data;
  if (header === undefined) throw new Error('"quorumshift backup <file>" did not write it');
  if (header.version === 1 && newerSchema(header.schema) === null) return header;
  throw new Error('a newer release wrote it');
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}

function* linesOf(file: string): Generator<string> {
  const handle = openSync(file, 'r');
  try {
    const decoder = new StringDecoder();
    const chunk = Buffer.alloc(1024 * 1024);
    let rest = '';
    for (let bytes; (bytes = readSync(handle, chunk)) > 0;) {
      const lines = (rest + decoder.write(chunk.subarray(0, bytes))).split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
    }
    if (rest !== '') yield rest;
  } finally {
    closeSync(handle);
  }
}
