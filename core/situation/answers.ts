/** What Temporal, the store and the agents answer about one run, and what that means. Pure. */
import {
  unknownAbandon,
  type Authored,
  type Decision,
  type Hold,
  type StandingKind,
} from '../decisions/decision.ts';
import type { Ledger } from '../decisions/ledger.ts';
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
  /** The rollout that it reports to. */
  readonly parent?: string;
  /** The holds that delay it, also those of its parents. Absent if it does not know them yet. */
  readonly holds?: readonly Hold[];
  readonly abandon?: Abandon | undefined;
  /** The rollbacks and skips of the run and its parts that people have requested. */
  readonly decided?: readonly Decision<StandingKind>[];
  /** The id of a person's rollback that has ended it. Its parent takes the resume for that. */
  readonly staysBack?: string;
  /** Its parent tries it again only at an operator's request. */
  readonly hasFailed?: true;
  /** When the first of its workflows began. */
  readonly startedMs?: number;
  /** The migration has stopped its node, which does not serve again yet. */
  readonly isDown?: boolean;
  /** The machine to ask about the node, which somebody may have started or stopped since. */
  readonly ask?: string;
  /** Whether a failed start is repeated automatically, or no longer (AVAIL-3). */
  readonly start?: 'repeated' | 'given-up';
}

/** Each source's answer about one run. A source that was not asked is undefined. */
export interface RunAnswers {
  readonly subject: string;
  /** Temporal's description of the run's last workflow; null if it has none. */
  readonly workflow?: DescribedWorkflow | null | undefined;
  /** The account of its running workflow. */
  readonly own?: Account | undefined;
  /** The account that its parent has received last. */
  readonly reported?: Account | undefined;
  /** Null if the store does not know the run. */
  readonly stored?: StoredFacts | null | 'silent' | undefined;
  /** The store's ledger for it, which may have records about its parents and parts too. */
  readonly kept?: Ledger | undefined;
  /** For a migration, the facts from the record on its machine. */
  readonly record?: RecordedFacts | 'silent' | undefined;
}

export interface DescribedWorkflow {
  readonly run: RunState;
  /** Null unless it has completed. */
  readonly outcome: string | null;
  readonly startedMs: number;
  /** From its history, where the sender has named itself. Nobody has verified that name. */
  readonly termination?: Authored | undefined;
}

export interface StoredFacts extends Pick<Account, 'abandon'> {
  /** The last start of a workflow for the run. */
  readonly startedMs: number;
  readonly firstStartedMs?: number;
  /** When it reached an outcome other than `abandoned`; null if it has not. */
  readonly endedMs: number | null;
  /** The store was restored since that start, so it may have lost decisions. */
  readonly isRestored?: boolean;
}

export interface RecordedFacts extends Pick<Account, 'holds' | 'isDown' | 'startedMs'> {
  /** `unbegun`: the migration has not taken its replica. */
  readonly migration: 'unbegun' | 'in-transition' | 'open' | 'ended';
  /** Its stopped node starts again, unless the run continues first (AVAIL-6). */
  readonly awaitsRescue?: true;
  /** Its node does not answer. An interrupted step may have stopped it without recording that. */
  readonly isSilent?: true;
  /** Its last probe has found no sign of the node, running or not (SITE-18). */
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
  // An abandon from before the workflow's start was undone by it. A later one is still being
  // recorded.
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
    if (workflow !== null) return workflow.run !== 'failed' && !hasEnded;
    if (reported?.abandon !== undefined) return true;
    return migration === undefined && (reported !== undefined || stored?.endedMs === null);
  }
  if (stored === undefined) return workflow === null ? reported !== undefined : !hasEnded;
  if (workflow === null) return stored.endedMs === null;
  if (!hasEnded) return stored.endedMs === null || stored.endedMs < workflow.startedMs;
  // The store has a later start than Temporal, which was restored from a backup.
  const isLater = stored.endedMs === null && stored.startedMs > workflow.startedMs;
  return isLater && workflow.outcome !== 'finalized';
}

/**
 * Whether an interrupted rollout has left its part to continue alone. A member in transition could
 * then wait for its rollout while its node is down (AVAIL-5).
 */
export function isLeftBy(parent: Cause | null, { record }: RunAnswers): boolean {
  return parent === 'abandoned' && answered(record)?.migration !== 'in-transition';
}
