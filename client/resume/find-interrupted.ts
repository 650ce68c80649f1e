/**
 * Finds out whether a name's newest run is interrupted, and how a resume would continue it
 * (OPS-16). It changes nothing.
 */
import type { Recalled } from '../../control/runs/recall-run.ts';
import { clusterWorkflowId, fleetWorkflowId, parseReplica, rolloutIdOf } from '../../core/ids.ts';
import { causeOf, isLeftBy, type Cause, type RunAnswers } from '../../core/situation/answers.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';
import type { LatestRun, RunSources } from './run-sources.ts';
import { recordedFacts, storedFacts } from './source-facts.ts';

export interface InterruptedRun {
  readonly workflowId: string;
  readonly id: string;
  readonly cause: Cause;
  readonly answers: RunAnswers;
  /**
   * The workflow id of the rollout that this run was a part of, even if that rollout has left the
   * run to continue alone.
   */
  readonly above: string | null;
  readonly startedMs: number | null;
  readonly recalled: Recalled | null;
  /** The rollout that continues this run. A running rollout does so when it is resumed. */
  readonly parent: InterruptedRun | { readonly running: string } | null;
  /** For a migration, the record on its machine. */
  readonly placed?: PlacedRecord;
}

export interface Wanted {
  readonly workflowId: string;
  /** The id of the run to find, even if it is not the newest. A start passes this id. */
  readonly id?: string | undefined;
  /** A machine to search for the migration, besides those that Temporal and the store name. */
  readonly host?: string | undefined;
}

/** Finds the interrupted run. Null if the run is running, has ended or is unknown. */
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
  // Prefer the store's run if the last workflow failed, which means that its start was refused, or
  // if Temporal was restored from a backup and lacks the newer runs.
  const isStoreNewer =
    past !== null && (latest?.run === 'failed' || past.startedMs >= (latest?.startedMs ?? 0));
  const id = named ?? (isStoreNewer ? past.id : latest?.id) ?? null;
  if (id === null) return null;
  const recalled = id === past?.id || id === named ? newest : await recall(id);
  const own = latest?.id === id && latest.run !== 'failed' ? latest : null;
  const answers = {
    subject: workflowId,
    workflow: own,
    stored: storedFacts(recalled, workflowId),
    kept: recalled?.decisions,
  };
  const fleet =
    recalled === null ? own?.fleet : recalled.fleet?.hasResult === false && recalled.fleet.name;
  return interrupted(sources, {
    id,
    answers,
    recalled,
    above: fleet ? fleetWorkflowId(fleet) : null,
  });
}

async function interrupted(
  sources: RunSources,
  run: Pick<InterruptedRun, 'id' | 'answers' | 'recalled' | 'above' | 'placed'>,
): Promise<InterruptedRun | null> {
  const { id, answers, recalled, above } = run;
  const cause = causeOf(answers);
  if (cause === null) return null;
  const rolloutId = (run.placed && rolloutIdOf(id)) ?? id;
  const found = above === null ? null : await parentOf(sources, above, rolloutId);
  const isLeft = found !== null && 'cause' in found && isLeftBy(found.cause, answers);
  const startedMs = recalled?.past?.startedMs ?? answers.workflow?.startedMs ?? null;
  return { ...run, workflowId: answers.subject, cause, startedMs, parent: isLeft ? null : found };
}

/** The rollout with this id, if it is running or interrupted. */
export async function parentOf(
  sources: RunSources,
  workflowId: string,
  id: string,
): Promise<InterruptedRun['parent']> {
  const latest = await sources.latest(workflowId);
  if (latest?.run === 'running') return latest.id === id ? { running: workflowId } : null;
  const found = await findRollout(sources, { workflowId }, latest);
  return found?.id === id ? found : null;
}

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
  const records = await sources.records(
    [...hosts].map((one) => ({ replica, host: one })),
    true,
  );
  const placed = records.find(({ record }) => record?.migrationId != null) ?? records[0];
  const id = placed?.record?.migrationId ?? (latest ?? newest?.past)?.id ?? null;
  if (placed === undefined || id === null || id !== (named ?? id)) return null;
  const recalled = id === newest?.past?.id ? newest : await recall(id);
  const answers = {
    subject: workflowId,
    workflow: latest?.id === id ? latest : null,
    stored: storedFacts(recalled, workflowId),
    kept: recalled?.decisions,
    record: recordedFacts(placed, id),
  };
  const above = rolloutIdOf(id) === null ? null : clusterWorkflowId(replica.cluster);
  const run = await interrupted(sources, { id, answers, recalled, above, placed });
  // A member that has not begun cannot be continued without its rollout.
  return above !== null && run?.parent === null && placed.record?.migrationId === null ? null : run;
}

/** Extracts the input from the argument of a migration's workflow. */
export function inputIn(argument: unknown): MigrationInput | undefined {
  type Holding = { input?: MigrationInput };
  const given = (argument ?? {}) as Holding & { state?: Holding; start?: Holding };
  return (given.start ?? given.state ?? given).input;
}

/** The outermost interrupted run, for which a resume starts a workflow. */
export function outermost(run: InterruptedRun): InterruptedRun {
  return run.parent !== null && 'id' in run.parent ? outermost(run.parent) : run;
}
