/** How a family compacts the file that `Family.externalSnapshot` names (CUT-17). */
import type { FileHandle, FileLayer } from './files/file-layer.ts';

export interface DatabaseFile {
  readonly files: FileLayer;
  readonly path: string;
}

/** Is told how many bytes were just read, and resolves when more may follow. */
export type Pace = (bytes: number) => Promise<void>;

export interface DatabaseDigest {
  /** It depends on the contents alone, and not on their pages. */
  readonly digest: string;
  readonly buckets: number;
  readonly keys: number;
}

export interface DatabaseSpace {
  /** At least the size after a rewrite. */
  readonly liveBytes: number;
  /** The room inside pages that a rewrite frees, and that ordinary writes soon take again. */
  readonly refilledBytes: number;
}

/** None takes a lock. Each throws `data.corrupt` for a file that is damaged or missing. */
export interface ExternalDatabase {
  /** At least the size after a rewrite. The program may be writing to the file. */
  liveBytes(file: DatabaseFile): Promise<number>;
  /** Used instead of {@link liveBytes} if present. */
  measure?(file: DatabaseFile): Promise<DatabaseSpace>;
  /** A quick estimate of the bytes that a rewrite reads, which serves only to show progress. */
  sampledBytes?(file: DatabaseFile): Promise<number>;
  /** Checks only its header and its length. The program may be writing to the file. */
  requireWhole(file: DatabaseFile): Promise<void>;
  /** Rises with each write of the program, and with a rewrite. */
  lastTransaction(file: DatabaseFile): Promise<bigint>;
  digest(file: DatabaseFile, pace: Pace): Promise<DatabaseDigest>;
  /** @param target an empty file, whose contents are durable when this resolves */
  rewrite(file: DatabaseFile, pace: Pace, target: FileHandle): Promise<void>;
}
