/** One file of a proof, with the audit that a copy gets. */
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { BoltFile } from './bolt-file.ts';
import { BucketWalk, digestBolt } from './bucket-walk.ts';
import { CopyAudit } from './copy-audit.ts';

export interface Side {
  readonly file: BoltFile;
  readonly isCopy: boolean;
  /** To be called once the whole file has been read. */
  readonly requireAccounted: () => void;
}

/** @throws `data.corrupt` */
export async function sideOf(file: BoltFile, isCopy: boolean): Promise<Side> {
  const audit = isCopy ? await CopyAudit.begin(file) : null;
  return { file, isCopy, requireAccounted: () => audit?.requireAccounted() };
}

/** @throws `data.corrupt` */
export async function digestSide(side: Side, pace: Pace): Promise<DatabaseDigest> {
  const digest = await digestBolt(new BucketWalk(side.file, pace));
  side.requireAccounted();
  return digest;
}
