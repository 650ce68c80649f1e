/**
 * Copies an instance directly into a staging directory, as a migration does, without an image
 * between. After an interruption it reads only what is missing.
 */
import { fail } from '../../core/errors.ts';
import type { DurableState, Instance, StagingInstance } from '../contracts.ts';
import { latestTree, requireSupported } from '../snapshots/snapshot-listing.ts';
import type { TimeFormat } from '../time-format.ts';
import type { StateDigester } from './digest/state-digester.ts';
import { entryHash, importNote, importState } from './import-state.ts';
import type { StateSection } from './state-section.ts';
import {
  readState,
  requireUnchanged,
  type ReadStateOptions,
  type TransferOptions,
  type TransferProgress,
} from './state-stream.ts';

export interface CopyOptions extends TransferOptions, Pick<ReadStateOptions, 'onEntries'> {
  /** Receives everything that is copied. Only for a copy that does not continue an earlier one. */
  readonly digester?: StateDigester;
  /** Replaces the time format of the source (FAM-15). */
  readonly timeFormat?: TimeFormat | undefined;
  /** The bytes between two checkpoints. Tests make it smaller. */
  readonly checkpointBytes?: number;
}

/**
 * Copies the whole durable state of `source` into `staging` and makes it durable there; does not
 * publish. Checkpoints every 256 MiB or 5 s, and continues from the last one.
 * @throws `image.resume-mismatch` when the staging directory holds the beginning of another source;
 *   `image.source-changed`, `data.corrupt`, `snapshot.file-missing`, `snapshot.unsupported-file`,
 *   `limit.exceeded`; the signal's reason
 */
export async function copyState(
  source: Instance,
  staging: StagingInstance,
  options: CopyOptions = {},
): Promise<void> {
  const state = source.state();
  requireSupported(await latestTree(source));
  const timeFormat = options.timeFormat ?? (await source.timeFormat?.());
  if (timeFormat) await staging.setTimeFormat?.(timeFormat);
  let latest: TransferProgress | null = null;
  const onProgress = (progress: TransferProgress): void => {
    latest = progress;
    options.onProgress?.(progress);
  };
  const keepsSnapshot = (importNote(staging)?.snapshot ?? null) !== null;
  const from = await resumeIndex(source, staging);
  const stream = readState(source, {
    ...options,
    onProgress,
    from,
    passing: true,
    namesOrigins: true,
    skipSnapshotFiles: keepsSnapshot,
  });
  await importState(options.digester ? digested(stream, options.digester) : stream, {
    staging,
    keepsSnapshot,
    ...(options.checkpointBytes !== undefined && { checkpointBytes: options.checkpointBytes }),
  });
  requireUnchanged(source, state);
  options.onProgress?.(endOf(state, latest));
}

async function* digested(
  sections: AsyncIterable<StateSection>,
  digester: StateDigester,
): AsyncGenerator<StateSection> {
  for await (const section of sections) {
    digester.add(section);
    yield section;
  }
}

function endOf(state: DurableState, latest: TransferProgress | null): TransferProgress {
  const entries = Number(state.lastIndex - state.firstIndex + 1n);
  const bytesDone = latest?.bytesDone ?? 0;
  return { phase: 'done', entriesDone: entries, entriesTotal: entries, bytesDone };
}

/** The first index to copy, once the last one copied is shown to be the source's. */
async function resumeIndex(source: Instance, staging: StagingInstance): Promise<bigint | null> {
  const { progress } = staging;
  const note = importNote(staging);
  if (progress === null || note === null) return null;
  const { firstIndex, lastIndex } = source.state();
  const within = progress.lastIndex >= firstIndex && progress.lastIndex <= lastIndex;
  if (within && note.lastEntry !== null) {
    for await (const entry of source.read(progress.lastIndex, progress.lastIndex)) {
      if (entryHash(entry) === note.lastEntry) continue;
      throw fail('image.resume-mismatch', {
        action: `copy of "${source.uris.log}"`,
        actual: `its entry ${progress.lastIndex} is not the one that was copied`,
      });
    }
  }
  return progress.lastIndex + 1n;
}

/**
 * Refuses a staging directory that does not hold everything yet; call it before publishing.
 * @throws `instance.staging`
 */
export function requireWhole(staging: StagingInstance): void {
  const note = importNote(staging);
  if ((note?.snapshot ?? null) !== null) return;
  const { progress } = staging;
  throw fail('instance.staging', {
    instance: staging.uris.log,
    actual: progress === null ? 'no checkpoint yet' : `up to index ${progress.lastIndex}`,
  });
}
