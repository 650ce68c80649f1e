/**
 * Reads the fenced source and target of a rollback completely, and reports the condition of each.
 */
import { hasCode } from '../../../core/errors.ts';
import type { Side } from '../../../core/migration/losses.ts';
import type { CopyFinding } from '../../../core/migration/rollback-verdict.ts';
import {
  copiedOutline,
  firstValidation,
  recordedOutline,
} from '../../../storage/binding/migration/migration-history.ts';
import {
  isAhead,
  outlineToJson,
  regression,
  type StateOutline,
} from '../../../storage/binding/migration/state-outline.ts';
import { isRecordedDigest } from '../../../storage/equivalence/state-digest.ts';
import { inspect } from '../../step-runner/step-locations.ts';
import type { Step } from '../../step-runner/step.ts';
import {
  copyOf,
  expectedOutline,
  locationDoubt,
  readingText,
  stampDoubt,
} from './copy-findings.ts';
import { asDamage, readAll, type Digested } from './read-copy.ts';
import { hasSourceWrites } from './source-writes.ts';
import { changedUnadmitted, hasAdmission } from './target-admission.ts';

export interface Examined extends CopyFinding {
  /** Null if it cannot be read. */
  readonly digest: string | null;
  readonly outline: StateOutline | null;
  /** For an operator: the copy's problem, and its contents. */
  readonly found: readonly string[];
  /** Set for a target that has changed, although no node was admitted to it. */
  readonly isUnadmitted?: boolean;
}

export async function examineBoth(step: Step): Promise<Readonly<Record<Side, Examined>>> {
  const source = await examineSource(step);
  // A source that equals the proof gives more information than an earlier release's proof does.
  const proven = source.fit === 'proven' ? source.outline : null;
  const expected =
    recordedOutline(step.guard.migration, 'target') ??
    proven ??
    (await expectedOutline(inspect(step), 'target'));
  const stamp = await stampDoubt(inspect(step), 'target');
  const isAdmitted = await hasAdmission(step);
  const digest = provenDigest(step);
  let isUnadmitted = false;
  const target = await examine(step, 'target', (read) => {
    const judgement = stamp ?? judgeTarget(read, { expected, digest });
    const hasChanged = judgement === 'ahead' && !isRecordedDigest(read.digest, digest);
    isUnadmitted = hasChanged && !isAdmitted;
    return isUnadmitted ? changedUnadmitted : judgement;
  });
  return { source, target: { ...target, isUnadmitted } };
}

export async function examineSource(step: Step): Promise<Examined> {
  const expected = await expectedOutline(inspect(step), 'source');
  const copied = copiedOutline(step.guard.migration);
  const wasAhead = await hasSourceWrites(step);
  return examine(step, 'source', (read) => {
    const judgement = judgeSource(read, { expected, digest: provenDigest(step) }, copied);
    return wasAhead && judgement === 'proven'
      ? 'The source has gone back to the state that was copied'
      : judgement;
  });
}

/** Any other value describes a doubt. */
type Judgement = 'proven' | 'ahead' | (string & {});

interface Expectation {
  readonly expected: StateOutline | null;
  /** The proof's digest; null if the target was never validated. */
  readonly digest: string | null;
}

function judgeSource(
  { digest, outline }: Digested,
  wanted: Expectation,
  copied: StateOutline | null,
): Judgement {
  const { expected } = wanted;
  const lost = expected && regression(outline, expected);
  // A proof shows only that the copies were equal, and both may have lost the same entries.
  const isBehindRecord = lost !== null && copied !== null;
  if (!isBehindRecord && isRecordedDigest(digest, wanted.digest)) return 'proven';
  if (expected === null) return wanted.digest === null ? 'proven' : differs;
  if (lost !== null) return `The source has gone backwards: ${lost}`;
  if (isAhead(outline, expected)) return 'ahead';
  const isAsCopied = wanted.digest === null && outlineToJson(outline) === outlineToJson(expected);
  if (isAsCopied) return 'proven';
  // An earlier pass of the rollback has recorded the node's writes, so they are expected by now.
  return copied !== null && isAhead(outline, copied) ? 'ahead' : differs;
}

const differs = 'The source differs from the proof, although no node has written to it';

/**
 * Judges the target for a rollback. A node may change a target in ways that its outline does not
 * show, such as auxiliary data.
 */
function judgeTarget({ digest, outline }: Digested, wanted: Expectation): Judgement {
  if (wanted.digest === null) return 'The target was never validated';
  const lost = wanted.expected && regression(outline, wanted.expected);
  if (lost !== null) return `The target has gone backwards: ${lost}`;
  return digest.root === wanted.digest ? 'proven' : 'ahead';
}

function provenDigest({ guard }: Step): string | null {
  return firstValidation(guard.migration)?.info.proof ?? null;
}

async function examine(
  step: Step,
  side: Side,
  judge: (read: Digested) => Judgement,
): Promise<Examined> {
  const missing = await locationDoubt(inspect(step), side);
  const reading = await readAll(step, copyOf(step.guard.migration, side)).catch(
    (error: unknown) => {
      // A node that restarted empty on a wiped disk holds the lock.
      if (hasCode(error, 'instance.locked')) return asDamage(error);
      throw error;
    },
  );
  const isMissing = missing !== null;
  const holds = readingText(side, reading);
  if ('damage' in reading) {
    return { fit: 'lost', isMissing, digest: null, outline: null, found: [missing ?? holds] };
  }
  const read = { isMissing, digest: reading.digest.root, outline: reading.outline };
  const judgement = missing ?? judge(reading);
  if (judgement === 'proven') return { ...read, fit: 'proven', found: [holds] };
  if (judgement === 'ahead') return { ...read, fit: 'ahead', found: [holds] };
  return { ...read, fit: 'doubtful', found: [judgement, holds] };
}
