/** Any bbolt file as the database that a program keeps beside its Raft directory. */
import type { ExternalDatabase } from '../../../external-database.ts';
import { withBoltFile } from './bolt-file.ts';
import { BucketWalk, digestBolt } from './bucket-walk.ts';
import { compareContents } from './contents.ts';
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
  digest: ({ files, path }, pace) =>
    withBoltFile(files, path, async (file) => {
      const digest = await proveNatively([file.handle], pace);
      return digest === 'refused' || digest === null
        ? digestBolt(new BucketWalk(file, pace))
        : digest;
    }),
  compare: (one, other, pace) =>
    withBoltFile(one.files, one.path, (a) =>
      withBoltFile(other.files, other.path, async (b) => {
        const digest = await proveNatively([a.handle, b.handle], pace);
        if (digest !== 'refused') return digest;
        return compareContents(new BucketWalk(a, pace), new BucketWalk(b, pace));
      }),
    ),
  rewrite: ({ files, path }, pace, target) =>
    withBoltFile(files, path, (file) => rewriteBolt(new BucketWalk(file, pace), target)),
};
