/**
 * The native addon (`native/`, in Rust) does bulk work on a megabyte of entries in one call. It is
 * optional: where it is missing, the TypeScript beside each call does the same, and any input that
 * the addon refuses is checked again there, so that both give the same errors. `npm run
 * build:native` builds it; a packed release includes it for x64 Linux with glibc.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

import { switchValue } from '../../core/text/switch-value.ts';

import { messageOf } from '../../core/errors.ts';

export interface WantedRun {
  /** In the file. */
  readonly position: number;
  readonly firstIndex: bigint;
  /** Below 2^32. */
  readonly maxCount: number;
  /** As in ReadOptions. */
  readonly statesPayloads: boolean;
  readonly hashesLeaves: boolean;
}

/** Whole entries at the beginning of the bytes that were read. */
export interface NativeRun {
  readonly count: number;
  /**
   * The offset of each entry and the end of the last; `crcCount` CRC-32C values of payloads; and,
   * if requested, the hashes of the digest's complete leaves among the entries.
   */
  readonly numbers: Uint32Array;
  /** The number of CRC-32C values in `numbers`. 0 if any entry has another type of checksum. */
  readonly crcCount: number;
  /** Whether the CRC-32C values were compared with the payloads. */
  readonly checked: boolean;
  /** As in EntryBatch. */
  readonly oneTerm: boolean;
  readonly plainNoOps: boolean;
  readonly hasConfiguration: boolean;
}

/** Where a record begins in an open file. */
export interface RecordPlace {
  readonly file: number;
  readonly position: number;
}

/** Records that are equal in two segments; the bytes are those of canonical entries. */
export interface EqualRecords {
  readonly count: number;
  readonly bytes: number;
  /** The concatenated hashes of the digest's complete leaves among the records. */
  readonly leaves: Uint8Array;
  /** The bytes before the first leaf that begins there, and after the last leaf that ends there. */
  readonly head: Uint8Array;
  readonly tail: Uint8Array;
  /** The positions at which the term changes, and the new terms. */
  readonly termsFrom: Uint32Array;
  readonly terms: BigInt64Array;
  /** Payloads of CONFIGURATION entries, not parsed. */
  readonly configurations: readonly Uint8Array[];
}

/** The start and the end of each of several pieces of a buffer. */
export type Spans = Uint32Array;

interface BoltSource {
  readonly descriptor: number;
  /** As in DatabaseFile. */
  readonly isCopy: boolean;
}

/** The threads that read bbolt files for a proof. Wait for each call before the next. */
export interface BoltProof {
  /** Compares and hashes about a megabyte. Null for a refusal. */
  step(): Promise<{
    /** The bytes of the leaves that the step has covered, in all files. */
    readonly read: number;
    readonly isDifferent: boolean;
    /** Present once the files have been read to their ends, and the counts are valid then. */
    readonly digest?: string;
    readonly buckets: number;
    readonly keys: number;
  } | null>;
  close(): Promise<void>;
}

