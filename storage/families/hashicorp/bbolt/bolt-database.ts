/** Any bbolt file as the database that a program keeps beside its Raft directory. */
import { hasCode } from '../../../../core/errors.ts';
import { ownMemory } from '../../../bulk/buffer-pool.ts';
import type {
  DatabaseDigest,
  DatabaseFile,
  ExternalDatabase,
  Pace,
  ScratchRoom,
} from '../../../external-database.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { isOutOfSpace } from '../../../files/system-errors.ts';
import { withBoltFile, type BoltFile } from './bolt-file.ts';
import { BucketWalk } from './bucket-walk.ts';
import { compareContents } from './contents.ts';
import { digestInThread } from './digest-thread.ts';
import { FileOrderWalk } from './file-order-walk.ts';
import { liveBytes, measureBolt } from './live-bytes.ts';
import { PageList, pageListOf } from './page-list.ts';
import { maxSkippedPages } from './page-reader.ts';
import { digestSide, sideOf, type Side } from './proof-side.ts';
import { planReads } from './read-plan.ts';
import { rewriteBolt } from './rewrite-file.ts';
import { sampledBytes } from './sampled-bytes.ts';
import { sampledSpace } from './sampled-space.ts';
import { SummaryWalk } from './summary-walk.ts';

export const boltDatabase: ExternalDatabase = {
  liveBytes: ({ files, path }) => withBoltFile(files, path, liveBytes),
  measure: (given) =>
    withBoltFile(given.files, given.path, (file) => measureBolt(file, pageListOf(given))),
  newEarlyRead: () => new PageList(),
  estimate: ({ files, path }) => withBoltFile(files, path, sampledSpace),
  sampledBytes: ({ files, path }) => withBoltFile(files, path, sampledBytes),
  requireWhole: ({ files, path }) =>
    withBoltFile(files, path, async ({ meta, handle, pages }) => {
      const found = Math.floor((await handle.size()) / meta.pageSize);
      if (found < meta.pages) throw pages.damaged(found, 'it ends before its last page');
    }),
  lastTransaction: ({ files, path }) => withBoltFile(files, path, async ({ meta }) => meta.txid),
  digest: (given, pace) => forProof(given, (side) => digestSide(side, pace)),
  compare: async (one, other, pace) => {
    const withBoth = <Result>(read: (a: Side, b: Side, pace: Pace) => Promise<Result>) =>
      forProof(one, (a) => forProof(other, (b) => read(a, b, pace)));
    const list = pageListOf(other);
    const proven = await withBoth(async (a, b) => {
      if (await list?.isConfirmedFor(other))
        return compareSummaries(
          a,
          new SummaryWalk(b.file, pace, { gap: maxSkippedPages, list }),
          pace,
        );
      const plan = b.isCopy ? null : await planReads(b.file);
      if (plan?.provesInFileOrder !== true) return null;
      return compareSummaries(a, new SummaryWalk(b.file, pace, plan), pace);
    });
    // Both files are opened again, because an audit cannot continue after it has thrown.
    return proven ?? withBoth(compareByKey);
  },
  rewriteWork: ({ files, path }) => withBoltFile(files, path, planReads),
  rewrite: (given, pace, target, hasRoom) =>
    withBoltFile(given.files, given.path, async (file) => {
      const { files } = given;
      await pageListOf(given)?.confirm(given, file);
      const isDone = hasRoom && (await rewriteSorted(file, { files, pace, target, hasRoom }));
      if (isDone !== true) await rewriteBolt(new BucketWalk(file, pace), target);
    }),
};

function forProof<Result>(
  { files, path, isCopy = false }: DatabaseFile,
  read: (side: Side) => Promise<Result>,
): Promise<Result> {
  return withBoltFile(files, path, async (file) => read(await sideOf(file, isCopy)));
}

/**
 * Returns the digest if the summaries prove the files equal, and otherwise null. A walk by key then
 * decides, and names any damage.
 */
async function compareSummaries(
  a: Side,
  other: SummaryWalk,
  pace: Pace,
): Promise<DatabaseDigest | null> {
  try {
    const digest = await compareContents(new BucketWalk(a.file, pace), other);
    if (digest !== null) a.requireAccounted();
    return digest;
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return null;
    throw error;
  }
}

/**
 * The smallest copy that is digested in a thread. For a smaller copy, starting a thread and
 * compiling its code cost more than it saves.
 */
const minThreadBytes = 64 * 1024 * 1024;

async function compareByKey(a: Side, b: Side, pace: Pace): Promise<DatabaseDigest | null> {
  const { handle, pages } = a.file;
  if (
    a.isCopy &&
    handle.descriptor !== undefined &&
    pages.pages * pages.pageSize >= minThreadBytes
  ) {
    const job = { descriptor: handle.descriptor, path: pages.path };
    return equalDigest([(own) => digestInThread(job, own), (own) => digestSide(b, own)], pace);
  }
  const digest = await compareContents(new BucketWalk(a.file, pace), new BucketWalk(b.file, pace));
  if (digest !== null) for (const side of [a, b]) side.requireAccounted();
  return digest;
}

/** Digests both sides at once, and ends both if either fails. `pace` gets one call at a time. */
async function equalDigest(
  sides: readonly ((pace: Pace) => Promise<DatabaseDigest>)[],
  pace: Pace,
): Promise<DatabaseDigest | null> {
  const failure = new AbortController();
  let turn = Promise.resolve();
  const shared: Pace = (bytes) => {
    failure.signal.throwIfAborted();
    return (turn = turn.then(() => pace(bytes)));
  };
  const [one, other] = await Promise.all(
    sides.map((digest) => digest(shared).catch((error: unknown) => failure.abort(error))),
  );
  failure.signal.throwIfAborted();
  return one !== undefined && one.digest === other?.digest ? one : null;
}

/** The memory for sorting. With more, the agent would exceed 250 MB. */
const sortingBytes = 16 * 1024 * 1024;

/**
 * Rewrites the file by reading it in file order. Returns false if the file must be read by key
 * instead. The target is then empty.
 */
async function rewriteSorted(
  file: BoltFile,
  how: { files: FileLayer; pace: Pace; target: FileHandle; hasRoom: ScratchRoom },
): Promise<boolean> {
  const { files, pace, target, hasRoom } = how;
  const plan = await planReads(file);
  if (plan?.scratch == null || !hasRoom(plan.scratch)) return false;
  const scratch = await files.openScratch?.(file.pages.path);
  if (scratch == null) return false;
  try {
    const memory = ownMemory(sortingBytes);
    await rewriteBolt(new FileOrderWalk(file, pace, { ...plan, scratch, memory }), target);
    return true;
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    await target.truncate(0);
    return false;
  } finally {
    await scratch.close();
  }
}
