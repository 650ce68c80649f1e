/**
 * Validates the published target: reads both instances back and compares them (EQ-3). If they are
 * equal, a proof file is made durable before the record names it. If they differ, a report is kept,
 * and the same write of the record says that the migration rolls back.
 *
 * An unreadable target counts as different, so a copy with wrong checksums is rolled back.
 */
import { join } from 'node:path';

import { exitCodes } from '../../core/error-registry.ts';
import { QuorumshiftError } from '../../core/errors.ts';
import type { StepFacts } from '../../core/migration/step-facts.ts';
import { urisNow } from '../../storage/binding/fences/parking.ts';
import { copiesOf, type Copy } from '../../storage/binding/migration/copies.ts';
import { digestVersionOf } from '../../storage/binding/migration/migration-history.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { compareInstances } from '../../storage/equivalence/compare.ts';
import { makeProof, writeProof, writeReport } from '../../storage/equivalence/proof.ts';
import { stateBytes } from '../preflight/state-size.ts';
import { underControl } from '../step-runner/bulk-work.ts';
import { type Step, type StepBody } from '../step-runner/step.ts';
import { completeFreshCopy, copyingAgain } from './checks/copy-back-checks.ts';
import { fingerprintOfCopies } from './checks/file-fingerprint.ts';
import { openWhole, readAll } from './checks/read-copy.ts';
import { proveVaultDb, validationParts, type ProvenVaultDb } from './vault-db.ts';

export const validateCopy: StepBody = async (step) => {
  const fingerprint = await fingerprintOfCopies(step);
  const { ofVaultDb, ofLog } = await validationParts(step);
  const comparison = await proveVaultDb(ofVaultDb)
    .then(async (vaultDb) => ({
      ...((await readInTurn(ofLog)) ?? (await compareBoth(ofLog))),
      vaultDb,
    }))
    .catch((error: unknown) => ({ error }));
  if ('equal' in comparison && comparison.equal) return prove(step, comparison, fingerprint);
  step.attempt.signal.throwIfAborted();
  return reportUnequal(step, comparison);
};

export const validateCopyBack: StepBody = async (step) => {
  const fingerprint = await fingerprintOfCopies(step);
  const comparison = await compareBoth(step).catch((error: unknown) => ({ error }));
  if ('equal' in comparison && comparison.equal) return prove(step, comparison, fingerprint);
  step.attempt.signal.throwIfAborted();
  // The difference may come from damage in the instance that was copied from.
  const complete = await completeFreshCopy(step);
  if (complete !== null)
    return prove(step, { a: complete.digest, b: complete.digest }, fingerprint);
  return copyingAgain(await reportUnequal(step, comparison));
};

async function reportUnequal(
  step: Step,
  comparison: Extract<Comparison, { equal: false }> | { readonly error: unknown },
): Promise<StepEnding> {
  if ('equal' in comparison) return reportDifference(step, comparison.report);
  const { error } = comparison;
  if (!(error instanceof QuorumshiftError) || error.definition.exitCode !== exitCodes.corrupt) {
    throw error;
  }
  // A copy that cannot be read back is not equal. The rollback determines which side is damaged.
  return rollBack(step, { report: null }, `validation failed: ${error.message}`);
}

/**
 * Reads the target and then the whole source. This read of the source may count as the last read
 * before the cutover (CUT-7). Returns null unless the copies are equal, because only a side-by-side
 * comparison finds where they differ.
 */
async function readInTurn(step: Step) {
  const { migration } = step.guard;
  if (digestVersionOf(migration) === 1) return null;
  const target = await readAll(step, copiesOf(migration).new, [0, 2]);
  if ('damage' in target) return null;
  const source = await readAll(step, copiesOf(migration).original, [1, 2]);
  if ('damage' in source || source.digest.root !== target.digest.root) return null;
  const sourceReadMs = step.context.now().getTime();
  return { equal: true, a: source.digest, b: target.digest, facts: { sourceReadMs } } as const;
}

