/** Predicts what the owner of BoltDB files gains from a trim (SPACE-5). */
import { hasCode, messageOf } from '../../../../core/errors.ts';
import { ampleBytes } from '../../../../core/migration/space-budget.ts';
import { bytesText } from '../../../../core/text/amount-text.ts';
import { allocatedBytes } from '../../../files/disk-usage.ts';
import type { FileLayer, RootReserve } from '../../../files/file-layer.ts';
import type { TrimForecast, TrimmableFiles } from '../../../trimming.ts';
import { BoltFile, withBoltFile } from '../bbolt/bolt-file.ts';
import { occupiedBytes } from '../bbolt/live-bytes.ts';
import { surveyPages, type PageSurvey } from './unreachable-pages.ts';

export interface SurveyedFile extends Omit<PageSurvey, 'holes'> {
  readonly path: string;
}

/** An ordinary commit replaces less than this. */
const largeCommitBytes = 4 * 2 ** 20;

/** Predicts a trim of files that may be in use. @throws `data.corrupt` */
export async function forecast(
  files: FileLayer,
  { current, old }: TrimmableFiles,
): Promise<TrimForecast> {
  const surveyed: SurveyedFile[] = [];
  for (const path of [...current, ...old]) {
    try {
      surveyed.push({ path, ...(await withBoltFile(files, path, surveyInUse)) });
    } catch (error) {
      if (old.includes(path)) continue;
      if (hasCode(error, 'trim.failed')) return { bytes: 0, limits: [messageOf(error)] };
      throw error;
    }
  }
  const { bytes, refusal } = await judgeGain(files, surveyed, old);
  const limits = surveyed.flatMap((one) =>
    old.includes(one.path) ? [] : (lastCommitNote(one) ?? []),
  );
  return refusal === null ? { bytes, limits } : { bytes: 0, limits: [refusal.reason, ...limits] };
}

/** Surveys a file, or only estimates its newest tree if a commit comes in between. */
async function surveyInUse(file: BoltFile): Promise<Omit<PageSurvey, 'holes'>> {
  const survey = surveyPages(file, async () => {});
  await survey.catch(() => {});
  const now = await BoltFile.of(file.handle, file.pages.path);
  if (now.meta.txid === file.meta.txid) return survey;
  return { keptBytes: await occupiedBytes(now), olderBytes: 0 };
}

export function lastCommitNote({ path, olderBytes }: SurveyedFile): string | null {
  if (olderBytes < largeCommitBytes) return null;
  return `a trim keeps the ${bytesText(olderBytes)} that the last commit of ${path} has freed; let the server write once more, for example any key, and try again`;
}

interface Gain {
  readonly bytes: number;
  readonly refusal: { readonly path: string; readonly reason: string } | null;
}

/**
 * Subtracts what goes to root's reserve on each disk. A server can write into free pages, but not
 * into that reserve, so it must keep half of its room, as in SPACE-4.
 * @param old the paths in which no server has any room
 */
export async function judgeGain(
  files: FileLayer,
  surveyed: readonly SurveyedFile[],
  old: readonly string[] = [],
): Promise<Gain> {
  const disks = new Map<bigint | undefined, { path: string; released: number; room: number }>();
  for (const { path, keptBytes } of surveyed) {
    const device = (await files.stat(path))?.device;
    const disk = disks.get(device) ?? { path, released: 0, room: 0 };
    const released = Math.max(0, (await allocatedBytes(files, [path])) - keptBytes);
    disk.released += released;
    if (!old.includes(path)) disk.room += released;
    disks.set(device, disk);
  }
  let bytes = 0;
  for (const { path, released, room } of disks.values()) {
    const reserve = (await files.diskSpace?.(path))?.reserve;
    const gain = Math.max(0, released - (reserve?.owedBytes ?? 0));
    if (reserve !== undefined && gain < Math.min(room / 2, ampleBytes))
      return { bytes: 0, refusal: { path, reason: reserveText(reserve, released) } };
    bytes += gain;
  }
  return { bytes, refusal: null };
}

function reserveText({ owedBytes, isAssumed }: RootReserve, released: number): string {
  const owed = bytesText(owedBytes);
  const assumption = isAssumed
    ? ' (this assumes the default reserve of 5 %; "quorumshift trim <directory>" reads the real one if root runs it)'
    : '';
  return `a trim would release ${bytesText(released)}, but the first ${owed} that is freed goes to the file system's reserve for root, so the server would lose room${assumption}; first free ${owed} of other files, such as logs`;
}
