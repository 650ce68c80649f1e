/** How a family compacts the file that `Family.externalSnapshot` names (CUT-17). */
import type { FileHandle, FileLayer } from './files/file-layer.ts';
import type { DiskWork } from './os/disk-reads.ts';

export interface DatabaseFile {
  readonly files: FileLayer;
  readonly path: string;
  /**
   * Whether the file is the unchanged result of a rewrite. A digest and a comparison then also
   * check everything else that the program needs to open the file and write to it.
   */
  readonly isCopy?: boolean;
  /**
   * The object from `newEarlyRead`. `measure` fills it, and `rewrite` checks it against the stopped
   * file. `compare` then reads only the parts that those two reads did not find alike (EQ-3).
   */
  readonly earlyRead?: object | undefined;
}

/** A callback that receives the number of bytes just read, and resolves when more may be read. */
export type Pace = (bytes: number) => Promise<void>;

export interface DatabaseDigest {
  /**
   * The digest of the database's contents. It does not depend on how they are laid out in pages.
   */
  readonly digest: string;
  readonly buckets: number;
  readonly keys: number;
}

export interface DatabaseSpace {
  /** An upper bound on the file's size after a rewrite. */
  readonly liveBytes: number;
  /** The room inside pages that a rewrite frees, and that ordinary writes soon take again. */
  readonly refilledBytes: number;
}

/** The reads of the old file that the page cache would not serve, estimated from a sample. */
export interface RewriteWork {
  /** The share of the live data that is not cached. */
  readonly coldShare: number;
  readonly copy: DiskWork;
  readonly proof: DiskWork;
  /** Null unless a scratch file makes the copy faster. */
  readonly scratch: {
    /** The size of the scratch file, and of the copy that needs room beside it. */
    readonly bytes: number;
    readonly copyBytes: number;
    readonly copy: DiskWork;
  } | null;
}

/** Whether the disk has room for a scratch file beside the copy. */
export type ScratchRoom = (sizes: {
  readonly bytes: number;
  readonly copyBytes: number;
}) => boolean;

/**
 * Measures, digests and rewrites a database that a program keeps outside the instance. No method
 * takes a lock. Each throws `data.corrupt` for a file that is damaged or missing.
 */
export interface ExternalDatabase {
  /** Returns an upper bound on the size after a rewrite. The program may be writing to the file. */
  liveBytes(file: DatabaseFile): Promise<number>;
  /**
   * Measures the live and the refilled bytes. If present, it is used instead of {@link liveBytes}.
   */
  measure?(file: DatabaseFile): Promise<DatabaseSpace>;
  /**
   * Returns an empty object in which {@link measure} records what it reads. Only this database's
   * methods can use the object.
   */
  newEarlyRead?(): object;
  /** Estimates from a sample what {@link measure} would find. Only a plan uses the estimate. */
  estimate?(file: DatabaseFile): Promise<DatabaseSpace>;
  /** A quick estimate of the bytes that a rewrite reads, which serves only to show progress. */
  sampledBytes?(file: DatabaseFile): Promise<number>;
  /**
   * Estimates a rewrite's disk reads. Null if the file is too small to matter. The program may be
   * writing to the file.
   */
  rewriteWork?(file: DatabaseFile): Promise<RewriteWork | null>;
  /**
   * Checks that the file is complete, by its header and its length only. The program may be writing
   * to the file.
   */
  requireWhole(file: DatabaseFile): Promise<void>;
  /**
   * Returns the id of the last transaction, which rises with each write of the program, and with a
   * rewrite.
   */
  lastTransaction(file: DatabaseFile): Promise<bigint>;
  digest(file: DatabaseFile, pace: Pace): Promise<DatabaseDigest>;
  /**
   * Reads both files, and returns their digest, or null if their contents differ. If present, a
   * proof uses it instead of {@link digest} on each file.
   */
  compare?(one: DatabaseFile, other: DatabaseFile, pace: Pace): Promise<DatabaseDigest | null>;
  /**
   * Writes a compacted copy of the database into `target`.
   * @param target an empty file, whose contents are durable when this resolves
   * @param hasRoom if absent, no scratch file is used
   */
  rewrite(file: DatabaseFile, pace: Pace, target: FileHandle, hasRoom?: ScratchRoom): Promise<void>;
}