/** Compares `from` and `to` side by side. @throws the codes of unreadable state */
async function compareBoth(step: Step): Promise<Comparison> {
  const { from, to } = copiesOf(step.guard.migration);
  const a = await openWhole(step.context, from.ref);
  try {
    const b = await openWhole(step.context, to.ref, { isCopy: true });
    try {
      const bytesTotal = 2 * (await stateBytes(a));
      const digestVersion = digestVersionOf(step.guard.migration);
      return await underControl(step, { bytesTotal }, (options) =>
        compareInstances(a, b, { ...options, digestVersion }),
      );
    } finally {
      await b.close();
    }
  } finally {
    await a.close();
  }
}

type Comparison = Awaited<ReturnType<typeof compareInstances>>;

/**
 * @param fingerprint taken before the comparison, so that the cutover notices any change made
 * during the comparison
 */
async function prove(
  step: Step,
  comparison: Pick<Extract<Comparison, { equal: true }>, 'a' | 'b'> & {
    readonly facts?: StepFacts['validate'];
    readonly vaultDb?: ProvenVaultDb | null;
  },
  fingerprint: string | null,
): Promise<StepEnding> {
  const { vaultDb } = comparison;
  const { record, migration } = step.guard;
  const { generation } = record;
  const { from, to } = copiesOf(migration);
  const file = `${migration.id}-${generation}-${record.token.lease}_${record.token.step}.json`;
  // In a migration in place, only the parked names distinguish the two copies.
  const urisOf = ({ ref }: Copy) =>
    isInPlace(migration) ? urisNow(step.context.families, ref) : ref.uris;
  const proof = makeProof({
    migrationId: migration.id,
    generation,
    source: { uris: urisOf(from), digest: comparison.a },
    target: { uris: urisOf(to), digest: comparison.b },
    vaultDb: vaultDb?.proof,
    createdAt: step.store.now(),
  });
  const path = join(step.store.directory.proofs, file);
  await step.guard.effect(async () => {
    await removeUnfinished(step);
    await writeProof(step.context.files, path, proof);
  });
  const digest = comparison.a.root;
  return {
    outcome: 'done',
    info: {
      proof: digest,
      file,
      fingerprint,
      provenMs: step.context.now().getTime(),
      ...comparison.facts,
      ...vaultDb?.facts,
    } satisfies StepFacts['validate'],
    change: (current, state) => ({
      ...current,
      migration: { ...state, proof: { file, digest, generation } },
    }),
  };
}

async function reportDifference(
  step: Step,
  report: Extract<Comparison, { equal: false }>['report'],
): Promise<StepEnding> {
  const { record, migration } = step.guard;
  const file = `${migration.id}-${record.generation}-difference.json`;
  const path = join(step.store.directory.proofs, file);
  await step.guard.effect(async () => {
    await removeUnfinished(step);
    await writeReport(step.context.files, path, report);
  });
  return rollBack(step, { report: file }, `validation failed: ${report.summary}`);
}

/**
 * Removes the partial files of killed attempts. Each attempt's file has a unique name, so no later
 * attempt would overwrite it. No attempt is writing while the lock is held.
 */
async function removeUnfinished({ context, store }: Step): Promise<void> {
  const { proofs } = store.directory;
  for (const name of await context.files.list(proofs)) {
    if (name.endsWith('.tmp')) await context.files.removeFile(join(proofs, name));
  }
}

/** The limit of a reason in characters, because the record, journal and result all hold it. */
const longestReason = 1000;

/** Ends the step with the decision to roll back, unless that is recorded already. */
function rollBack(step: Step, info: StepEnding['info'], said: string): StepEnding {
  const reason = said.slice(0, longestReason);
  return {
    outcome: 'different',
    info: { ...info, reason },
    change: (current, state) => ({
      ...current,
      migration: {
        ...state,
        rollback: state.rollback ?? { by: 'quorumshift', reason, at: step.store.now() },
      },
    }),
  };
}
