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
  /** The highest version of the family. It is numbered too. */
  readonly version: string;
  /** Step 1. @throws if the library cannot hold the snapshot */
  describe(place: SnapshotsPlace, record: SnapshotRecord): Promise<void>;
  /** Step 3, unless it is done. */
  move(place: SnapshotsPlace, record: SnapshotRecord): Promise<void>;
  /** @param how.moving the snapshot's record, before step 4 */
  open(
    place: SnapshotsPlace,
    how: { readonly readOnly: boolean; readonly moving: SnapshotRecord | null },
  ): Promise<LibrarySnapshots>;
}

/** A mutation's snapshot is durable before the transaction with its other parts (LOG-1). */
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
