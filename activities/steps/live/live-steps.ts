/**
 * The steps of a live migration. Each one is a call to the storage host, which carries it out and
 * writes every change of primary or mirror into the record. A step reads the record first and does
 * only what is missing.
 *
 * The call carries the fencing token of the step. The storage host checks it in the section that
 * changes the record, so a late attempt changes nothing there either (OPS-5).
 */
import { join } from 'node:path';

import { hasCode, messageOf } from '../../../core/errors.ts';
import type { StepFacts } from '../../../core/migration/step-facts.ts';
import type { Proof } from '../../../host/proto/gen/storage_host_admin.ts';
import type { BindingRecord, MigrationState } from '../../../schemas/binding-record.ts';
import { isSame } from '../../../storage/binding/fences/parking.ts';
import { copiesOf, type Copy } from '../../../storage/binding/migration/copies.ts';
import type { StepEnding } from '../../../storage/binding/migration/step-guard.ts';
import { readProof } from '../../../storage/equivalence/proof.ts';
import { digestVersion } from '../../../storage/image/digest/digest-tree.ts';
import { turnedBack } from '../../step-runner/copy-changes.ts';
import { type Step, type StepBody } from '../../step-runner/step.ts';
import { checkProof } from '../swap.ts';
import { requireTargetRoom } from './full-target.ts';
import { giveUpSide, requireSourceDisk } from './live-removal.ts';
import { askForBulk, askHost, unlessLost } from './storage-host-calls.ts';

export { dropMirror, finalizeLive } from './live-removal.ts';

/** Creates the mirror and begins dual write, after removing what a failed mirror left. */
export const startMirror: StepBody = async (step) => {
  const { record, migration } = step.guard;
  if (record.mirror === null && record.former !== null) {
    await askHost(step, (client, asked) => client.drop(asked));
  }
  const { uris } = copiesOf(migration).to;
  // A storage host that reports no schemes is of a release that copies only listed files.
  const copiesWholeTree = (await askHost(step, (client) => client.schemes())).length > 0;
  await askForBulk(step, (client, asked, onProgress) =>
    client.mirror({ ...asked, target: uris, bytesPerSecond: null }, onProgress),
  );
  return {
    outcome: 'done',
    info: {
      mirror: uris.log,
      ...(copiesWholeTree && { digestVersion }),
    } satisfies StepFacts['mirror'],
  };
};

export const startMirrorBack: StepBody = async (step) => {
  await requireSourceDisk(step);
  return startMirror(step);
};

/** Reads back and compares both sides of the pair while writes continue. */
export const validateMirror: StepBody = (step) =>
  unlessLost(step, async () => {
    try {
      return proven(await prove(step, proofAge(step)));
    } catch (error) {
      if (!hasCode(error, 'state.different') && !hasCode(error, 'snapshot.kept-elsewhere'))
        throw error;
      const reason = `validation failed: ${messageOf(error)}`;
      return { outcome: 'different', info: { reason }, change: withRollback(step, reason) };
    }
  });

/** A copy back cannot be rolled back, so a mirror with any fault is dropped and made again. */
export const validateMirrorBack: StepBody = (step) =>
  unlessLost(step, async () => {
    try {
      return proven(await prove(step, proofAge(step)));
    } catch (error) {
      if (!isMirrorFault(error) && !hasCode(error, 'snapshot.kept-elsewhere')) throw error;
      await requireSourceDisk(step);
      await askHost(step, (client, asked) => client.drop(asked));
      return { outcome: 'different', info: { reason: `validation failed: ${messageOf(error)}` } };
    }
  });

/**
 * Reads both sides completely before a rollback after the cutover (CUT-11). If the source has
 * failed or differs, it is moved aside, and the state is copied back to a fresh instance at its
 * paths. If the target has lost something, the storage host refuses, and says how to continue.
 */
export const validateWayBack: StepBody = async (step) => {
  const ending = await unlessLost(step, async () => {
    try {
      // If the proof has become stale, only the changes are read again.
      const isRead = step.guard.migration.results.at(-1)?.outcome === 'stale';
      return proven(await prove(step, isRead ? proofAge(step) : 0));
    } catch (error) {
      if (!isMirrorFault(error)) throw error;
      return { outcome: 'different', info: { reason: messageOf(error) } };
    }
  });
  if (ending.outcome === 'done') return ending;
  // A write that the full target has refused is no fault of the source.
  await requireTargetRoom(step.context, step.guard.migration, 'roll back');
  await requireSourceDisk(step);
  const aside = await giveUpSide(step, 'source', (client, asked) =>
    client.finalize({ ...asked, deletes: false }),
  );
  const info = { ...ending.info, aside: aside.join(', ') };
  return { outcome: ending.outcome, info, change: beginCopyBack };
};

