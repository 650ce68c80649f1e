/**
 * Makes the mirror the primary, in a pause whose length does not depend on the state's size: what
 * changed since the proof is compared, then the record is swapped (EQ-5). Dual write continues in
 * the other direction.
 *
 * Most of that is done before writers have to wait: the changes are compared, and the audit line,
 * the record and the stamps are made durable under temporary names. Writers wait only for the
 * last few entries, the renames of record, copy and stamps, and their syncs.
 */
import { assert, fail } from '../../core/errors.ts';
import type { BindingRecord, MirrorState } from '../../schemas/binding-record.ts';
import { requireNoStrays } from '../../storage/binding/locations/other-files.ts';
import type { HeldProof } from './incremental-proof.ts';
import { barrierBytes } from './mirror-bootstrap.ts';
import type { Caller } from './mirror-caller.ts';
import type { MirrorContext } from './mirror-context.ts';
import type { MirrorProver } from './mirror-prover.ts';
import { whileSnapshotsWait, whileWritersWait } from './pair-barriers.ts';

interface CutoverRequest {
  /** Of the proof to rely on; by default the last proof. */
  readonly digest: string | undefined;
  readonly caller: Caller;
}

/**
 * Makes the proven mirror the primary.
 * @returns how long writers waited, in milliseconds
 * @throws `proof.stale` when there is none of this generation, or too much has changed since
 */
export async function cutOverToMirror(
  { carry, checks, families, pair, records, stoppable, store }: MirrorContext,
  prover: MirrorProver,
  { digest, caller }: CutoverRequest,
): Promise<number> {
  const held = prover.heldProof;
  if (held === null) throw stale('there is none', digest ?? 'none');
  if (digest !== undefined && held.proof.source.digest !== digest) {
    throw stale(held.proof.source.digest, digest);
  }
  const loss = await checks.mirrorLoss('names');
  if (loss !== null) throw stale(`invalid, because ${loss}`, held.proof.source.digest);
  // A rollback does not wait for a stray file, because the side that has it is not deleted.
  if ((await store.read())?.mirror?.wasPrimary === false) {
    await requireNoStrays({ families, files: store.files }, pair().engine.primary.uris);
  }
  if (!(await carry())) throw stale('a proof of the current mirror', held.proof.source.digest);
  await held.bringForward(stoppable({}));
  const change = (record: BindingRecord) => withSidesExchanged(record, held);
  const prepared = await records.prepare('cutover', caller, change);
  let pauseMs = 0;
  const swap = async (): Promise<void> => {
    const begun = performance.now();
    const { engine } = pair();
    await held.requireSameSince(engine, barrierBytes);
    if (!(await records.take(prepared))) await records.change('cutover', caller, change);
    engine.swap();
    prover.releaseProof();
    pauseMs = performance.now() - begun;
  };
  await whileSnapshotsWait(pair(), async () => {
    if (held.lacksSnapshot) await held.bringForward(stoppable({}));
    await whileWritersWait(pair(), swap, 'cutover');
  });
  return pauseMs;
}

/**
 * Returns the record with the primary and the mirror exchanged.
 * @throws `proof.stale` when the record is of another generation than the proof
 */
function withSidesExchanged(record: BindingRecord, { proof }: HeldProof): BindingRecord {
  if (record.generation !== proof.generation) {
    throw stale(`generation ${record.generation}`, `generation ${proof.generation}`);
  }
  assert(record.mirror?.stage === 'dual', 'a cutover is of a pair');
  const { ref, window } = record.mirror;
  const mirror: MirrorState = { stage: 'dual', ref: record.primary, wasPrimary: true, window };
  return { ...record, primary: ref, mirror };
}

function stale(required: string, given: string): Error {
  return fail('proof.stale', { present: required, given });
}
