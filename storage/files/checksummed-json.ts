/**
 * Quorumshift's small files beside braft's or a database's: one line `<format> <crc32c in hex>`,
 * then JSON, so that a damaged file is never trusted. Bytes are base64 in it, int64 decimal
 * strings.
 */

import { fail } from '../../core/errors.ts';
import { crc32c } from '../bulk/native-packages.ts';
import type { Auxiliary, RaftMeta } from '../contracts.ts';
import { readWhole, writeDurably } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';
import { refuseNewerFormat } from './format-name.ts';

/** Auxiliary data is a library's few small keys. A larger file was not written by this code. */
const maxFileBytes = 256 * 1024 * 1024;

function checksumText(body: Uint8Array): string {
  return crc32c(body).toString(16).padStart(8, '0');
}

export async function writeSealed(
  files: FileLayer,
  path: string,
  content: { format: string; value: unknown },
): Promise<void> {
  const body = Buffer.from(`${JSON.stringify(content.value)}\n`);
  const head = Buffer.from(`${content.format} ${checksumText(body)}\n`);
  await writeDurably(files, path, Buffer.concat([head, body]));
}

/**
 * The value in the file, of the shape that this code wrote; null when there is no file.
 * @throws `data.corrupt`, `format.newer`
 */
export async function readSealed(files: FileLayer, path: string, format: string): Promise<unknown> {
  const bytes = await readWhole(files, path, maxFileBytes);
  if (bytes === null) return null;
  const end = bytes.indexOf(0x0a) + 1;
  const body = bytes.subarray(end);
  const head = bytes.subarray(0, end).toString('latin1');
  refuseNewerFormat(path, { format: head.split(' ')[0] }, format);
  if (head !== `${format} ${checksumText(body)}\n`) {
    const reason = `it is not an intact ${format} file`;
    throw fail('data.corrupt', { file: path, offset: 0, reason });
  }
  return JSON.parse(body.toString('utf8'));
}

export type AuxiliaryJson = Readonly<Record<string, string>>;

export function auxiliaryToJson(auxiliary: Auxiliary): AuxiliaryJson {
  const sorted = [...auxiliary].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(sorted.map(([k, v]) => [k, Buffer.from(v).toString('base64')]));
}

export function auxiliaryFromJson(json: AuxiliaryJson): Auxiliary {
  return new Map(Object.entries(json).map(([k, v]) => [k, Buffer.from(v, 'base64')]));
}

export interface TermAndVoteJson {
  readonly term: string;
  readonly votedFor: string | null;
}

export interface MetaJson extends TermAndVoteJson {
  readonly auxiliary: AuxiliaryJson;
}

type TermAndVote = Pick<RaftMeta, 'term' | 'votedFor'>;

export function termAndVoteToJson({ term, votedFor }: TermAndVote): TermAndVoteJson {
  return {
    term: term.toString(),
    votedFor: votedFor && Buffer.from(votedFor).toString('base64'),
  };
}

export function termAndVoteFromJson({ term, votedFor }: TermAndVoteJson): TermAndVote {
  return {
    term: BigInt(term),
    votedFor: votedFor === null ? null : Buffer.from(votedFor, 'base64'),
  };
}

export function metaToJson(meta: RaftMeta): MetaJson {
  return { ...termAndVoteToJson(meta), auxiliary: auxiliaryToJson(meta.auxiliary) };
}

export function metaFromJson(json: MetaJson): RaftMeta {
  return { ...termAndVoteFromJson(json), auxiliary: auxiliaryFromJson(json.auxiliary) };
}
