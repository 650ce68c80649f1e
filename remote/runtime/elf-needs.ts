/** Reads what a Linux program or addon needs, on any system. The format is that of elf(5). */
import { readFile } from 'node:fs/promises';

import { isOlder } from '../../core/text/versions.ts';

export interface ElfNeeds {
  /** Its `e_machine`; null unless it is a little-endian ELF file of 64 bits. */
  readonly machine: number | null;
  /** The shared libraries that it names itself, without the loader. */
  readonly libraries: readonly string[];
  /** The newest version of glibc whose symbols it uses; null if it names none. */
  readonly glibc: string | null;
  /** Its loader or its libraries are outside the system's directories, as with conda and Nix. */
  readonly hasOwnPaths: boolean;
}

const magic = '\x7fELF\x02\x01';
const [PT_LOAD, PT_DYNAMIC, PT_INTERP] = [1, 2, 3];
const [DT_NEEDED, DT_STRTAB, DT_RPATH, DT_RUNPATH] = [1, 5, 15, 29];

interface Segment {
  readonly type: number;
  readonly offset: number;
  readonly address: number;
  readonly size: number;
}

export async function elfNeeds(file: string): Promise<ElfNeeds> {
  return elfNeedsOf(await readFile(file));
}

export function elfNeedsOf(bytes: Buffer): ElfNeeds {
  if (bytes.toString('latin1', 0, magic.length) !== magic)
    return { machine: null, libraries: [], glibc: null, hasOwnPaths: false };
  const text = (at: number): string => bytes.toString('latin1', at, bytes.indexOf(0, at));
  const segments = segmentsOf(bytes);
  const values = (tag: number): number[] => dynamicValues(bytes, segments, tag);
  const [strings = 0] = values(DT_STRTAB).map((address) => offsetOf(address, segments));
  const loader = segments.find(({ type }) => type === PT_INTERP);
  const paths = [DT_RPATH, DT_RUNPATH].flatMap(values);
  return {
    machine: bytes.readUInt16LE(18),
    libraries: values(DT_NEEDED)
      .map((at) => text(strings + at))
      .filter((name) => !name.startsWith('ld-linux')),
    glibc: glibcOf(bytes),
    hasOwnPaths:
      paths.length > 0 || (loader !== undefined && !/^\/lib(64)?\/ld/.test(text(loader.offset))),
  };
}

const wordAt = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));

function segmentsOf(bytes: Buffer): Segment[] {
  return Array.from({ length: bytes.readUInt16LE(56) }, (_, i) => {
    const at = wordAt(bytes, 32) + i * bytes.readUInt16LE(54);
    return {
      type: bytes.readUInt32LE(at),
      offset: wordAt(bytes, at + 8),
      address: wordAt(bytes, at + 16),
      size: wordAt(bytes, at + 32),
    };
  });
}

function dynamicValues(bytes: Buffer, segments: readonly Segment[], tag: number): number[] {
  const { offset = 0, size = 0 } = segments.find(({ type }) => type === PT_DYNAMIC) ?? {};
  return Array.from({ length: Math.floor(size / 16) }, (_, i) => offset + 16 * i)
    .filter((at) => wordAt(bytes, at) === tag)
    .map((at) => wordAt(bytes, at + 8));
}

function offsetOf(wanted: number, segments: readonly Segment[]): number {
  const found = segments.find(
    ({ type, address, size }) => type === PT_LOAD && wanted >= address && wanted < address + size,
  );
  return found === undefined ? wanted : wanted - found.address + found.offset;
}

function glibcOf(bytes: Buffer): string | null {
  let newest: string | null = null;
  for (let at = bytes.indexOf('GLIBC_'); at !== -1; at = bytes.indexOf('GLIBC_', at + 1)) {
    const version = /^GLIBC_(\d+\.\d+)/.exec(bytes.toString('latin1', at, at + 16))?.[1];
    if (version !== undefined && isOlder(newest ?? '0', version)) newest = version;
  }
  return newest;
}
