/**
 * A service may hard-link its live data into a snapshot, as braft's `example/block` does. The file
 * then changes with every applied entry, and no copy of it ever equals it. Such a service recovers
 * from any mixture of later contents by replaying its log, because that is what braft sends to a
 * follower. So the storage host publishes the same snapshot again, from files of its own.
 */
import { hasCode } from '../../core/errors.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import type { FileLayer } from '../../storage/files/file-layer.ts';
import { Pacer } from '../../storage/image/rate-limit.ts';
import type { TransferOptions } from '../../storage/image/state-stream.ts';
import type { Pair } from '../../storage/replication/open-pair.ts';
import { lostSnapshotFile, requireSupported } from '../../storage/snapshots/snapshot-listing.ts';

interface Freezing {
  readonly families: FamilyRegistry;
  readonly files: FileLayer;
  readonly pair: Pair;
}

/**
 * Leaves no snapshot file on either side that another process writes.
 * @returns whether there was one
 */
export async function freezeSnapshot(
  freezing: Freezing,
  options: TransferOptions,
): Promise<boolean> {
  if (!(await isChanging(freezing))) return false;
  const { instance, engine } = freezing.pair;
  // The mirror's snapshot may be the only complete one.
  if ((await lostSnapshotFile(engine.primary, engine.mirror)) !== null) return false;
  // Beginning a snapshot aborts the one that is being written, which must not be the client's.
  if (engine.snapshots.areWritten) {
    await engine.snapshots.ended();
    // The state shows a published snapshot only once its mutation has returned.
    await instance.runExclusive(async () => {});
    await freezeSnapshot(freezing, options);
    return true;
  }
  const meta = instance.state().snapshot;
  if (meta === null) return false;
  const writer = await instance.snapshots.begin(meta);
  const { rateLimit: limit, signal, giveWay } = options;
  const pacer = new Pacer({ limit, signal, giveWay });
  let prepared;
  try {
    const reader = await instance.snapshots.latest();
    try {
      requireSupported(reader);
      for (const file of reader?.files ?? []) {
        await writer.file(file, paced(reader?.read(file.path) ?? [], { pacer, bytes: file.bytes }));
      }
    } finally {
      await reader?.close();
    }
    prepared = await writer.prepare();
  } catch (error) {
    await writer.abort().catch(() => {});
    // The client has begun a snapshot. That also solves the problem, unless it is abandoned.
    if (!hasCode(error, 'instance.closed') || signal?.aborted === true) throw error;
    await engine.snapshots.ended();
    await freezeSnapshot(freezing, options);
    return true;
  }
  try {
    await instance.apply({ snapshot: prepared });
  } catch (error) {
    // A newer snapshot was published just before this one began, and has replaced the changing one.
    if (!hasCode(error, 'snapshot.older')) throw error;
    await prepared.abort();
  }
  return true;
}

async function isChanging({ families, files, pair }: Freezing): Promise<boolean> {
  const { primary, mirror } = pair.engine;
  for (const { uris } of mirror === null ? [primary] : [primary, mirror]) {
    // The checks that follow report a side that cannot be read.
    const survey = families.familyOf(uris).surveySnapshot?.(uris, { files });
    if ((await survey?.catch(() => null))?.changing.length) return true;
  }
  return false;
}

/** At most `bytes`, the size that the file had at one moment. */
async function* paced(
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
  { pacer, bytes }: { readonly pacer: Pacer; readonly bytes: number },
): AsyncGenerator<Buffer> {
  let left = bytes;
  for await (const piece of pieces) {
    if (left <= 0) return;
    yield piece.subarray(0, left);
    left -= piece.length;
    await pacer.moved(piece.length);
  }
}