/** Checks during the soak that the source is still there and equal. Changes nothing. */
export const validateInSoak: StepBody = (step) =>
  unlessLost(step, async () => {
    try {
      const { outcome, info } = proven(await prove(step, null));
      return { outcome, info };
    } catch (error) {
      if (!hasCode(error, 'state.different')) throw error;
      return { outcome: 'different', info: { reason: error.message } };
    }
  });

/** The cutover, also that of a rollback. @throws `proof.stale` without approval of this proof */
export const cutOver: StepBody = (step) => cutOverTo(step, copiesOf(step.guard.migration).to);

/** Cuts over to the source, which stayed the mirror. */
export const cutBack: StepBody = (step) => cutOverTo(step, copiesOf(step.guard.migration).original);

async function cutOverTo(step: Step, { ref }: Copy): Promise<StepEnding> {
  const { record, migration } = step.guard;
  const info = { primary: ref.uris.log };
  // An earlier attempt was killed after the cutover.
  if (isSame(record.primary, ref)) return { outcome: 'done', info };
  return unlessLost(step, async () => {
    const { proof } = migration;
    const stale = {
      outcome: 'stale',
      info: { reason: 'the proof no longer covers enough of the log' },
    } as const;
    if (proof?.generation !== record.generation) return stale;
    if (await isTooOld(step, proof.file)) return stale;
    if (step.phase === 'swap') checkProof(step);
    try {
      const { pauseMs } = await askHost(step, (client, asked) =>
        client.cutOver({ ...asked, digest: proof.digest }),
      );
      return { outcome: 'done', info: { ...info, pauseMs } satisfies StepFacts['swap'] };
    } catch (error) {
      if (hasCode(error, 'proof.stale')) return stale;
      // The next validation finds out which side is damaged, and how to continue without it.
      if (!hasCode(error, 'snapshot.file-missing') && !hasCode(error, 'data.corrupt')) throw error;
      return { outcome: 'stale', info: { reason: messageOf(error) } };
    }
  });
}

/**
 * Whether the error is the mirror's fault. The storage host reads the primary before it reports one
 * of these. If it refuses the whole replica for such a reason, it also refuses to drop the mirror.
 */
function isMirrorFault(error: unknown): boolean {
  const codes = ['state.different', 'data.corrupt', 'snapshot.file-missing', 'io.failed'] as const;
  return codes.some((code) => hasCode(error, code));
}

/** Whether the policy asks for a newer proof than the one on record. */
async function isTooOld(step: Step, file: string): Promise<boolean> {
  const { context, store } = step;
  const proofMaxAgeSeconds = proofAge(step);
  if (proofMaxAgeSeconds === null) return false;
  const proof = await readProof(store.files, join(store.directory.proofs, file));
  const madeMs = Date.parse(proof?.createdAt ?? '');
  return !(context.now().getTime() - madeMs <= proofMaxAgeSeconds * 1000);
}

/** The maximum age of the data that a cutover relies on; null if the policy sets none. */
function proofAge({ guard }: Step): number | null {
  return guard.migration.input.policy.proofMaxAgeSeconds;
}

/**
 * Has the storage host compare both sides.
 * @param readWithinSeconds as in the admin protocol; null uses the storage host's setting
 */
function prove(step: Step, readWithinSeconds: number | null): Promise<Proof> {
  return askForBulk(step, (client, asked, onProgress) =>
    client.prove({ ...asked, readWithinSeconds }, onProgress),
  );
}

function proven({ digest, file, firstIndex, lastIndex, generation }: Proof): StepEnding {
  const proof = { digest, file, generation: Number(generation) };
  return {
    outcome: 'done',
    info: {
      proof: digest,
      file,
      firstIndex: String(firstIndex),
      lastIndex: String(lastIndex),
    } satisfies StepFacts['validate'],
    change: (record, migration) => ({ ...record, migration: { ...migration, proof } }),
  };
}

function withRollback(step: Step, reason: string): NonNullable<StepEnding['change']> {
  const rollback = { by: 'quorumshift', reason, at: step.store.now() };
  return (record, migration) => ({
    ...record,
    migration: { ...migration, rollback: migration.rollback ?? rollback },
  });
}

function beginCopyBack(record: BindingRecord, migration: MigrationState): BindingRecord {
  const { new: from, original: to } = copiesOf(migration);
  return { ...record, migration: turnedBack(migration, { from, to }) };
}
