/** A durable state as a stream of sections: what every pass over one yields. */
import type { FileOrigin, RaftMeta, SnapshotFile, SnapshotMeta } from '../contracts.ts';
import type { EntryBatch } from '../entry-batch.ts';
import type { DigestedFile } from './digest/digest-tree.ts';

/** What a whole stream held; compared with what was received. */
export interface StateCounts {
  readonly entries: number;
  /** Canonical bytes, headers included. */
  readonly entryBytes: number;
  readonly files: number;
  readonly fileBytes: number;
}

/** The digest of one state, hexadecimal, with what a comparison needs to find a difference. */
export interface StateDigest {
  readonly root: string;
  /** The root by digest version 1, if the snapshot has unlisted files and so it differs. */
  readonly rootOfVersion1?: string;
  readonly parts: { readonly log: string; readonly meta: string; readonly snapshot: string };
  readonly range: { readonly firstIndex: bigint; readonly lastIndex: bigint };
  readonly detail: StateDetail;
}

export type StateSection =
  | { readonly kind: 'range'; readonly firstIndex: bigint; readonly lastIndex: bigint }
  | { readonly kind: 'meta'; readonly meta: RaftMeta }
  | { readonly kind: 'entries'; readonly batch: EntryBatch }
  | { readonly kind: 'snapshot'; readonly meta: SnapshotMeta | null }
  | { readonly kind: 'file'; readonly file: SnapshotFile; readonly origin?: FileOrigin }
  | { readonly kind: 'fileBytes'; readonly bytes: Buffer }
  | { readonly kind: 'end'; readonly counts: StateCounts; readonly digest: StateDigest };

export type StateStream = AsyncIterable<StateSection>;

export interface StateDetail {
  /** Node hashes; node 0 holds the first index. */
  readonly nodes: readonly Buffer[];
  readonly meta: RaftMeta;
  readonly snapshot: SnapshotMeta | null;
  readonly files: readonly DigestedFile[];
}
