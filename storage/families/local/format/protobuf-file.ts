/**
 * braft's ProtoBufFile: a 4-byte big-endian length and one protobuf message, without checksum.
 * Written durably: temporary file, fsync, rename, fsync of the directory (braft leaves the last one
 * out).
 *
 * A sealed file ends with 12 more bytes: a mark, and 8 hexadecimal digits of the CRC-32C of
 * everything before it. The seal says that a Quorumshift file was written beside this one, and must
 * exist. braft ignores bytes after the message when it reads, and leaves none when it writes, so a
 * seal proves that braft has not written the file since.
 */

import { fail, QuorumshiftError } from '../../../../core/errors.ts';
import { crc32c } from '../../../bulk/native-packages.ts';
import { isErrno, readWhole, writeDurably } from '../../../files/durable-files.ts';
import type { FileLayer } from '../../../files/file-layer.ts';

const lengthBytes = 4;

const mark = 'qaux';
/**
 * Not a power of two, so that no flipped bit in a length makes a message of braft's look sealed.
 */
const sealBytes = 12;

export interface ProtobufFile {
  readonly message: Buffer;
  readonly isSealed: boolean;
}

/**
 * log_meta and raft_meta have some tens of bytes; what follows the message is ignored, but bounded.
 */
export const maxSmallFileBytes = 1024 * 1024;

export function frameMessage(message: Uint8Array): Buffer {
  const length = Buffer.alloc(lengthBytes);
  length.writeInt32BE(message.length);
  return Buffer.concat([length, message]);
}

/** What was found at the file's path; null if nothing. */
export type FoundProtobufFile =
  | ProtobufFile
  /** `short`: braft cannot read it either. `damaged`: it differs from its seal. */
  | { readonly fault: 'short' | 'damaged'; readonly error: QuorumshiftError };

export async function findProtobufFile(
  files: FileLayer,
  path: string,
  maxBytes: number,
): Promise<FoundProtobufFile | null> {
  const faulty = (fault: 'short' | 'damaged', reason: string) => ({
    fault,
    error: fail('data.corrupt', { file: path, offset: 0, reason }),
  });
  let bytes: Buffer | null;
  try {
    bytes = await readWhole(files, path, maxBytes);
  } catch (error) {
    if (error instanceof QuorumshiftError) return { fault: 'short', error };
    if (isErrno(error, 'EISDIR')) return faulty('short', 'it is a directory');
    throw error;
  }
  if (bytes === null) return null;
  if (bytes.length < lengthBytes) return faulty('short', 'its length prefix is truncated');
  const isSealed = hasSeal(bytes);
  if (isSealed === 'wrong') return faulty('damaged', 'it does not match its checksum');
  const length = bytes.readInt32BE(0);
  if (length < 0 || length > bytes.length - lengthBytes) {
    return faulty('short', `it declares ${length} bytes but has ${bytes.length - lengthBytes}`);
  }
  return { message: bytes.subarray(lengthBytes, lengthBytes + length), isSealed };
}

/**
 * Null when there is no file.
 * @throws `data.corrupt` when the file is shorter than it says, or differs from its seal
 */
export async function readProtobufFile(
  files: FileLayer,
  path: string,
  maxBytes: number,
): Promise<ProtobufFile | null> {
  const found = await findProtobufFile(files, path, maxBytes);
  if (found !== null && 'fault' in found) throw found.error;
  return found;
}

export async function writeProtobufFile(
  files: FileLayer,
  path: string,
  message: Uint8Array,
  { isSealed } = { isSealed: false },
): Promise<void> {
  const framed = frameMessage(message);
  const seal = Buffer.from(isSealed ? sealOf(framed) : '');
  await writeDurably(files, path, Buffer.concat([framed, seal]));
}

function sealOf(framed: Uint8Array): string {
  return mark + crc32c(framed).toString(16).padStart(8, '0');
}

function hasSeal(bytes: Buffer): boolean | 'wrong' {
  if (bytes.length < lengthBytes + sealBytes) return false;
  const framed = bytes.subarray(0, -sealBytes);
  const text = bytes.subarray(-sealBytes).toString('latin1');
  if (text.startsWith(mark)) return text === sealOf(framed) || 'wrong';
  // The seal's mark itself may be damaged.
  return bytes.readInt32BE(0) === framed.length - lengthBytes ? 'wrong' : false;
}