/** What native/src/lib.rs exports; counts are -1, and numbers 0, for a refusal. */
export interface NativePart {
  /**
   * Fills `target` from an open file, and makes canonical entries of the whole records there. Null
   * for a refusal: `target` is then unusable.
   */
  readonly readRecords: (
    file: number,
    target: Uint8Array,
    wanted: WantedRun,
  ) => Promise<NativeRun | null>;
  /**
   * Reads records of two segments, checks them and compares them, up to the first that differs or
   * that has to be checked in TypeScript. Null for a refusal.
   */
  readonly compareRecords: (
    one: RecordPlace,
    other: RecordPlace,
    firstIndex: bigint,
    maxCount: number,
  ) => Promise<EqualRecords | null>;
  /**
   * The whole entries that a frame of an image stores, with the hashes of their leaves. `target` is
   * filled with the content of what is stored packed. Null for a refusal.
   */
  readonly decodeEntries: (
    stored: Uint8Array,
    target: Uint8Array | null,
    storedCrc: number,
    payloadCrcs: boolean,
  ) => Promise<NativeRun | null>;
  readonly copyRecords: (
    bytes: Uint8Array,
    offsets: Uint32Array,
    /** The payloads' checksums. If empty, they are computed. */
    crcs: Uint32Array,
    target: Uint8Array,
  ) => boolean;
  readonly parseCanonical: (bytes: Uint8Array, firstIndex: bigint, offsets: Uint32Array) => number;
  /**
   * Appends the entries at `spans` to `target` in canonical form, up to the first that does not
   * fit, has another term, or has to be checked in TypeScript. Returns their number.
   * @param ends receives the end of each in `target`
   */
  readonly gatherEntries: (
    store: 'boltdb' | 'wal',
    source: Uint8Array,
    spans: Spans,
    nextIndex: bigint,
    term: bigint,
    target: Uint8Array,
    at: number,
    ends: Uint32Array,
  ) => number;
  /** Fills each span with an entry of raft-wal, or an item of raft-boltdb in that time format. */
  readonly encodeEntries: (
    form: 'wal' | 'long' | 'short' | 'none',
    bytes: Uint8Array,
    offsets: Uint32Array,
    target: Uint8Array,
    spans: Spans,
  ) => boolean;
  readonly copySpans: (source: Uint8Array, from: Spans, target: Uint8Array, to: Spans) => boolean;
  /** Writes the digested form of the bbolt leaves at `starts`, and returns its bytes. */
  readonly listKeys: (source: Uint8Array, starts: Uint32Array, target: Uint8Array) => number;
  /** Begins to read these open bbolt files. Null if threads or a SHA-256 are not to be had. */
  readonly proveBolt: (files: readonly BoltSource[]) => BoltProof | null;
  /** The concatenated hashes of the digest's leaves between the bounds. Null for a refusal. */
  readonly hashLeaves: (bytes: Uint8Array, bounds: Uint32Array) => Promise<Uint32Array | null>;
  /** Null if this build of Node does not export OpenSSL. Wait for each `add` before the next. */
  readonly newSha256: () => { add(bytes: Uint8Array): Promise<void>; hex(): string } | null;
  readonly Crc64: new () => { add(bytes: Uint8Array): void; hex(): string };
  readonly crc32c: (bytes: Uint8Array) => number;
  /** Bytes of `target` that are used; 0 where packing gains little. */
  readonly pack: (content: Uint8Array, target: Uint8Array) => Promise<number>;
  readonly roomForPacked: (contentBytes: number) => number;
  readonly unpack: (packed: Uint8Array, target: Uint8Array) => boolean;
}

/** `INTERFACE_VERSION` in native/src/lib.rs. */
const interfaceVersion = 13;

/** Set this to `off` for a comparison, or to work around a problem. */
const variable = 'QUORUMSHIFT_NATIVE';

const platform = `${process.platform}-${process.arch}`;

interface Loaded {
  readonly part: NativePart | null;
  /** Why it is missing; null when it is there. */
  readonly missing: string | null;
}

const loaded = load();

/** Null if TypeScript does the work instead. */
export const nativePart = loaded.part;

/** Why there is no {@link nativePart}; null when it is there. */
export const nativePartMissing = loaded.missing;

/**
 * Room for the entry offsets that the native addon returns, enough for 1 MiB of the smallest
 * entries. Input with more entries is handled in TypeScript.
 */
export const offsetRoom = new Uint32Array(44 * 1024);

/** Where scripts/build-native.mjs puts a file for this platform. */
export function nativeFile(ending: string): string {
  return fileURLToPath(new URL(`../../native/${platform}${ending}`, import.meta.url));
}

function load(): Loaded {
  const without = (missing: string): Loaded => ({ part: null, missing });
  if (switchValue(variable, process.env[variable]) === false)
    return without(`${variable}=off is set`);
  const path = nativeFile('.node');
  if (!existsSync(path)) return without(`this installation has no native addon for ${platform}`);
  try {
    const part = createRequire(import.meta.url)(path) as NativePart & {
      readonly INTERFACE_VERSION: number;
    };
    if (part.INTERFACE_VERSION === interfaceVersion) return { part, missing: null };
    return without('the native addon is from another release ("npm run build:native" rebuilds it)');
  } catch (error) {
    return without(`the native addon cannot be loaded: ${messageOf(error)}`);
  }
}
