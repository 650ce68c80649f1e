/** What Temporal, the store and the agents answer about one run, and what that means. Pure. */
import {
  unknownAbandon,
  type Authored,
  type Decision,
  type Hold,
  type StandingKind,
} from '../decisions/decision.ts';
import { standingOf, type Ledger } from '../decisions/ledger.ts';
import type { MachineNotes } from '../migration/machine-notes.ts';
import type { RunState } from '../temporal/run-state.ts';

export const interruptionCauses = ['terminated', 'abandoned', 'failed', 'lost'] as const;

type Abandon = Decision<'abandoned'>;

export type Cause = (typeof interruptionCauses)[number];

/**
 * What a workflow reports about itself. A rollout also passes on the accounts of its parts (its
 * clusters and migrations) that are held, abandoned, down or failed.
 */
export interface Account {
  /** The workflow's id. */
  readonly subject: string;
  /** The rollout that the run reports to. */
  readonly parent?: string;
  /**
   * The holds that delay the run, including those of its parents. Absent if the workflow does not
   * know them yet.
   */
  readonly holds?: readonly Hold[];
  readonly abandon?: Abandon | undefined;
  /** The rollbacks and skips of the run and its parts that people have requested. */
  readonly decided?: readonly Decision<StandingKind>[];
  /**
   * The id of the person's rollback that ended the run. Only a resume of the parent can undo that
   * rollback.
   */
  readonly staysBack?: string;
  /** The run has failed, and its parent retries it only at an operator's request. */
  readonly hasFailed?: true;
  /** When the run's first workflow began. */
  readonly startedMs?: number;
  /** The migration has stopped its node, which does not serve again yet. */
  readonly isDown?: boolean;
  /** The machine to ask about the node, which somebody may have started or stopped since. */
  readonly ask?: string;
  /**
   * Whether a failed start of the node is still repeated automatically, or was given up (AVAIL-3).
   */
  readonly start?: 'repeated' | 'given-up';
}

/** Each source's answer about one run. A source that was not asked is undefined. */
export interface RunAnswers {
  readonly subject: string;
  /** Temporal's description of the run's last workflow; null if it has none. */
  readonly workflow?: DescribedWorkflow | null | undefined;
  /** The account from the run's own workflow, if that workflow is running. */
  readonly own?: Account | undefined;
  /** The last account that the run's parent has received. */
  readonly reported?: Account | undefined;
  /** Null if the store does not know the run. */
  readonly stored?: StoredFacts | null | 'silent' | undefined;
  /**
   * The store's ledger for the run, which may also have records about the run's parents and parts.
   */
  readonly kept?: Ledger | undefined;
  /** For a migration, the facts from the record on its machine. */
  readonly record?: RecordedFacts | 'silent' | undefined;
}

export interface DescribedWorkflow {
  readonly run: RunState;
  /** Null unless the workflow has completed. */
  readonly outcome: string | null;
  readonly startedMs: number;
  /**
   * Who terminated the workflow, from its history. The sender chose the name, and nobody has
   * verified it.
   */
  readonly termination?: Authored | undefined;
}

export interface StoredFacts extends Pick<Account, 'abandon'> {
  /** The last start of a workflow for the run. */
  readonly startedMs: number;
  readonly firstStartedMs?: number;
  /** When the run reached an outcome other than `abandoned`; null if it has not. */
  readonly endedMs: number | null;
  /** The store was restored after the last start, so it may have lost decisions. */
  readonly isRestored?: boolean;
}

export interface RecordedFacts extends Pick<Account, 'holds' | 'isDown' | 'startedMs'> {
  /** `unbegun`: the migration has not taken its replica. */
  readonly migration: 'unbegun' | 'in-transition' | 'open' | 'ended';
  /** The stopped node will be started again, unless the run continues first (AVAIL-6). */
  readonly awaitsRescue?: true;
  /**
   * The node does not answer. An interrupted step may have stopped it without recording the stop.
   */
  readonly isSilent?: true;
  /** The last probe could not tell whether the node is running (SITE-18). */
  readonly isUnseen?: true;
  readonly notes?: MachineNotes;
}

export function answered<Facts>(answer: Facts | 'silent' | null | undefined): Facts | undefined {
  return answer === 'silent' || answer === null ? undefined : answer;
}

/** Why the run is interrupted; null if it is running or has ended. */
export function causeOf(run: RunAnswers): Cause | null {
  const { workflow } = run;
  if (isRunning(run) || !isUnfinished(run)) return null;
  if (abandonOf(run) !== undefined) return 'abandoned';
  if (workflow?.run === 'failed') return 'failed';
  return workflow == null || workflow.run === 'completed' ? 'lost' : 'terminated';
}

export function isRunning({ workflow, reported }: RunAnswers): boolean {
  return workflow === undefined ? reported?.abandon === undefined : workflow?.run === 'running';
}

/** The abandon that continuing this run would undo. */
export function abandonOf(run: RunAnswers): Abandon | undefined {
  const { workflow, own, reported } = run;
  const found = own?.abandon ?? answered(run.stored)?.abandon ?? reported?.abandon;
  // The workflow's start undid any earlier abandon. A later abandon is still being recorded.
  if (workflow?.run === 'running')
    return (found?.atMs ?? 0) >= workflow.startedMs ? found : undefined;
  if (!isUnfinished(run)) return undefined;
  return found ?? (workflow?.outcome === 'abandoned' ? unknownAbandon(run.subject) : undefined);
}

function isUnfinished(run: RunAnswers): boolean {
  const { subject, workflow, reported } = run;
  if (workflow === undefined) return true;
  const stored = answered(run.stored);
  const hasEnded = workflow?.run === 'completed' && workflow.outcome !== 'abandoned';
  if (subject.startsWith('replica/')) {
    // The record decides, because an adoption, a promotion or a deletion ends the migration on its
    // machine.
    const { migration } = answered(run.record) ?? {};
    if (migration !== undefined && migration !== 'unbegun') return migration !== 'ended';
    if (isErasedInRollback(run)) return false;
    if (workflow !== null) return workflow.run !== 'failed' && !hasEnded;
    if (reported?.abandon !== undefined) return true;
    return migration === undefined && (reported !== undefined || stored?.endedMs === null);
  }
  if (stored === undefined) return workflow === null ? reported !== undefined : !hasEnded;
  if (workflow === null) return stored.endedMs === null;
  if (!hasEnded) return stored.endedMs === null || stored.endedMs < workflow.startedMs;
  // If the store has a later start than Temporal, then Temporal was restored from a backup.
  const isLater = stored.endedMs === null && stored.startedMs > workflow.startedMs;
  return isLater && workflow.outcome !== 'finalized';
}

/**
 * Whether the migration has ended because a revert of its machine left a person's rollback nothing
 * to undo (CUT-20). Its outcome is `abandoned`, but nobody has abandoned it, and a resume would
 * only end it again.
 */
function isErasedInRollback({ subject, workflow, record, stored, kept = [] }: RunAnswers): boolean {
  const hasEnded = workflow?.run === 'completed' && answered(stored)?.endedMs != null;
  const isErased = answered(record)?.migration === 'unbegun';
  return hasEnded && isErased && standingOf(kept, 'rolled-back', subject) !== undefined;
}

/**
 * Whether an interrupted rollout has left its part to continue alone. A member in transition is
 * never left, because it could then wait for its rollout while its node is down (AVAIL-5).
 */
export function isLeftBy(parent: Cause | null, { record }: RunAnswers): boolean {
  return parent === 'abandoned' && answered(record)?.migration !== 'in-transition';
}
