/**
 * Text of files that people write: UTF-8, or UTF-16 as Windows saves it. The first bytes say which,
 * by the table of YAML 1.2.2, section 5.2. Other encodings are refused, because reading them as
 * UTF-8 would silently change names and paths.
 */
import { isUtf8 } from 'node:buffer';
import { open, readFile, stat } from 'node:fs/promises';

import { fail, type QuorumshiftError } from '../../core/errors.ts';

/** A fleet of 10,000 members has some 2 MB. */
export const maxFileBytes = 16 * 1024 * 1024;

export const tooLarge = `it is larger than ${maxFileBytes / 1024 / 1024} MiB`;

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

export interface TextFile {
  /** With its byte-order mark, where it has one. */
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

/**
 * The lines of a file of any size, without its byte-order mark. Invalid bytes become U+FFFD, so
 * that the caller's check of the lines can locate them.
 */
export async function* textLines(path: string): AsyncGenerator<string> {
  const file = await open(path, 'r');
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(4), 0, 4, 0);
    const encoding = encodingOf(buffer.subarray(0, bytesRead));
    const decoder = new TextDecoder(encoding === 'utf-32' ? 'utf-8' : encoding);
    let rest = '';
    for await (const bytes of file.createReadStream({ start: 0, autoClose: false })) {
      const lines = (rest + decoder.decode(bytes as Buffer, { stream: true })).split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
    }
    rest += decoder.decode();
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

/** @throws Error saying where the text does not match the encoding that its first bytes indicate */
export function decodeText(bytes: Buffer): TextFile {
  const encoding = encodingOf(bytes);
  if (encoding === 'utf-32') throw new Error('it is UTF-32: save it as UTF-8');
  if (encoding === 'utf-8' && !isUtf8(bytes)) throw new Error(notUtf8(bytes));
  try {
    const text = new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
    return { text, encoding };
  } catch (cause) {
    const name = encoding.toUpperCase();
    throw new Error(`it starts like ${name} but is damaged: save it as UTF-8`, { cause });
  }
}

/** The inverse of {@link decodeText}. */
export function encodeText({ text, encoding }: TextFile): Buffer {
  if (encoding === 'utf-8') return Buffer.from(text, 'utf8');
  const bytes = Buffer.from(text, 'utf16le');
  return encoding === 'utf-16be' ? bytes.swap16() : bytes;
}

function encodingOf(bytes: Buffer): TextEncoding | 'utf-32' {
  const [a, b, c, d] = bytes;
  if (a === 0 && b === 0 && ((c === 0xfe && d === 0xff) || c === 0)) return 'utf-32';
  if (c === 0 && d === 0 && ((a === 0xff && b === 0xfe) || b === 0)) return 'utf-32';
  if ((a === 0xfe && b === 0xff) || a === 0) return 'utf-16be';
  if ((a === 0xff && b === 0xfe) || b === 0) return 'utf-16le';
  return 'utf-8';
}

/** Names the line of the first invalid byte. A UTF-8 character never spans lines. */
function notUtf8(bytes: Buffer): string {
  let line = 1;
  let rest = bytes;
  for (; ; line += 1) {
    const next = rest.indexOf(0x0a) + 1;
    if (next === 0 || !isUtf8(rest.subarray(0, next))) break;
    rest = rest.subarray(next);
  }
  // What cannot be decoded becomes U+FFFD.
  const good = rest.toString('utf8').split('\u{fffd}', 1)[0] ?? '';
  const byte = rest[Buffer.byteLength(good)]?.toString(16) ?? '';
  const place = `line ${line}, column ${good.length + 1}`;
  return `it is not UTF-8: ${place} has the byte 0x${byte}: save it as UTF-8`;
}
