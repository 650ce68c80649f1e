/**
 * Brings an instance that holds an earlier state of another one up to date. It compares entries
 * from the ends of both logs, so that it copies only what is new.
 *
 * The copy always holds a state that the other instance has had, because entries that were
 * rewritten while they were read are not copied. So the next round continues an interrupted one.
 */
import type { Instance } from '../contracts.ts';
import { batchBytes } from '../entry-batch.ts';
import { lastCommon } from './log-match.ts';
import { metaUpdateTo } from './recovery/recover-pair.ts';
import { copySnapshot, haveSameSnapshot } from './recovery/settle-snapshots.ts';

export interface BringForwardOptions {
  /** `copy-if-other`: compares metadata and list of files. `require`: it must be the same. */
  readonly snapshot: 'copy' | 'copy-if-other' | 'require';
  /** The limit of entry bytes to copy; null for no limit. */
  readonly maxBytes: number | null;
  /** Stops between two batches. The next round continues from there. */
  readonly signal?: AbortSignal;
}

/** @returns false when the snapshot must be the same and is not, or too much is missing */
export async function bringForward(
  target: Instance,
  source: Instance,
  { snapshot, maxBytes, signal }: BringForwardOptions,
): Promise<boolean> {
  const wanted = source.state();
  if (snapshot === 'copy' || !(await haveSameSnapshot(target, source))) {
    if (snapshot === 'require') return false;
    await copySnapshot(source, target);
  }
  await target.apply({ truncate: { firstKept: wanted.firstIndex } });
  await cutToCommon(target, source);
  let bytes = 0;
  const next = target.state().lastIndex + 1n;
  for await (const batch of source.read(next, wanted.lastIndex)) {
    signal?.throwIfAborted();
    bytes += batchBytes(batch);
    if (maxBytes !== null && bytes > maxBytes) return false;
    await target.apply({ entries: { after: batch.firstIndex - 1n, batches: [batch] } });
  }
  const update = metaUpdateTo(target.state().meta, wanted.meta);
  if (update.meta !== undefined) await target.apply(update);
  return true;
}

/**
 * Truncates the target's log to what the source also holds or, if nothing, resets it to where the
 * source begins.
 */
async function cutToCommon(target: Instance, source: Instance): Promise<void> {
  const [has, wanted] = [target.state(), source.state()];
  if (has.firstIndex !== wanted.firstIndex) {
    // The source was reset to below where the target begins.
    await target.apply({ reset: wanted.firstIndex });
    return;
  }
  const to = has.lastIndex < wanted.lastIndex ? has.lastIndex : wanted.lastIndex;
  const common = await lastCommon(source, target, { from: wanted.firstIndex, to });
  if (has.lastIndex > common) await target.apply({ truncate: { lastKept: common } });
}
