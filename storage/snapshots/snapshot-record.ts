/** An engine's record of a snapshot whose files are stored beside the database. */
import type { SnapshotFile, SnapshotMeta } from '../contracts.ts';

export interface StoredSnapshotFile extends SnapshotFile {
  readonly crc32: number;
}

export interface SnapshotRecord {
  readonly id: number;
  readonly meta: SnapshotMeta;
  readonly files: readonly StoredSnapshotFile[];
}
