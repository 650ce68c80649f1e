/** Writes and reads gzipped tar archives in memory, so that the system's `tar` does not matter. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';

import { packTar, unpackTar } from 'modern-tar';

import { parallelGzip } from '../parallel-gzip.ts';

export interface ArchivedFile {
  readonly name: string;
  readonly bytes: Uint8Array;
  readonly isExecutable: boolean;
}

/**
 * Reads a file, or those below a directory, and follows links.
 * @param as.name of `path` in the archive
 * @param as.isWanted gets each path below it, relative to it
 */
export function filesAt(
  path: string,
  as: { readonly name: string; readonly isWanted?: (below: string) => boolean },
): ArchivedFile[] {
  const { name, isWanted = () => true } = as;
  function read(below: string): ArchivedFile[] {
    const at = join(path, below);
    const found = statSync(at);
    if (found.isDirectory())
      return readdirSync(at)
        .map((one) => join(below, one))
        .filter(isWanted)
        .flatMap(read);
    const isExecutable = (found.mode & 0o100) !== 0;
    return [{ name: join(name, below), bytes: readFileSync(at), isExecutable }];
  }
  return read('');
}

/** The same files give the same bytes, on any system and with any umask. */
export async function packArchive(files: readonly ArchivedFile[]): Promise<Buffer> {
  const fixed = { mtime: new Date('2020-01-01T00:00Z'), uid: 0, gid: 0 };
  const directories = new Set<string>();
  for (const { name } of files)
    for (let at = dirname(name); at !== '.'; at = dirname(at)) directories.add(`${at}/`);
  const entries = [
    ...[...directories].map((name) => ({
      header: { ...fixed, name, type: 'directory' as const, size: 0, mode: 0o755 },
    })),
    ...files.map(({ name, bytes, isExecutable }) => ({
      header: { ...fixed, name, size: bytes.length, mode: isExecutable ? 0o755 : 0o644 },
      body: bytes,
    })),
  ].toSorted((a, b) => (a.header.name < b.header.name ? -1 : 1));
  return parallelGzip(bufferOf(await packTar(entries)));
}

/** Returns the regular files, named without the archive's one top directory. */
export async function unpackArchive(
  archive: Buffer,
  isWanted: (fullName: string) => boolean = () => true,
): Promise<ArchivedFile[]> {
  const entries = await unpackTar(await promisify(gunzip)(archive), {
    strict: true,
    filter: ({ type, name }) => type === 'file' && isWanted(name),
  });
  return entries.map(({ header, data = new Uint8Array() }) => ({
    name: header.name.replace(/^[^/]*\//, ''),
    bytes: data,
    isExecutable: ((header.mode ?? 0) & 0o100) !== 0,
  }));
}

export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}
