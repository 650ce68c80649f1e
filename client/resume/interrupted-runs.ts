/**
 * Finds out whether a name's newest run is interrupted, and how a resume would continue it
 * (OPS-16). It changes nothing.
 */
import type { PlacedReplica, Recalled } from '../../activities/contract.ts';
import {
  clusterWorkflowId,
  fleetWorkflowId,
  parseReplica,
  replicaText,
  replicaWorkflowId,
  rolloutIdOf,
} from '../../core/ids.ts';
import type { Hold } from '../../core/migration/holds.ts';
import { isInTransition, isNodeDown } from '../../core/phases.ts';
import { resumeCommand, type Interruption } from '../../core/view/interruption.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';
import type { LatestRun, RunSources } from './run-sources.ts';

export interface InterruptedRun {
  readonly workflowId: string;
  readonly id: string;
  readonly cause: Interruption['cause'];
  readonly startedMs: number | null;
  readonly recalled: Recalled | null;
  /** The rollout that continues it. A running one does so at its own resume. */
  readonly parent: InterruptedRun | { readonly running: string } | null;
  /** A migration's record. */
  readonly placed?: PlacedRecord;
}

export interface Wanted {
  readonly workflowId: string;
  /** Also finds this run if it is not the newest, as a start does. */
  readonly id?: string | undefined;
  /** Where a migration is, besides the machines that Temporal and the store name. */
  readonly host?: string | undefined;
}

/** Null if the run is running, has ended or is unknown. */
export async function findInterrupted(
  sources: RunSources,
  wanted: Wanted,
): Promise<InterruptedRun | null> {
  const latest = await sources.latest(wanted.workflowId);
  if (latest?.run === 'running') return null;
  const find = wanted.workflowId.startsWith('replica/') ? findMigration : findRollout;
  return find(sources, wanted, latest);
}

async function findRollout(
  sources: RunSources,
  { workflowId, id: named }: Wanted,
  latest: LatestRun | null,
): Promise<InterruptedRun | null> {
  const recall = (id?: string) => sources.recall({ subject: workflowId, id, withDetails: true });
  const newest = await recall(named);
  const past = newest?.past ?? null;
  // A failed workflow was refused, and a restored Temporal lacks the newer runs.
  const isStoreNewer =
    past !== null && (latest?.run === 'failed' || past.startedMs >= (latest?.startedMs ?? 0));
  const id = named ?? (isStoreNewer ? past.id : latest?.id) ?? null;
  if (id === null) return null;
  const recalled = id === past?.id || id === named ? newest : await recall(id);
  const own = latest?.id === id && latest.run !== 'failed' ? latest : null;
  const { endedMs = null, startedMs = null } = recalled?.past ?? {};
  if (own === null ? startedMs === null : hasEnded(own) && !wasStartedSince(own, recalled))
    return null;
  if (endedMs !== null && (own === null || hasEnded(own) || endedMs >= own.startedMs)) return null;
  const run = { workflowId, id, recalled, startedMs: startedMs ?? own?.startedMs ?? null };
  const fleet =
    recalled === null ? own?.fleet : recalled.fleet?.hasResult === false && recalled.fleet.name;
  const parent = fleet ? await parentOf(sources, fleetWorkflowId(fleet), id) : null;
  // An abandoned fleet has left its clusters to continue by themselves.
  const isLeft = parent !== null && 'cause' in parent && parent.cause === 'abandoned';
  return { ...run, cause: causeOf(own, recalled), parent: isLeft ? null : parent };
}

function hasEnded({ run, outcome }: LatestRun): boolean {
  return run === 'completed' && outcome !== 'abandoned';
}

/** Whether the store has a later start than Temporal, which was restored from a backup. */
function wasStartedSince(own: LatestRun, recalled: Recalled | null): boolean {
  return (
    recalled?.past?.endedMs === null &&
    recalled.past.startedMs > own.startedMs &&
    own.outcome !== 'finalized'
  );
}

function causeOf(own: LatestRun | null, recalled: Recalled | null): Interruption['cause'] {
  if (own?.outcome === 'abandoned' || recalled?.past?.abandonedBy != null) return 'abandoned';
  if (own?.run === 'failed') return 'failed';
  return own === null || own.run === 'completed' ? 'lost' : 'terminated';
}

async function parentOf(
  sources: RunSources,
  workflowId: string,
  id: string,
): Promise<InterruptedRun['parent']> {
  const latest = await sources.latest(workflowId);
  if (latest?.run === 'running') return latest.id === id ? { running: workflowId } : null;
  const found = await findRollout(sources, { workflowId }, latest);
  return found?.id === id ? found : null;
}

