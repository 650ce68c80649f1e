/**
 * Exports an instance to an image, imports an image into a staging directory, or only verifies it.
 */
import { assert } from '../../core/errors.ts';
import { prefetch } from '../bulk/prefetch.ts';
import type { Instance, StagingInstance } from '../contracts.ts';
import { hasListing, latestTree, requireSupported } from '../snapshots/snapshot-listing.ts';
import { StateJudge } from '../state-judge.ts';
import { StateDigester } from './digest/state-digester.ts';
import type { ImageHeader } from './format/image-format.ts';
import { readImage, verifiedState, type ImageSection } from './image-reader.ts';
import type { ImageSink } from './image-sink.ts';
import { JudgedImage } from './image-soundness.ts';
import type { ImageBytes } from './image-source.ts';
import { writeImage, type WrittenImage } from './image-writer.ts';
import { importState } from './import-state.ts';
import type { StateCounts, StateDigest, StateSection } from './state-section.ts';
import {
  exportState,
  requireUnchanged,
  TransferMeter,
  type TransferOptions,
} from './state-stream.ts';

export interface ExportImageOptions extends TransferOptions {
  /** {@link Family.formatVersion} of the instance's family. */
  readonly sourceFormatVersion: string;
  /** Refuses a state that no node could start on. Otherwise the result says what is wrong. */
  readonly requireSound?: boolean;
}

/**
 * Writes the image of `instance` into `sink` and finishes it; on a failure aborts it. The image is
 * the same bytes for the same state, source family and release.
 * @throws `state.unsound`, `image.source-changed`, `data.corrupt`, `snapshot.file-missing`,
 *   `limit.exceeded`; the sink's errors; the signal's reason
 */
export async function exportImage(
  instance: Instance,
  sink: ImageSink,
  options: ExportImageOptions,
): Promise<WrittenImage & { readonly problems: readonly string[] }> {
  const judge = StateJudge.of(instance);
  const requireSound = () => {
    if (options.requireSound === true) judge.require('export', instance.uris.log);
  };
  try {
    requireSound();
    const before = instance.state();
    const header = imageHeaderOf(instance, options.sourceFormatVersion);
    const tree = await latestTree(instance);
    requireSupported(tree);
    const keepsListing = hasListing(tree?.files ?? []);
    const state = exportState(instance, { ...options, judge, passing: true });
    const written = await writeImage(state, {
      header,
      sink,
      timeFormat: (await instance.timeFormat?.()) ?? null,
      leftOut: instance.hazards,
      keepsListing,
    });
    requireUnchanged(instance, before);
    requireSound();
    await sink.finish();
    return { ...written, problems: judge.problems };
  } catch (error) {
    await sink.abort().catch(() => {});
    throw error;
  }
}

function imageHeaderOf(instance: Instance, sourceFormatVersion: string): ImageHeader {
  const { firstIndex, lastIndex, meta, snapshot } = instance.state();
  const snapshotIndex = snapshot?.lastIncludedIndex ?? null;
  const cut = { firstIndex, lastIndex, term: meta.term, snapshotIndex };
  return { sourceFamily: instance.family, sourceFormatVersion, cut };
}

export interface ImportImageOptions extends TransferOptions {
  /** The bytes between two checkpoints. Tests make it smaller. */
  readonly checkpointBytes?: number;
  /** Refuses a state that no node could start on. Otherwise the result says what is wrong. */
  readonly requireSound?: boolean;
}

/**
 * Reads the whole image into `staging` and makes it durable there; does not publish. After an
 * interruption the image is read again from its beginning, its known part is proved to be the same,
 * and only what is missing is appended. When it rejects, nothing of the image counts as imported.
 * @throws `state.unsound`, `image.corrupt`, `image.unsupported-version`, `image.resume-mismatch`,
 *   `limit.exceeded`; the signal's reason
 */
export async function importImage(
  image: ImageBytes,
  staging: StagingInstance,
  options: ImportImageOptions = {},
): Promise<{ digest: StateDigest; counts: StateCounts; problems: readonly string[] }> {
  const digester = new StateDigester();
  const { wantsPayloadCrc32c: payloadCrc32c = false } = staging;
  const read = prefetch(readImage(image, { passing: true, payloadCrc32c }));
  const judged = new JudgedImage(keepingTimeFormat(read, staging), options.requireSound ?? false);
  const sections = metered(verifiedState(judged.sections(), digester), options);
  await importState(sections, {
    staging,
    digester,
    ...(options.checkpointBytes !== undefined && { checkpointBytes: options.checkpointBytes }),
  });
  return { ...digester.finish(), problems: judged.problems };
}

/** Gives the image's time format to the staging directory, before any of the state (FAM-15). */
async function* keepingTimeFormat(
  sections: AsyncIterable<ImageSection>,
  staging: StagingInstance,
): AsyncGenerator<ImageSection> {
  for await (const section of sections) {
    if (section.kind === 'timeFormat') await staging.setTimeFormat?.(section.format);
    yield section;
  }
}

/**
 * Reads the whole image and verifies that it is intact.
 * @throws `image.corrupt`, `image.unsupported-version`
 */
export async function verifyImage(
  image: ImageBytes,
  options: TransferOptions = {},
): Promise<{ header: ImageHeader; digest: StateDigest; counts: StateCounts }> {
  let header: ImageHeader | null = null;
  const digester = new StateDigester();
  const sections = prefetch(readImage(image, { passing: true }));
  const noticed = (async function* () {
    for await (const section of sections) {
      if (section.kind === 'header') header = section.header;
      yield section;
    }
  })();
  for await (const section of metered(verifiedState(noticed, digester), options)) {
    digester.add(section);
  }
  const found: ImageHeader | null = header;
  assert(found !== null, 'an image without a header is refused');
  return { header: found, ...digester.finish() };
}

/** Progress and pace of the sections passing. */
async function* metered(
  sections: AsyncIterable<StateSection>,
  options: TransferOptions,
): AsyncGenerator<StateSection> {
  let meter: TransferMeter | null = null;
  for await (const section of sections) {
    if (section.kind === 'range') meter = new TransferMeter({ ...section, options });
    yield section;
    if (section.kind === 'entries') await meter?.entries(section.batch);
    if (section.kind === 'fileBytes') await meter?.fileBytes(section.bytes.length);
  }
}
