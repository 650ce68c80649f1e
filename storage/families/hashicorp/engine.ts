/**
 * Mutations of a Raft directory, in LOG-1's order. The snapshot is published first. In `boltdb`,
 * the rest is one transaction. In `wal`, a cut and the vote are one, and the entries follow.
 */
import type { DurableState, ReadOptions, SideFiles, SnapshotStorage } from '../../contracts.ts';
import type { EntryBatch } from '../../entry-batch.ts';
import type { StoreEngine } from '../../managed-instance.ts';
import type { MutationPlan } from '../../mutation-plan.ts';
import { withSideFiles } from '../../side-files.ts';
import type { RaftDirectory } from './raft-directory.ts';

export class RaftEngine implements StoreEngine {
  readonly snapshots: SnapshotStorage;
  readonly close: () => Promise<void>;
  readonly #directory: RaftDirectory;
  #state: DurableState;

  constructor(directory: RaftDirectory, close: () => Promise<void>) {
    this.snapshots = directory.snapshots;
    this.close = close;
    this.#directory = directory;
    this.#state = directory.state;
  }

  async commit(plan: MutationPlan): Promise<void> {
    const directory = this.#directory;
    const { store } = directory;
    const { next, append } = plan;
    if (plan.snapshot !== undefined) await directory.snapshots.publish(plan.snapshot);
    const isCut = (plan.resetTo ?? plan.firstKept ?? plan.lastKept) !== undefined;
    if (isCut) {
      const last = (append[0]?.firstIndex ?? next.lastIndex + 1n) - 1n;
      await store.keep({ first: next.firstIndex, last });
    }
    const early = append.length === 0 ? next.meta : (plan.earlyMeta ?? this.#state.meta);
    if (isCut || early !== this.#state.meta) directory.setMeta(early, next.firstIndex);
    for (const batch of append) await directory.append(batch);
    await directory.commit();
    if (early !== next.meta) {
      directory.setMeta(next.meta, next.firstIndex);
      await directory.commit();
    }
    this.#state = next;
  }

  noteSideFiles(found: SideFiles): void {
    this.#directory.noteSideFiles(found);
    this.#state = { ...this.#state, meta: withSideFiles(this.#state.meta, found) };
  }

  read(from: bigint, to: bigint, options: Required<ReadOptions>): AsyncIterable<EntryBatch> {
    return this.#directory.store.read(from, to, options);
  }
}
