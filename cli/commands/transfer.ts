/** `quorumshift export`, `import` and `verify`: offline, on this machine, without Temporal. */

import { fail } from '../../core/errors.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { instanceAccess, isPublic } from '../../storage/binding/locations/instance-access.ts';
import { importOffline } from '../../storage/binding/offline/offline-import.ts';
import type { Instance, InstanceUris, StagingInstance } from '../../storage/contracts.ts';
import type { JudgedOptions } from '../../storage/equivalence/compare.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { beginImage, type ImageBytes } from '../../storage/image/image-source.ts';
import { exportImage, importImage } from '../../storage/image/transfer-image.ts';
import { StateJudge } from '../../storage/state-judge.ts';
import { openNamed } from '../../storage/uris/open-checked-family.ts';
import { collectDuringBulkWork } from '../../storage/bulk/buffer-collection.ts';
import { discardUnfinished, offlineTarget, printProblems } from '../offline-work.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import { imageBytes, imageSink, isStandardOutput } from '../options/image-option.ts';
import {
  areWhole,
  instanceUris,
  sideOptions,
  type InstanceOptions,
  type SideOptions,
} from '../options/instance-options.ts';
import { bytesText, print, type OutputFormat } from '../text/output.ts';
import { withProgress } from '../text/progress.ts';

const files = nodeFileLayer;

interface ImageOptions extends InstanceOptions, FamilyOptions {
  readonly image: string;
  readonly output: OutputFormat;
  readonly stateDir: string;
  readonly force?: boolean;
}

export async function exportCommand(
  short: string | undefined,
  options: ImageOptions,
): Promise<void> {
  collectDuringBulkWork();
  const families = await loadFamilies(options.familyModule);
  const uris = instanceUris(families, short, options);
  const instance = await openNamed(families, uris, { files, readsAll: true });
  try {
    const toStdout = isStandardOutput(options.image);
    const access = await instanceAccess({ families, files }, uris);
    const sink = await imageSink(options.image, { isPublic: isPublic(access) });
    const sourceFormatVersion = families.familyOf(uris).formatVersion;
    const written = await withProgress('export', (progress) =>
      exportImage(instance, sink, {
        ...progress,
        sourceFormatVersion,
        requireSound: options.force !== true,
      }),
    );
    const { digest, counts, problems } = written;
    printProblems(problems);
    const value = {
      t: 'exported',
      digest: digest.root,
      imageBytes: written.imageBytes,
      ...counts,
      ...(problems.length > 0 && { problems }),
    };
    // In that case, standard output carries the image.
    if (toStdout) return;
    print(options.output, value, () =>
      [
        `exported ${counts.entries} entries, ${counts.files} snapshot files`,
        `into ${options.image} (${bytesText(written.imageBytes)})`,
        `digest ${digest.root}`,
      ].join('\n'),
    );
  } finally {
    await instance.close();
  }
}

export async function importCommand(
  short: string | undefined,
  options: Omit<ImageOptions, 'image'> & { readonly image?: string; readonly discard?: boolean },
): Promise<void> {
  collectDuringBulkWork();
  const families = await loadFamilies(options.familyModule);
  const uris = instanceUris(families, short, options);
  const target = await offlineTarget(uris, options, families);
  if (options.discard === true) return discardUnfinished(target, { ...options, what: 'import' });
  const { image } = options;
  if (image === undefined) throw fail('usage.invalid', { reason: 'use --image or --discard' });
  const begun = await beginImage(imageBytes(image));
  let imported: Awaited<ReturnType<typeof importImage>> | undefined;
  try {
    const fill = async (staging: StagingInstance) => {
      imported = await withProgress('import', (progress) =>
        importImage(begun, staging, { ...progress, requireSound: options.force !== true }),
      );
    };
    await importOffline(target, fill, {
      check: async (published, end) => {
        if (end === 'completed') await requireSameState(families, published, begun);
      },
    });
  } finally {
    await begun.close();
  }
  const digest = imported?.digest.root ?? null;
  const problems = imported?.problems ?? [];
  printProblems(problems);
  print(
    options.output,
    {
      t: 'imported',
      instance: uris.log,
      digest,
      ...imported?.counts,
      ...(problems.length > 0 && { problems }),
    },
    () =>
      `imported into ${instanceText(uris)}\n${digest === null ? 'an earlier import, completed and equal to this image' : `digest ${digest}`}`,
  );
}

