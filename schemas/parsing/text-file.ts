/**
 * Text of files that people write: UTF-8, or UTF-16 with a byte-order mark, as Windows saves it.
 * Other encodings are refused, because reading them as UTF-8 would silently change names and paths.
 */
import { open, readFile, stat } from 'node:fs/promises';
import { TextDecoder } from 'node:util';

import { fail, type QuorumshiftError } from '../../core/errors.ts';

/** A fleet of 10,000 members has some 2 MB. */
export const maxFileBytes = 16 * 1024 * 1024;

export const tooLarge = `it is larger than ${maxFileBytes / 1024 / 1024} MiB`;

const notText = 'it is not UTF-8, or UTF-16 with a byte-order mark: save it as UTF-8';

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

export interface TextFile {
  /** The text, including its byte-order mark if the file has one. */
  readonly text: string;
  readonly encoding: TextEncoding;
}

/** @throws Error with the file system's own reason, or why the bytes are not text */
export async function readText(path: string): Promise<string> {
  return (await readTextFile(path)).text;
}

/** @throws Error as {@link readText} does */
export async function readTextFile(path: string): Promise<TextFile> {
  const { size } = await stat(path);
  if (size > maxFileBytes) throw new Error(tooLarge);
  return decodeText(await readFile(path));
}

/** @throws Error as {@link readText} does */
export async function readStandardInput(): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxFileBytes) throw new Error(tooLarge);
    chunks.push(chunk);
  }
  return decodeText(Buffer.concat(chunks)).text;
}

/** The lines of a file of any size, without its byte-order mark. @throws as {@link readText} */
export async function* textLines(path: string): AsyncGenerator<string> {
  const file = await open(path, 'r');
  try {
    const { buffer } = await file.read(Buffer.alloc(2), 0, 2, 0);
    const decoder = new TextDecoder(encodingOf(buffer), { fatal: true });
    let rest = '';
    for await (const bytes of file.createReadStream({ start: 0, autoClose: false })) {
      const lines = (rest + decoded(decoder, bytes as Buffer, true)).split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
    }
    rest += decoded(decoder, Buffer.alloc(0));
    if (rest !== '') yield rest;
  } finally {
    await file.close();
  }
}

/** Converts a system error to a registry error; null if the text itself is at fault. */
export function unreadableFile(file: string, cause: unknown): QuorumshiftError | null {
  if (!(cause instanceof Error) || !('syscall' in cause)) return null;
  const missing = 'code' in cause && cause.code === 'ENOENT';
  const reason = missing ? 'it does not exist' : cause.message;
  return fail('file.unreadable', { file, reason }, { cause });
}

/** @throws Error if the bytes are not text in one of the encodings */
export function decodeText(bytes: Buffer): TextFile {
  const encoding = encodingOf(bytes);
  const text = decoded(new TextDecoder(encoding, { fatal: true, ignoreBOM: true }), bytes);
  // UTF-32, and UTF-16 without its mark, are valid bytes with many zeros.
  if (text.includes('\0')) throw new Error(notText);
  return { text, encoding };
}

/** The inverse of {@link decodeText}. */
export function encodeText({ text, encoding }: TextFile): Buffer {
  if (encoding === 'utf-8') return Buffer.from(text, 'utf8');
  const bytes = Buffer.from(text, 'utf16le');
  return encoding === 'utf-16be' ? bytes.swap16() : bytes;
}

/** The encoding that the byte-order mark names. */
export function encodingOf([a, b]: Buffer): TextEncoding {
  if (a === 0xff && b === 0xfe) return 'utf-16le';
  return a === 0xfe && b === 0xff ? 'utf-16be' : 'utf-8';
}

function decoded(decoder: TextDecoder, bytes: Buffer, stream = false): string {
  try {
    return decoder.decode(bytes, { stream });
  } catch (cause) {
    throw new Error(notText, { cause });
  }
}