/** The machine's record decides, because an adoption, a promotion or a deletion ends it there. */
async function findMigration(
  sources: RunSources,
  { workflowId, id: named, host }: Wanted,
  latest: LatestRun | null,
): Promise<InterruptedRun | null> {
  const replica = parseReplica(workflowId.slice('replica/'.length));
  const recall = (id?: string) => sources.recall({ subject: workflowId, id, withDetails: true });
  const newest = await recall();
  const last = latest && inputIn(await sources.argumentOf(workflowId));
  const stored = newest?.details?.replicas.map((one) => one.host) ?? [];
  const hosts = new Set([host, last?.host, ...stored].filter((one) => one !== undefined));
  const answers = await sources.records(
    [...hosts].map((one) => ({ replica, host: one })),
    true,
  );
  const placed = answers.find(({ record }) => record?.migrationId != null) ?? answers[0];
  const id = placed?.record?.migrationId ?? unrecordedId(placed, latest, newest);
  if (placed === undefined || id === null || id !== (named ?? id)) return null;
  const recalled = id === newest?.past?.id ? newest : await recall(id);
  const own = latest?.id === id ? latest : null;
  const rolloutId = rolloutIdOf(id);
  const found =
    rolloutId && (await parentOf(sources, clusterWorkflowId(replica.cluster), rolloutId));
  // Alone, a member in transition could wait for its rollout while its node is down (AVAIL-5).
  const isLeft =
    found &&
    'cause' in found &&
    found.cause === 'abandoned' &&
    !isInTransition(placed.record?.phase ?? null);
  const parent = isLeft ? null : found || null;
  // A member that has not begun has nothing to continue without its rollout.
  if (rolloutId !== null && parent === null && placed.record?.migrationId === null) return null;
  const startedMs = own?.startedMs ?? recalled?.past?.startedMs ?? null;
  return { workflowId, id, cause: causeOf(own, recalled), startedMs, recalled, parent, placed };
}

/** The migration that has not taken its replica yet, or whose machine does not answer. */
function unrecordedId(
  placed: PlacedRecord | undefined,
  latest: LatestRun | null,
  recalled: Recalled | null,
): string | null {
  if (latest !== null) {
    const isOver =
      latest.run === 'failed' || hasEnded(latest) || placed?.record?.lastEnded === latest.id;
    return isOver ? null : latest.id;
  }
  const isOpen = placed?.record === undefined && recalled?.past?.endedMs === null;
  return isOpen ? recalled.past.id : null;
}

/** @param argument of a migration's workflow */
export function inputIn(argument: unknown): MigrationInput | undefined {
  const given = (argument ?? {}) as { input?: MigrationInput; state?: { input?: MigrationInput } };
  return given.input ?? given.state?.input;
}

/** The run for which a resume starts a workflow. */
export function outermost(run: InterruptedRun): InterruptedRun {
  return run.parent !== null && 'id' in run.parent ? outermost(run.parent) : run;
}

export function holdOf(run: InterruptedRun): Hold | null {
  const own = run.recalled?.past?.hold ?? null;
  return (run.parent !== null && 'id' in run.parent ? holdOf(run.parent) : null) ?? own;
}

/** Why continuing it needs the role `approve`; null if `operate` is enough (AUTH-1). */
export function whyApproval(run: InterruptedRun): string | null {
  const { cause, recalled, parent } = run;
  const ofParent = parent !== null && 'id' in parent ? whyApproval(parent) : undefined;
  if (cause === 'abandoned') return 'it was abandoned';
  if (recalled?.details?.hasAbandonedPart === true) return 'a part of it was abandoned';
  // Only the rollout has lines in the audit log.
  if (ofParent !== undefined) return ofParent;
  const isKnown = recalled?.past != null && recalled.details?.isRestored === false;
  return isKnown ? null : 'the control store does not show that nobody abandoned it';
}

/** Asks the run's machines whether a node is down. */
export async function interruptionOf(
  sources: RunSources,
  run: InterruptedRun,
  reported: readonly PlacedReplica[] = [],
): Promise<Interruption> {
  const { workflowId, cause, placed, recalled } = run;
  const stored = recalled?.details?.replicas ?? [];
  const answers = placed ? [placed] : await sources.records(stored.length > 0 ? stored : reported);
  const names = (holds: (record: PlacedRecord['record']) => boolean): string[] =>
    answers.filter(({ record }) => holds(record)).map(({ replica }) => replicaText(replica));
  const { parent } = outermost(run);
  const isComplete = recalled !== null || answers.length > 0;
  return {
    cause,
    down: names((record) => isNodeDown(record?.mode ?? 'stopped', record?.phase ?? null)),
    unchecked: isComplete ? names((record) => record === undefined) : null,
    hold: holdOf(run),
    next: resumeCommand(parent !== null && 'running' in parent ? parent.running : workflowId),
  };
}

/** Whether a member's workflow was abandoned while its cluster had none to report that to. */
export async function hasAbandonedMember(
  sources: RunSources,
  run: InterruptedRun,
): Promise<boolean> {
  if (run.workflowId.startsWith('replica/')) return false;
  const replicas = run.recalled?.details?.replicas ?? [];
  const runs = await Promise.all(
    replicas.map(({ replica }) => sources.latest(replicaWorkflowId(replica))),
  );
  return runs.some((one) => one?.outcome === 'abandoned' && rolloutIdOf(one.id ?? '') === run.id);
}
