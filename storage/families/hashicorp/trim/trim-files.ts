/**
 * Frees the unreachable pages of bbolt files in place (SPACE-5).
 *
 * A file is synced first, because a power loss could otherwise bring back a meta page that reaches
 * a hole. Any subset of the holes is then a valid state, so an interrupted trim is just repeated.
 */
import type { Pace } from '../../../external-database.ts';
import { allocatedBytes } from '../../../files/disk-usage.ts';
import type { FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { lockInstance } from '../../../files/instance-lock.ts';
import type { TrimmedFile, TrimOptions } from '../../../trimming.ts';
import { BoltFile, withBoltFile } from '../bbolt/bolt-file.ts';
import { BucketWalk, digestBolt } from '../bbolt/bucket-walk.ts';
import { occupiedBytes } from '../bbolt/live-bytes.ts';
import { maskedFile } from './masked-file.ts';
import { punchAndMeasure, refusal, type HeldFile } from './punch-holes.ts';
import { judgeGain, lastCommitNote } from './trim-forecast.ts';
import { surveyPages, type PageSurvey } from './unreachable-pages.ts';

/** Estimates the bytes of the free pages. The files may be in use. @throws `data.corrupt` */
export async function trimmableBytes(files: FileLayer, paths: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const path of paths) {
    const occupied = await withBoltFile(files, path, occupiedBytes);
    bytes += Math.max(0, (await allocatedBytes(files, [path])) - occupied);
  }
  return bytes;
}

/**
 * Changes no file unless all pass the checks, and holds bbolt's exclusive lock on each meanwhile.
 * @throws `instance.locked`, `data.corrupt`, `trim.failed`
 */
export async function trimFiles(
  files: FileLayer,
  paths: readonly string[],
  { pace = async () => {}, confirm, areOldCopies = false }: TrimOptions = {},
): Promise<TrimmedFile[]> {
  const releases: (() => Promise<void>)[] = [];
  try {
    const held: HeldFile[] = [];
    for (const path of paths) held.push(await hold(files, path, releases));
    const checked: (HeldFile & PageSurvey)[] = [];
    for (const file of held) checked.push({ ...file, ...(await provenHoles(file, pace)) });
    await confirm?.();
    const { refusal: loss } = await judgeGain(files, checked, areOldCopies ? paths : []);
    if (loss !== null) throw refusal(loss.path, loss.reason);
    const trimmed: TrimmedFile[] = [];
    const failures: unknown[] = [];
    // Another writer may take what a small file gives up, and the next file may free much more.
    for (const file of checked) {
      const note = areOldCopies ? null : lastCommitNote(file);
      await punchAndMeasure(files, file, file.holes).then(
        (one) => trimmed.push({ ...one, ...(note !== null && { note }) }),
        (error: unknown) => failures.push(error),
      );
    }
    if (failures.length > 0) throw failures[0];
    return trimmed;
  } finally {
    await Promise.all(releases.map((release) => release()));
  }
}

async function hold(
  files: FileLayer,
  path: string,
  releases: (() => Promise<void>)[],
): Promise<HeldFile> {
  const before = await files.stat(path);
  if (before?.kind !== 'file') throw refusal(path, 'it is not a regular file');
  if ((before.links ?? 1) > 1) throw refusal(path, 'it has a second hard link');
  const action = 'trim';
  const lock = await lockInstance(files, { instance: path, path, kind: 'exclusive', action });
  releases.push(() => lock.release());
  const handle = await files.open(path, 'read-write');
  releases.push(() => handle.close());
  if ((await files.stat(path))?.inode === before.inode) return { path, handle };
  throw refusal(path, 'it was replaced while it was opened');
}

/**
 * Finds the ranges that can be freed. A mistake would damage the only copy, so the database is
 * first read as it will be afterwards.
 */
async function provenHoles({ path, handle }: HeldFile, pace: Pace): Promise<PageSurvey> {
  await handle.sync();
  const survey = await surveyPages(await BoltFile.of(handle, path), pace);
  const digestOf = async (view: FileHandle): Promise<string> =>
    (await digestBolt(new BucketWalk(await BoltFile.of(view, path), pace))).digest;
  if ((await digestOf(handle)) === (await digestOf(maskedFile(handle, survey.holes))))
    return survey;
  throw refusal(path, 'it would read differently without its free pages');
}
