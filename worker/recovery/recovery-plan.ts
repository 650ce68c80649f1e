/**
 * Plans `quorumshift recover` from the record, and lists what the operator must take responsibility
 * for.
 */
import { fail, type QuorumshiftError } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import type { Loss } from '../../core/migration/losses.ts';
import {
  isInTransition,
  mayServe,
  nextPhase,
  rollbackPlan,
  rollbackStart,
  type Phase,
} from '../../core/phases.ts';
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';
import { swapped } from '../../storage/binding/migration/decisions.ts';

export interface RecoveryOrder {
  readonly by: string;
  /** If true, returns to the source. Otherwise continues until nothing is in transition. */
  readonly isBack: boolean;
  /** Digest of the proof that the operator approves. */
  readonly approved: string | null;
  /** Losses that the operator accepts, each once, if a step asks for them. */
  readonly accepted?: readonly Loss[];
  /**
   * Why the Raft group can tolerate the recovery. The group's lock is in Temporal, so the operator
   * is responsible for it.
   */
  readonly standalone: string | null;
}

/** In order, if each succeeds; empty if nothing is in transition. */
export function recoverySteps(
  record: BindingRecord,
  { isBack }: Pick<RecoveryOrder, 'isBack'>,
): readonly Phase[] {
  const { migration } = record;
  if (migration === null) return [];
  const present = swapped(migration, record);
  if (isBack && rollbackStart(present) !== null) return rollbackPlan(present);
  const steps: Phase[] = [];
  let { phase } = migration;
  while (isInTransition(phase)) {
    steps.push(phase);
    phase = nextPhase({ ...migration, phase }, 'done');
  }
  return steps;
}

/** Why the recovery may not begin; each error says what the operator has to give or to do. */
export function recoveryObstacles(
  record: BindingRecord,
  order: RecoveryOrder,
): readonly QuorumshiftError[] {
  const replica = replicaText(record.replica);
  const { migration, lastEnded } = record;
  const { isBack, approved, standalone } = order;
  if (isBack && !canEndBack(record)) {
    const ended = lastEnded === null ? 'its record names none' : `${lastEnded.id} has ended`;
    const actual = migration === null ? ended : `it is in phase ${migration.phase}`;
    const required = 'a migration that is not finalized must own it';
    return [fail('migration.illegal-action', { action: 'roll back', replica, required, actual })];
  }
  if (migration === null) return [];
  const obstacles: QuorumshiftError[] = [];
  const steps = recoverySteps(record, order);
  const risk = steps.find((step) => endangers(migration, step));
  if (risk !== undefined && standalone === null) {
    obstacles.push(fail('recovery.needs-standalone', { replica, step: risk }));
  }
  const digest = migration.proof?.digest ?? null;
  if (approved !== null && approved !== digest) {
    obstacles.push(fail('proof.stale', { present: digest ?? 'none yet', given: approved }));
  } else if (approved === null && steps[0] === 'swap' && needsApproval(migration)) {
    obstacles.push(fail('recovery.needs-approval', { replica, digest: digest ?? '' }));
  }
  return obstacles;
}

/** Whether its cutover needs an approval. The cutover of a rollback needs none. */
export function needsApproval({ input, direction }: MigrationState): boolean {
  return input.policy.approval === 'manual' && direction === 'forward';
}

function canEndBack({ migration, lastEnded }: BindingRecord): boolean {
  if (migration === null) return lastEnded?.result === 'rolled-back';
  return migration.rollback !== null || rollbackStart(migration) !== null;
}

/** Whether the step stops a replica that may serve now, or exchanges the storage under it. */
function endangers({ mode, phase, results }: MigrationState, step: Phase): boolean {
  if (mode === 'live') return step === 'swap' || step === 'rollback-swap';
  if (step !== 'rollback-stop') return step === 'stop';
  // Once a rollback is decided, the decision records the phase that the migration was in.
  const decision = results.findLast(({ next }) => next === 'rollback-stop');
  return mayServe(mode, phase === 'rollback-stop' ? (decision?.did ?? phase) : phase);
}
