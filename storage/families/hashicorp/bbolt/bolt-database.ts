/** Any bbolt file as the database that a program keeps beside its Raft directory. */
import type {
  DatabaseDigest,
  DatabaseFile,
  ExternalDatabase,
  Pace,
} from '../../../external-database.ts';
import { withBoltFile, type BoltFile } from './bolt-file.ts';
import { BucketWalk, digestBolt } from './bucket-walk.ts';
import { compareContents } from './contents.ts';
import { CopyAudit } from './copy-audit.ts';
import { liveBytes, measureBolt } from './live-bytes.ts';
import { proveNatively } from './native-proof.ts';
import { rewriteBolt } from './rewrite-file.ts';
import { sampledBytes } from './sampled-bytes.ts';

export const boltDatabase: ExternalDatabase = {
  liveBytes: ({ files, path }) => withBoltFile(files, path, liveBytes),
  measure: ({ files, path }) => withBoltFile(files, path, measureBolt),
  sampledBytes: ({ files, path }) => withBoltFile(files, path, sampledBytes),
  requireWhole: ({ files, path }) =>
    withBoltFile(files, path, async ({ meta, handle, pages }) => {
      const found = Math.floor((await handle.size()) / meta.pageSize);
      if (found < meta.pages) throw pages.damaged(found, 'it ends before its last page');
    }),
  lastTransaction: ({ files, path }) => withBoltFile(files, path, async ({ meta }) => meta.txid),
  digest: (given, pace) =>
    forProof(given, async ({ file, isCopy, requireAccounted }) => {
      const proven = await proveNatively([file.handle], pace, [{ isCopy }]);
      if (proven !== 'refused' && proven !== null) return proven;
      const digest = await digestBolt(new BucketWalk(file, pace));
      requireAccounted();
      return digest;
    }),
  compare: (one, other, pace) => forProof(one, (a) => forProof(other, (b) => compare(a, b, pace))),
  rewrite: ({ files, path }, pace, target) =>
    withBoltFile(files, path, (file) => rewriteBolt(new BucketWalk(file, pace), target)),
};

interface Side {
  readonly file: BoltFile;
  readonly isCopy: boolean;
  /** To be called once TypeScript has read the whole file. */
  readonly requireAccounted: () => void;
}

function forProof<Result>(
  { files, path, isCopy = false }: DatabaseFile,
  read: (side: Side) => Promise<Result>,
): Promise<Result> {
  return withBoltFile(files, path, async (file) => {
    const audit = isCopy ? await CopyAudit.begin(file) : null;
    return read({ file, isCopy, requireAccounted: () => audit?.requireAccounted() });
  });
}

async function compare(a: Side, b: Side, pace: Pace): Promise<DatabaseDigest | null> {
  const ways = [{ isCopy: a.isCopy }, { isCopy: b.isCopy }];
  const proven = await proveNatively([a.file.handle, b.file.handle], pace, ways);
  if (proven !== 'refused') return proven;
  const digest = await compareContents(new BucketWalk(a.file, pace), new BucketWalk(b.file, pace));
  if (digest !== null) for (const side of [a, b]) side.requireAccounted();
  return digest;
}
