/**
 * Reads the fenced source and target of a rollback completely, and reports the condition of each.
 */
import { hasCode } from '../../../core/errors.ts';
import type { Side } from '../../../core/migration/losses.ts';
import type { CopyFinding } from '../../../core/migration/rollback-verdict.ts';
import { copiesOf, type Copy } from '../../../storage/binding/migration/copies.ts';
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
import { expectedOutline, locationDoubt, readingText, stampDoubt } from './copy-findings.ts';
import { asDamage, readAll, type Digested } from './read-copy.ts';
import { hasSourceWrites, wasFencedAgain } from './source-writes.ts';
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
  return { source, target: await examineTarget(step, source) };
}

export async function examineSource(step: Step): Promise<Examined> {
  const { migration } = step.guard;
  const known = {
    expected: await expectedOutline(inspect(step), 'source'),
    proof: provenDigest(step),
    copied: copiedOutline(migration),
  };
  const wasAhead = await hasSourceWrites(step);
  return examine(step, copiesOf(migration).original, (read) => {
    const judgement = judgeSource(read, known);
    if (judgement.fit !== 'doubtful' && wasFencedAgain(step))
      return doubtful('The source is fenced again, as after a restore of its disk');
    return wasAhead && judgement.fit === 'proven'
      ? doubtful('The source has gone back to the state that was copied')
      : judgement;
  });
}

async function examineTarget(step: Step, source: Examined): Promise<Examined> {
  const { migration } = step.guard;
  const known = {
    // A source that equals the proof gives more information than an earlier release's proof does.
    expected:
      recordedOutline(migration, 'target') ??
      (source.fit === 'proven' ? source.outline : await expectedOutline(inspect(step), 'target')),
    proof: provenDigest(step),
    unstamped: await stampDoubt(inspect(step), 'target'),
    isAdmitted: await hasAdmission(step),
  };
  const found = await examine(step, copiesOf(migration).new, (read) => judgeTarget(read, known));
  return { isUnadmitted: false, ...found };
}

interface Judgement extends Pick<Examined, 'fit' | 'isUnadmitted'> {
  readonly doubt?: string;
}

const proven: Judgement = { fit: 'proven' };
const ahead: Judgement = { fit: 'ahead' };
const differs = doubtful('The source differs from the proof, although no node has written to it');

function doubtful(doubt: string): Judgement {
  return { fit: 'doubtful', doubt };
}

/** What the migration has recorded of a copy. */
interface Known {
  /** The least that it must hold. */
  readonly expected: StateOutline | null;
  /** The proof's digest; null if the target was never validated. */
  readonly proof: string | null;
}

function judgeSource(
  { digest, outline }: Digested,
  { expected, proof, copied }: Known & { readonly copied: StateOutline | null },
): Judgement {
  const lost = expected && regression(outline, expected);
  // A proof shows only that the copies were equal, and both may have lost the same entries.
  const isBehindRecord = lost !== null && copied !== null;
  if (!isBehindRecord && isRecordedDigest(digest, proof)) return proven;
  if (expected === null) return proof === null ? proven : differs;
  if (lost !== null) return doubtful(`The source has gone backwards: ${lost}`);
  if (isAhead(outline, expected)) return ahead;
  if (proof === null && outlineToJson(outline) === outlineToJson(expected)) return proven;
  // An earlier pass of the rollback has recorded the node's writes, so they are expected by now.
  return copied !== null && isAhead(outline, copied) ? ahead : differs;
}

/** A node may change a target in ways that its outline does not show, such as auxiliary data. */
function judgeTarget(
  { digest, outline }: Digested,
  known: Known & { readonly unstamped: string | null; readonly isAdmitted: boolean },
): Judgement {
  const { expected, proof, unstamped, isAdmitted } = known;
  if (unstamped !== null) return doubtful(unstamped);
  if (proof === null) return doubtful('The target was never validated');
  const lost = expected && regression(outline, expected);
  if (lost !== null) return doubtful(`The target has gone backwards: ${lost}`);
  if (digest.root === proof) return proven;
  if (isAdmitted || isRecordedDigest(digest, proof)) return ahead;
  return { ...doubtful(changedUnadmitted), isUnadmitted: true };
}

function provenDigest({ guard }: Step): string | null {
  return firstValidation(guard.migration)?.info.proof ?? null;
}

async function examine(
  step: Step,
  copy: Copy<'original' | 'new'>,
  judge: (read: Digested) => Judgement,
): Promise<Examined> {
  const missing = await locationDoubt(inspect(step), copy.side);
  const reading = await readAll(step, copy).catch((error: unknown) => {
    // A node that restarted empty on a wiped disk holds the lock.
    if (hasCode(error, 'instance.locked')) return asDamage(error);
    throw error;
  });
  const isMissing = missing !== null;
  const holds = readingText(copy.side, reading);
  if ('damage' in reading) {
    return { fit: 'lost', isMissing, digest: null, outline: null, found: [missing ?? holds] };
  }
  const { doubt, ...judged } = isMissing ? doubtful(missing) : judge(reading);
  const found = doubt === undefined ? [holds] : [doubt, holds];
  return { ...judged, isMissing, digest: reading.digest.root, outline: reading.outline, found };
}
