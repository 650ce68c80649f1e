/**
 * Operators' decisions about a migration: to roll back, to cancel a rollback, and to accept a
 * loss. Each is written into the record before its first effect. So it survives the workflow,
 * and a repeated request finds it there (OPS-5).
 */
import { fail } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import type { Loss } from '../../../core/migration/losses.ts';
import type { DecisionFacts } from '../../../core/migration/step-facts.ts';
import { forwardStart, rollbackStart, type Phase } from '../../../core/phases.ts';
import type { BindingRecord, MigrationState, StepResult } from '../../../schemas/binding-record.ts';
import { isSame } from '../fences/parking.ts';
import type { RecordStore } from '../record/record-store.ts';
import { checkNewer, recordedResult, type AnyClaim } from './step-guard.ts';
import { isOnTarget } from './path-occupant.ts';

export interface DecisionRequest {
  readonly by: string;
  readonly reason: string;
}

/**
 * Records in the journal, and only there, that an operator takes responsibility for the Raft group,
 * because a recovery cannot take the group's lock.
 * @throws `record.superseded` when the replica has another owner by now
 */
export async function noteStandalone(
  store: RecordStore,
  claim: AnyClaim,
  { by, reason }: DecisionRequest,
): Promise<void> {
  await store.locked(async ({ record, write }) => {
    const { record: next } = checkNewer(record, claim);
    await write({ next, audit: { event: 'decide-standalone', by, details: { reason } } });
  });
}

interface Decision {
  readonly name: DecisionFacts['decision'];
  /** The phase that it leads to. @throws `migration.illegal-action` */
  readonly next: (migration: MigrationState, record: BindingRecord) => Phase;
  /** What else it changes. */
  readonly change: (migration: MigrationState) => Partial<MigrationState>;
  /** What else the result and the journal say. */
  readonly details?: Pick<DecisionFacts, 'accepted'>;
}

/**
 * Decides to roll back. From then on no step goes forward.
 * @throws `migration.illegal-action` when the phase no longer allows it, `record.superseded`
 */
export async function decideRollback(
  store: RecordStore,
  claim: AnyClaim,
  request: DecisionRequest,
): Promise<StepResult> {
  return decide(store, claim, {
    request,
    name: 'rollback',
    next: (migration, record) =>
      rollbackStart(swapped(migration, record)) ??
      refuse(store, migration, {
        action: 'roll back',
        required: 'it must not be finalized or already rolling back',
      }),
    change: () => ({ rollback: { by: request.by, reason: request.reason, at: store.now() } }),
  });
}

/**
 * Decides to cancel a rollback, and to stay on the target. A rollback that copies the state back
 * stays in the record until a digest has shown that nothing changed on the target.
 * @throws `migration.illegal-action` in every other situation, and after the rollback's own
 *   cutover; `record.superseded`
 */
export async function decideForward(
  store: RecordStore,
  claim: AnyClaim,
  request: DecisionRequest,
): Promise<StepResult> {
  return decide(store, claim, {
    request,
    name: 'forward-again',
    next: (migration, record) =>
      forwardStart(migration, isOnTarget(record, migration)) ??
      refuse(store, migration, {
        action: 'cancel the rollback of',
        required: 'a stopped replica must be rolling back, with the target still its primary',
      }),
    change: ({ direction }) => (direction === 'forward' ? { rollback: null } : {}),
  });
}

/**
 * Records that an operator accepts a loss (CUT-12). This is a permission, not an order. The step
 * that asked checks the disks again, and loses nothing if they are back.
 * @throws `record.superseded`
 */
export async function decideAccept(
  store: RecordStore,
  claim: AnyClaim,
  request: DecisionRequest & { readonly loss: Loss },
): Promise<StepResult> {
  return decide(store, claim, {
    request,
    name: 'accept',
    next: ({ phase }) => phase,
    change: () => ({}),
    details: { accepted: request.loss },
  });
}

async function decide(
  store: RecordStore,
  claim: AnyClaim,
  {
    request,
    name,
    next: nextOf,
    change,
    details,
  }: Decision & { readonly request: DecisionRequest },
): Promise<StepResult> {
  return store.locked(async ({ record, write, confirm }) => {
    const done = recordedResult(record, claim);
    if (done !== undefined) {
      await confirm();
      return done;
    }
    const { token } = claim;
    const { migration, record: current } = checkNewer(record, claim);
    const next = nextOf(migration, current);
    const { by, reason } = request;
    const result: StepResult = {
      step: token.step,
      did: migration.phase,
      next,
      outcome: 'done',
      info: { decision: name, by, reason, ...details } satisfies DecisionFacts,
    };
    const results = [...migration.results, result];
    const decided = { ...migration, ...change(migration), phase: next, results };
    await write({
      next: { ...current, token, migration: decided },
      audit: { event: `decide-${name}`, by, details: { reason, ...details } },
    });
    return result;
  });
}

/**
 * In a live migration the storage host changes the record before the step of the cutover ends. A
 * rollback at that moment begins as in the phase after it.
 */
export function swapped(migration: MigrationState, { primary }: BindingRecord): MigrationState {
  const { mode, phase, target } = migration;
  const isSwapped = mode === 'live' && phase === 'swap' && isSame(primary, target);
  return isSwapped ? { ...migration, phase: 'probe' } : migration;
}

function refuse(
  store: RecordStore,
  { phase, direction }: MigrationState,
  why: { readonly action: string; readonly required: string },
): never {
  throw fail('migration.illegal-action', {
    ...why,
    replica: replicaText(store.replica),
    actual: `it is in phase ${phase}${direction === 'back' ? ' of a copy back' : ''}`,
  });
}
