/** Reads a copy of the replica that may be damaged or gone. Damage is a result, not an error. */
import { hasCode, InvariantError, messageOf } from '../../../core/errors.ts';
import type { InstanceRef } from '../../../schemas/binding-record.ts';
import { movedUris, ownPaths, urisNow } from '../../../storage/binding/fences/parking.ts';
import { parkedName } from '../../../storage/binding/fences/path-fence.ts';
import { copiesOf, type Migration } from '../../../storage/binding/migration/copies.ts';
import { outlineOf, type StateOutline } from '../../../storage/binding/migration/state-outline.ts';
import type { Instance, InstanceUris, OpenContext } from '../../../storage/contracts.ts';
import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { systemFailure } from '../../../storage/files/system-errors.ts';
import { withoutLocks } from '../../../storage/files/without-locks.ts';
import type { StateDigest } from '../../../storage/image/state-section.ts';
import { StateJudge } from '../../../storage/state-judge.ts';
import type { AgentContext } from '../../agent-context.ts';
import { stateBytes } from '../../preflight/state-size.ts';
import { underControl, type Pass } from '../../step-runner/bulk-work.ts';
import type { Step } from '../../step-runner/step.ts';
import { isAtPath } from '../../../storage/binding/migration/path-occupant.ts';

export type Reading<Found> = Found | Damaged;

interface Damaged {
  readonly damage: string;
  /** The copy may be intact, but a node has locked it. */
  readonly isInUse?: boolean;
}

export interface Outlined {
  readonly outline: StateOutline;
}

export interface Digested extends Outlined {
  readonly digest: StateDigest;
}

/** An instance, and the tag under which it is parked or will be. */
export interface TaggedCopy {
  readonly uris: InstanceUris;
  readonly tag: string;
  /** Tells it from the other copy, if the two have the same paths. */
  readonly migration: Migration;
}

/** Opens the copy and its snapshot, and reads its last entry. */
export async function readOutline(
  context: AgentContext,
  copy: TaggedCopy,
): Promise<Reading<Outlined>> {
  return withCopy(context, { ...copy, skipsStrayFiles: true }, async (instance) => {
    const { problems } = StateJudge.of(instance);
    if (problems.length > 0) return { damage: problems.join('; ') };
    return { outline: await outlineOf(instance) };
  }).catch(asDamage);
}

/**
 * Reads the whole copy. A state that a node would refuse counts as damaged.
 * @throws `instance.locked`, and the reason of a cancelled attempt
 */
export async function readAll(
  step: Step,
  copy: TaggedCopy,
  pass: Pass = [0, 1],
): Promise<Reading<Digested>> {
  const isCopy =
    ['validate', 'swap'].includes(step.phase) && copy.tag === copiesOf(copy.migration).to.tag;
  try {
    return await withCopy(step.context, { ...copy, isCopy }, async (instance) => {
      const judge = StateJudge.of(instance);
      const totals = { bytesTotal: await stateBytes(instance), pass };
      const digest = await underControl(step, totals, (options) =>
        digestInstance(instance, { ...options, judge }),
      );
      if (judge.problems.length > 0) return { damage: judge.problems.join('; ') };
      return { digest, outline: await outlineOf(instance) };
    });
  } catch (error) {
    if (step.attempt.signal.aborted || hasCode(error, 'instance.locked')) throw error;
    return asDamage(error);
  }
}

/**
 * Reads a copy on which a node may be running or starting, and takes no lock.
 * @throws the signal's reason
 */
export async function readUnlocked(
  context: AgentContext,
  copy: TaggedCopy,
  how: { readonly isWhole: boolean; readonly peeks: boolean; readonly signal: AbortSignal },
): Promise<Reading<Outlined>> {
  const { isWhole, peeks, signal } = how;
  const unlocked = { ...context, files: withoutLocks(context.files) };
  return withCopy(unlocked, { ...copy, skipsStrayFiles: true, peeks }, async (instance) => {
    const judge = StateJudge.of(instance);
    if (isWhole) await digestInstance(instance, { signal, judge });
    if (judge.problems.length > 0) return { damage: judge.problems.join('; ') };
    return { outline: await outlineOf(instance) };
  }).catch((error: unknown) => {
    signal.throwIfAborted();
    return asDamage(error);
  });
}

/** Opens a copy for a full read, where the record has it. @throws the codes of unreadable state */
export function openWhole(
  { files, families }: AgentContext,
  ref: InstanceRef,
  how: Pick<OpenContext, 'isCopy'> = {},
): Promise<Instance> {
  return families.open(urisNow(families, ref), 'read-only', { files, readsAll: true, ...how });
}

export function asDamage(thrown: unknown): Damaged {
  const error = systemFailure(thrown) ?? thrown;
  if (error instanceof InvariantError || hasCode(error, 'io.too-many-open-files')) throw thrown;
  // The copy is intact, and reads again as soon as the file is moved.
  if (hasCode(error, 'instance.stray-file')) throw thrown;
  return { damage: messageOf(error), isInUse: hasCode(error, 'instance.locked') };
}

/** Opens storage on which a node may be running, and takes no lock. */
export async function peek<T>(
  context: AgentContext,
  uris: InstanceUris,
  use: (instance: Instance) => Promise<T>,
): Promise<T> {
  const how = { files: withoutLocks(context.files), skipsStrayFiles: true, peeks: true };
  return closing(await context.families.open(uris, 'read-only', how), use);
}

/** A step that was interrupted may have left some directories parked, and others at their paths. */
export async function locate(
  { files, families }: AgentContext,
  { uris, tag, migration }: TaggedCopy,
): Promise<InstanceUris> {
  const found = new Map<string, string>();
  for (const path of ownPaths(families, uris)) {
    const parked = parkedName(path, tag);
    const isParked = (await files.stat(parked))?.kind === 'directory';
    const isThere = !isParked && (await isAtPath({ files, families, migration }, path, tag));
    found.set(path, isThere ? path : parked);
  }
  return movedUris(families, uris, (path) => found.get(path) ?? path);
}

async function withCopy<T>(
  context: AgentContext,
  copy: TaggedCopy & Pick<OpenContext, 'skipsStrayFiles' | 'peeks' | 'isCopy'>,
  use: (instance: Instance) => Promise<T>,
): Promise<T> {
  const { skipsStrayFiles, peeks, isCopy = false } = copy;
  const instance = await context.families.open(await locate(context, copy), 'read-only', {
    files: context.files,
    readsAll: true,
    isCopy,
    ...(skipsStrayFiles !== undefined && { skipsStrayFiles }),
    ...(peeks !== undefined && { peeks }),
  });
  return closing(instance, use);
}

async function closing<T>(instance: Instance, use: (instance: Instance) => Promise<T>): Promise<T> {
  try {
    return await use(instance);
  } finally {
    await instance.close();
  }
}