/** Data that an earlier, interrupted import published must come from the same image. */
async function requireSameState(
  families: FamilyRegistry,
  uris: InstanceUris,
  image: ImageBytes,
): Promise<void> {
  const instance = await families.open(uris, 'read-only', { files, readsAll: true });
  try {
    const { compareWithImage } = await comparing();
    const comparison = await compareWithImage(instance, image);
    if (comparison.equal) return;
    const actual = `an earlier import of another image has been completed in ${uris.log}`;
    throw fail('image.resume-mismatch', { action: 'import', actual });
  } finally {
    await instance.close();
  }
}

interface VerifyOptions extends InstanceOptions, FamilyOptions, SideOptions {
  readonly image?: string;
  readonly proof?: string;
  readonly force?: boolean;
  readonly output: OutputFormat;
}

export async function verifyCommand(
  first: string | undefined,
  second: string | undefined,
  options: VerifyOptions,
): Promise<void> {
  collectDuringBulkWork();
  const families = await loadFamilies(options.familyModule);
  if (options.proof !== undefined) {
    const isAlone = first === undefined && options.image === undefined && !areWhole(options);
    const { verifyProof } = await import('./verify-proof.ts');
    if (isAlone) return verifyProof(options.proof, options.output, families);
    throw fail('usage.invalid', {
      reason: 'a proof names its own instances, so use --proof alone',
    });
  }
  const { one, other } = sides(families, [first, second], options);
  if ((other === null) === (options.image === undefined)) {
    throw fail('usage.invalid', { reason: 'name a second instance, or use --image' });
  }
  const { compareWithImage } = await comparing();
  const a = await openToCompare(families, one, options);
  const judge = StateJudge.of(a);
  try {
    const comparison = await withProgress('verify', (progress) =>
      other === null
        ? compareWithImage(a, imageBytes(options.image ?? '-'), { ...progress, judge })
        : compareWithOther(a, openToCompare(families, other, options), { ...progress, judge }),
    );
    if (comparison.equal) {
      const { root } = comparison.a;
      const { problems } = judge;
      if (options.force !== true) judge.require('verify', a.uris.log);
      printProblems(problems);
      const value = {
        t: 'verified',
        equal: true,
        digest: root,
        ...(problems.length > 0 && { problems }),
      };
      print(options.output, value, () => `equal\ndigest ${root}`);
      return;
    }
    const { report } = comparison;
    if (options.output !== 'text') print(options.output, { t: 'verified', ...report }, () => '');
    throw fail('state.different', { summary: report.summary });
  } finally {
    await a.close();
  }
}

/** The named instances. An instance that is fully named by its separate URIs takes no argument. */
function sides(
  families: FamilyRegistry,
  [first, second]: readonly [string | undefined, string | undefined],
  options: VerifyOptions,
): { readonly one: InstanceUris; readonly other: InstanceUris | null } {
  const others = sideOptions(options, 'other');
  const isMoved = areWhole(options) && second === undefined && !areWhole(others);
  const [short, otherShort] =
    isMoved && options.image === undefined ? [undefined, first] : [first, second];
  const one = instanceUris(families, short, options);
  const isNamed = otherShort !== undefined || Object.keys(others).length > 0;
  if (!isNamed) return { one, other: null };
  return { one, other: instanceUris(families, otherShort, { ...others, side: 'other' }) };
}

/** Loaded on demand, because most imports do not need it. */
function comparing() {
  return import('../../storage/equivalence/compare.ts');
}

async function compareWithOther(a: Instance, opening: Promise<Instance>, options: JudgedOptions) {
  const b = await opening;
  try {
    options.judge?.found(b.hazards);
    const { compareInstances } = await comparing();
    return await compareInstances(a, b, options);
  } finally {
    await b.close();
  }
}

function openToCompare(
  families: FamilyRegistry,
  uris: InstanceUris,
  { force }: VerifyOptions,
): Promise<Instance> {
  return openNamed(families, uris, { files, readsAll: true, isAudited: force !== true });
}
