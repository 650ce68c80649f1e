/**
 * The format of a database that a Raft process opens itself. Its library writes the snapshots, so
 * they are in that library's layout, and no record names them. The conversion copies nothing:
 *
 * 1. The library's description is written into the snapshot's tree, where nothing reads it yet.
 * 2. One write changes the format, and keeps the `snapshot` record.
 * 3. The tree is renamed.
 * 4. One write removes the record.
 *
 * Each step is durable before the next. After step 2, every opening for writing completes the rest,
 * a reader uses the tree wherever it is, and a Raft process refuses the database until step 4.
 */
import type { PreparedSnapshot, SnapshotMeta, SnapshotStorage } from '../contracts.ts';
import type { FileLayer } from '../files/file-layer.ts';
import type { StoreEngine } from '../managed-instance.ts';
import type { SnapshotRecord } from '../snapshots/snapshot-record.ts';

export interface LibrarySnapshots extends SnapshotStorage {
  readonly currentMeta: SnapshotMeta | null;
  publish(prepared: PreparedSnapshot): Promise<void>;
}

/** The instance's directory of snapshots. */
export interface SnapshotsPlace {
  readonly files: FileLayer;
  readonly directory: string;
}

export interface ProcessLayout {
  /**
   * The format version of a database in this layout, which is the family's highest. Its chunks are
   * numbered, as in a database of the family's `numberedVersion`.
   */
  readonly version: string;
  /**
   * Writes the library's description of the snapshot into its tree (step 1 of the conversion).
   * @throws if the library cannot hold the snapshot
   */
  describe(place: SnapshotsPlace, record: SnapshotRecord): Promise<void>;
  /** Renames the snapshot's tree to the library's name for it, unless that is done (step 3). */
  move(place: SnapshotsPlace, record: SnapshotRecord): Promise<void>;
  /**
   * Opens the snapshots that are stored in the library's layout.
   * @param how.moving the snapshot's record while a conversion has not yet removed it (step 4)
   */
  open(
    place: SnapshotsPlace,
    how: { readonly readOnly: boolean; readonly moving: SnapshotRecord | null },
  ): Promise<LibrarySnapshots>;
}

/**
 * Wraps an engine so that it keeps its snapshots in the library's layout. A mutation's snapshot is
 * durable before the transaction with its other parts (LOG-1).
 */
export function withLibrarySnapshots(
  engine: StoreEngine,
  snapshots: LibrarySnapshots,
): StoreEngine {
  return {
    snapshots,
    commit: async ({ snapshot, ...rest }) => {
      if (snapshot !== undefined) await snapshots.publish(snapshot);
      await engine.commit(rest);
    },
    read: (...given) => engine.read(...given),
    close: () => engine.close(),
  };
}
