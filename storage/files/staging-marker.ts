/**
 * Marks a staging directory on disk. While an import has not ended, a marker file is in the first
 * directory of the instance. It holds the last checkpoint. A directory with a marker never opens as
 * an instance (BOOT-4). To publish the instance, the marker is removed, durably, in one step.
 */
import { join } from 'node:path';

import { fail, hasCode } from '../../core/errors.ts';
import type { StagingProgress } from '../contracts.ts';
import { isErrno, readWhole, writeDurably } from './durable-files.ts';
import type { FileLayer } from './file-layer.ts';
import { refuseNewerFormat } from './format-name.ts';

/** braft ignores this name in a log directory (no `log_`, no `.tmp`). */
export const stagingMarkerName = 'quorumshift-staging.json';

/** Bound on the marker: a progress note has at most 64 KiB. */
const maxMarkerBytes = 128 * 1024;

/** The marker as stored: int64 as strings. `family` is for people. */
interface StagingMarker {
  readonly format: 'quorumshift-staging/1';
  readonly family: string;
  readonly progress: {
    readonly firstIndex: string;
    readonly lastIndex: string;
    readonly note: Readonly<Record<string, unknown>>;
  } | null;
}

/**
 * The marker in `directory`; undefined when there is none; null progress before the first
 * checkpoint.
 */
export async function readStagingMarker(
  files: FileLayer,
  directory: string,
): Promise<{ progress: StagingProgress | null } | undefined> {
  const path = join(directory, stagingMarkerName);
  const bytes = await readWhole(files, path, maxMarkerBytes);
  if (bytes === null) return undefined;
  const { progress } = parseMarker(path, bytes);
  return {
    progress: progress && {
      firstIndex: BigInt(progress.firstIndex),
      lastIndex: BigInt(progress.lastIndex),
      note: progress.note,
    },
  };
}

function parseMarker(path: string, bytes: Buffer): StagingMarker {
  try {
    // Only this code writes the file, and always in full, so its shape can be trusted.
    const marker = JSON.parse(bytes.toString('utf8')) as StagingMarker;
    refuseNewerFormat(path, marker, 'quorumshift-staging/1');
    if (marker.format === 'quorumshift-staging/1') return marker;
  } catch (cause) {
    if (hasCode(cause, 'format.newer')) throw cause;
    throw fail('data.corrupt', { file: path, offset: 0, reason: 'it is not JSON' }, { cause });
  }
  throw fail('data.corrupt', { file: path, offset: 0, reason: 'its format is unknown' });
}

export async function writeStagingMarker(
  files: FileLayer,
  directory: string,
  options: { family: string; progress: StagingProgress | null },
): Promise<void> {
  const { family, progress } = options;
  const marker: StagingMarker = {
    format: 'quorumshift-staging/1',
    family,
    progress: progress && {
      firstIndex: progress.firstIndex.toString(),
      lastIndex: progress.lastIndex.toString(),
      note: progress.note,
    },
  };
  const bytes = Buffer.from(`${JSON.stringify(marker)}\n`);
  await writeDurably(files, join(directory, stagingMarkerName), bytes);
}

/** The publishing step: durable when resolved, and idempotent. */
export async function removeStagingMarker(files: FileLayer, directory: string): Promise<void> {
  try {
    await files.removeFile(join(directory, stagingMarkerName));
  } catch (error) {
    if (!isErrno(error, 'ENOENT')) throw error;
  }
  await files.syncDirectory(directory);
}

/** @throws `instance.staging` while the marker is there */
export async function refuseStaging(
  files: FileLayer,
  options: { instance: string; directory: string },
): Promise<void> {
  const marker = await readStagingMarker(files, options.directory);
  if (marker === undefined) return;
  const actual =
    marker.progress === null ? 'no checkpoint yet' : `up to index ${marker.progress.lastIndex}`;
  throw fail('instance.staging', { instance: options.instance, actual });
}
