/**
 * Frees the unreachable pages of bbolt files in place (SPACE-5).
 *
 * A file is synced first, because a power loss could otherwise bring back a meta page that reaches
 * a hole. Any subset of the holes is then a valid state, so an interrupted trim is just repeated.
 */
import { setTimeout as delay } from 'node:timers/promises';

import { fail } from '../../../../core/errors.ts';
import { bytesText } from '../../../../core/text/amount-text.ts';
import type { Pace } from '../../../external-database.ts';
import { allocatedBytes } from '../../../files/disk-usage.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { ByteRange, FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { lockInstance } from '../../../files/instance-lock.ts';
import { isOutOfSpace } from '../../../files/system-errors.ts';
import { noHolesText, type TrimmedFile, type TrimOptions } from '../../../trimming.ts';
import { BoltFile, withBoltFile } from '../bbolt/bolt-file.ts';
import { BucketWalk, digestBolt } from '../bbolt/bucket-walk.ts';
import { occupiedBytes } from '../bbolt/live-bytes.ts';
import { maskedFile } from './masked-file.ts';
import { unreachableRanges } from './unreachable-pages.ts';

interface HeldFile {
  readonly path: string;
  readonly handle: FileHandle;
}

/** Some file systems count freed blocks only after their next commit, which ZFS makes every 5 s. */
const commitMs = 6_000;
const pollMs = 250;

/** Other writers hide a smaller gain. */
const measurableBytes = 4 * 2 ** 20;

/** With this much free, it does not matter whether other writers have hidden the gain. */
const ampleBytes = 2 ** 30;

/** About what a trim would free. The files may be in use. @throws `data.corrupt` */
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
  { pace = async () => {}, confirm }: TrimOptions = {},
): Promise<TrimmedFile[]> {
  const releases: (() => Promise<void>)[] = [];
  try {
    const held: HeldFile[] = [];
    for (const path of paths) held.push(await hold(files, path, releases));
    const checked = new Map<HeldFile, ByteRange[]>();
    for (const file of held) checked.set(file, await provenHoles(file, pace));
    await confirm?.();
    const trimmed: TrimmedFile[] = [];
    const failures: unknown[] = [];
    // Another writer may take what a small file gives up, and the next file may free much more.
    for (const [file, holes] of checked) {
      await punchAndMeasure(files, file, holes).then(
        (one) => trimmed.push(one),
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

/** A mistake would damage the only copy, so the database is first read as it will be afterwards. */
async function provenHoles({ path, handle }: HeldFile, pace: Pace): Promise<ByteRange[]> {
  await handle.sync();
  const holes = await unreachableRanges(await BoltFile.of(handle, path), pace);
  const digestOf = async (view: FileHandle): Promise<string> =>
    (await digestBolt(new BucketWalk(await BoltFile.of(view, path), pace))).digest;
  if ((await digestOf(handle)) === (await digestOf(maskedFile(handle, holes)))) return holes;
  throw refusal(path, 'it would read differently without its free pages');
}

async function punchAndMeasure(
  files: FileLayer,
  file: HeldFile,
  holes: readonly ByteRange[],
): Promise<TrimmedFile> {
  const { path } = file;
  const unused = async (): Promise<number> =>
    (await files.diskSpace?.(path))?.unusedBytes ?? Infinity;
  const [bytesBefore, unusedBefore] = [await allocatedBytes(files, [path]), await unused()];
  await punch(file, holes);
  const bytesAfter = await allocatedBytes(files, [path]);
  const released = bytesBefore - bytesAfter;
  if (released < measurableBytes) return { path, bytesBefore, bytesAfter };
  const expected = Math.min(unusedBefore + released / 2, released + ampleBytes);
  for (let ms = 0; (await unused()) < expected; ms += pollMs) {
    if (ms >= commitMs) {
      const reason = `it gave up ${bytesText(released)}, but a snapshot, a reflink or another writer holds that space`;
      throw refusal(path, reason);
    }
    await delay(pollMs);
  }
  return { path, bytesBefore, bytesAfter };
}

/** Splitting an extent can need a block, so the longest holes go first, and make room. */
async function punch({ path, handle }: HeldFile, holes: readonly ByteRange[]): Promise<void> {
  if (handle.punchHole === undefined) throw refusal(path, noHolesText);
  const postponed: ByteRange[] = [];
  for (const hole of holes.toSorted((a, b) => b.end - b.start - (a.end - a.start))) {
    await handle.punchHole(hole).catch((error: unknown) => {
      if (!isOutOfSpace(error))
        throw isErrno(error, 'ENOTSUP') ? refusal(path, noHolesText) : error;
      postponed.push(hole);
    });
  }
  await handle.sync();
  for (const hole of postponed) await handle.punchHole(hole);
  if (postponed.length > 0) await handle.sync();
}

function refusal(path: string, reason: string): Error {
  return fail('trim.failed', { path, reason });
}
