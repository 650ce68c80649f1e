/**
 * Copies and validates like a migration, but without one. There is no intermediate image, and the
 * target can be opened only after both sides were read back and found equal. The source is
 * unchanged.
 */
import { assert, fail } from '../../../core/errors.ts';
import { instanceText } from '../../../core/text/instance-text.ts';
import type { Instance, InstanceUris } from '../../contracts.ts';
import { compareInstances } from '../../equivalence/compare.ts';
import { ownerProblem } from '../../files/node-file-access.ts';
import { copyState } from '../../image/copy-state.ts';
import type { StateDigest } from '../../image/state-section.ts';
import type { TransferOptions } from '../../image/state-stream.ts';
import { requireContinuable, requireStartable, StateJudge } from '../../state-judge.ts';
import { unknownTimeFormat } from '../../time-format.ts';
import { openNamed } from '../../uris/open-checked-family.ts';
import { requireSeparate } from '../fences/fence-obstacles.ts';
import { instanceWriter } from '../fences/instance-writer.ts';
import { ownPaths } from '../fences/parking.ts';
import { checkCarried } from '../locations/access-checks.ts';
import { snapshotLeftBehind } from '../locations/external-snapshot.ts';
import { instanceAccess } from '../locations/instance-access.ts';
import { importOffline, type OfflineTarget } from './offline-import.ts';

export interface OfflineCopy {
  readonly source: InstanceUris;
  readonly target: OfflineTarget;
  /** Also copies a state that no node could start on. The result reports its problems. */
  readonly force: boolean;
  /** Runs each of the two passes, and may watch or limit it. */
  readonly during: <Result>(
    pass: 'copy' | 'verify',
    work: (options: TransferOptions) => Promise<Result>,
  ) => Promise<Result>;
}

export interface Copied {
  /** The digest of both sides. */
  readonly digest: StateDigest;
  readonly problems: readonly string[];
  /** What the source has and the target does not, such as extended attributes or a torn write. */
  readonly warnings?: readonly string[];
}

/**
 * Continues an interrupted copy; `discardImport` removes one.
 * @throws `instance.locked` while a process writes the source, `instance.foreign-owner`,
 *   `instance.acl-not-carried`, `state.unsound`, `copy.different`, and what {@link importOffline}
 *   throws
 */
export async function copyOffline(copy: OfflineCopy): Promise<Copied> {
  const { source, target, during } = copy;
  return reading(target, source, async (instance) => {
    await requireFitting(instance, target);
    await requireUnused(copy);
    if (!copy.force) {
      await requireStartable(instance, 'copy');
      requireContinuable(instance, target.families.familyOf(target.uris));
    }
    const access = await instanceAccess(target, source);
    const reason = access && ownerProblem(access);
    if (reason !== null) {
      throw fail('instance.foreign-owner', { instance: instanceText(source), reason });
    }
    const lost = await checkCarried(target, { source, target: target.uris, access });
    const warnings = [...instance.warnings, ...lost];
    const left = await snapshotLeftBehind(target, { source, target: target.uris });
    if (left !== null) warnings.push(`${left.reason}: ${left.remedy}`);
    if (target.families.limitsOf(target.uris).needsTimeFormat && !(await instance.timeFormat?.()))
      warnings.push(
        `${unknownTimeFormat.warning}: ${unknownTimeFormat.remedy}, and copy to a new path`,
      );
    let copied: Copied | undefined;
    await importOffline(
      target,
      (staging) => during('copy', (options) => copyState(instance, staging, options)),
      { access, check: async (made) => void (copied = await compare(copy, made)) },
    );
    assert(copied !== undefined, 'what is admitted was compared');
    return { ...copied, ...(warnings.length > 0 && { warnings }) };
  });
}

/** @throws `uri.*`, `limit.exceeded`, before anything is made */
async function requireFitting(source: Instance, target: OfflineTarget): Promise<void> {
  const { families, files, uris } = target;
  const placesOf = (of: InstanceUris) => families.familyOf(of).places(of);
  // No fence covers a vote there, and without a record nothing shows who may discard it.
  if (placesOf(uris).some(({ shared }) => shared)) {
    const reason = 'a copy cannot write to a store that groups share: use a migration ("start")';
    throw fail('uri.invalid', { uri: uris.meta, reason });
  }
  if (uris.snapshot === '' && source.state().snapshot !== null) {
    const reason = 'the source has a snapshot, so the target needs a snapshot URI';
    throw fail('uri.invalid', { uri: uris.log, reason });
  }
  families.limitsOf(uris).form?.meta(source.state().meta);
  for (const { path } of placesOf(source.uris)) {
    await requireSeparate(files, [path, ...ownPaths(families, uris)]);
  }
}

/** The source is reopened, because braft takes no locks, and may have run on it meanwhile. */
function compare(copy: OfflineCopy, made: InstanceUris): Promise<Copied> {
  const { source, target, during } = copy;
  return reading(target, source, async (a) => {
    const judge = StateJudge.of(a);
    const comparison = await reading({ ...target, isCopy: true }, made, (b) =>
      during('verify', (options) => compareInstances(a, b, { ...options, judge })),
    );
    if (!comparison.equal) {
      const { summary } = comparison.report;
      throw fail('copy.different', { instance: instanceText(target.uris), summary });
    }
    if (!copy.force) judge.require('copy', source.log);
    await requireUnused(copy);
    return { digest: comparison.a, problems: judge.problems };
  });
}

/** A copy of a node that runs lacks its later writes and votes. */
async function requireUnused({ source, target }: OfflineCopy): Promise<void> {
  const holder = await instanceWriter(target, source);
  if (holder === null) return;
  throw fail('instance.locked', { action: 'copy', instance: instanceText(source), holder });
}

async function reading<Result>(
  { families, files, isCopy = false }: OfflineTarget & { readonly isCopy?: boolean },
  uris: InstanceUris,
  read: (instance: Instance) => Promise<Result>,
): Promise<Result> {
  const instance = await openNamed(families, uris, { files, readsAll: true, isCopy });
  try {
    return await read(instance);
  } finally {
    await instance.close();
  }
}
