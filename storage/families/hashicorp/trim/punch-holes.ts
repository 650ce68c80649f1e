/** Punches the holes of a trim, and checks that the disk gains their blocks (SPACE-5). */
import { setTimeout as delay } from 'node:timers/promises';

import { fail } from '../../../../core/errors.ts';
import { bytesText } from '../../../../core/text/amount-text.ts';
import { allocatedBytes } from '../../../files/disk-usage.ts';
import { isErrno } from '../../../files/durable-files.ts';
import type { ByteRange, DiskSpace, FileHandle, FileLayer } from '../../../files/file-layer.ts';
import { isOutOfSpace } from '../../../files/system-errors.ts';
import { noHolesText, type TrimmedFile } from '../../../trimming.ts';

export interface HeldFile {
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

/** A trial punches ranges of at most this size. It cannot judge a file that releases less. */
const pieceBytes = 2 ** 20;

/** Tries a few holes first where the gain cannot be predicted. @throws `trim.failed` */
export async function punchAndMeasure(
  files: FileLayer,
  file: HeldFile,
  holes: readonly ByteRange[],
): Promise<TrimmedFile> {
  const { path, handle } = file;
  const space = async (): Promise<DiskSpace> =>
    (await files.diskSpace?.(path)) ?? { freeBytes: Infinity, unusedBytes: Infinity };
  const { keepsExtents = false, reserve } = await space();
  if (keepsExtents) await handle.syncFileSystem?.();
  const [bytesBefore, before] = [await allocatedBytes(files, [path]), await space()];
  const releasedBytes = async (): Promise<number> =>
    bytesBefore - (await allocatedBytes(files, [path]));
  const requireGain = async (
    isEnough: (now: DiskSpace) => boolean,
    cause: string,
  ): Promise<void> => {
    if (keepsExtents) await handle.syncFileSystem?.();
    for (let ms = 0; !isEnough(await space()); ms += pollMs) {
      if (ms >= commitMs || keepsExtents)
        throw refusal(path, `it gave up ${bytesText(await releasedBytes())}, but ${cause}`);
      await delay(pollMs);
    }
  };
  const holder = keepsExtents
    ? 'btrfs keeps a whole extent while a part of it is in use or in a snapshot'
    : 'a snapshot, a reflink or another writer holds that space';

  // A default reserve does not explain why no block is available, so it may be larger.
  const mayOweMore = reserve?.isAssumed === true && reserve.owedBytes === 0;
  const tried = keepsExtents || mayOweMore ? await punchTrial(file, holes, releasedBytes) : 0;
  if (tried >= pieceBytes && keepsExtents)
    await requireGain((now) => now.unusedBytes >= before.unusedBytes + tried / 4, holder);
  if (tried >= pieceBytes && mayOweMore)
    await requireGain(
      (now) => now.freeBytes > 0,
      'the reserve for root has taken that space; run "quorumshift trim <directory>" as root, which can read the size of the reserve',
    );

  await punch(file, holes);
  const released = await releasedBytes();
  const expected = Math.min(before.unusedBytes + released / 2, released + ampleBytes);
  if (released >= measurableBytes) await requireGain((now) => now.unusedBytes >= expected, holder);
  return { path, bytesBefore, bytesAfter: bytesBefore - released };
}

/** Punches until a measurable amount is released, because some ranges may be holes already. */
async function punchTrial(
  file: HeldFile,
  holes: readonly ByteRange[],
  releasedBytes: () => Promise<number>,
): Promise<number> {
  for (const { start, end } of longestFirst(holes)) {
    for (let at = start; at < end; at += pieceBytes) {
      await punchOne(file, { start: at, end: Math.min(end, at + pieceBytes) });
      if ((await releasedBytes()) >= measurableBytes) break;
    }
    if ((await releasedBytes()) >= measurableBytes) break;
  }
  await file.handle.sync();
  return releasedBytes();
}

async function punch(file: HeldFile, holes: readonly ByteRange[]): Promise<void> {
  const { handle } = file;
  const postponed: ByteRange[] = [];
  for (const hole of longestFirst(holes)) if (!(await punchOne(file, hole))) postponed.push(hole);
  await handle.sync();
  for (const hole of postponed) await handle.punchHole?.(hole);
  if (postponed.length > 0) await handle.sync();
}

/** Sorts the holes to make room early, because splitting an extent can need a block. */
function longestFirst(holes: readonly ByteRange[]): ByteRange[] {
  return holes.toSorted((a, b) => b.end - b.start - (a.end - a.start));
}

/** @returns false if the disk has no room for that */
async function punchOne({ path, handle }: HeldFile, hole: ByteRange): Promise<boolean> {
  if (handle.punchHole === undefined) throw refusal(path, noHolesText);
  try {
    await handle.punchHole(hole);
    return true;
  } catch (error) {
    if (isOutOfSpace(error)) return false;
    throw isErrno(error, 'ENOTSUP') ? refusal(path, noHolesText) : error;
  }
}

export function refusal(path: string, reason: string): Error {
  return fail('trim.failed', { path, reason });
}
