/** Converts the answers of the store and the agents, of any release, for core/situation/. Pure. */
import type { Recalled } from '../../activities/contract.ts';
import { holdOf, unknownAbandon } from '../../core/decisions/decision.ts';
import { standingOf } from '../../core/decisions/ledger.ts';
import { replicaWorkflowId, rolloutIdOf } from '../../core/ids.ts';
import { notesIn } from '../../core/migration/machine-notes.ts';
import { isInTransition, isNodeDown, isStartPhase } from '../../core/phases.ts';
import type { Account, RunAnswers } from '../../core/situation/answers.ts';
import type { PlacedRecord } from '../../workflows/questions/recall-runs.ts';

export function storedFacts(answer: Recalled | null, subject: string): RunAnswers['stored'] {
  if (answer === null) return 'silent';
  if (answer.past === null) return null;
  const unknown = answer.past.isAbandoned ? unknownAbandon(subject) : undefined;
  return {
    ...answer.past,
    abandon: standingOf(answer.decisions, 'abandoned', subject) ?? unknown,
    isRestored: answer.details?.isRestored !== false,
  };
}

/** @param id of the migration, or of its rollout */
export function recordedFacts(
  { replica, record, hasProcess, isSilent }: PlacedRecord,
  id: string,
): RunAnswers['record'] {
  if (record === undefined) return 'silent';
  if (record === null || !belongsTo(record.migrationId, id))
    return { migration: belongsTo(record?.lastEnded, id) ? 'ended' : 'unbegun' };
  const { mode = 'stopped', phase, holds, startedMs } = record;
  // Between its stop and its start, a node has no storage to serve from, whatever its adapter
  // reports.
  const serves = hasProcess === true && (isStartPhase(phase) || record.isUnstopped === true);
  const isUnstarted = record.isUnstarted === true && hasProcess !== true;
  const notes = notesIn(record);
  return {
    ...(notes && { notes }),
    migration: isInTransition(phase) ? 'in-transition' : 'open',
    isDown: hasProcess === false || isUnstarted || (isNodeDown(mode, phase) && !serves),
    ...(isSilent && { isSilent }),
    ...(record.seen === 'nothing' && hasProcess === undefined && { isUnseen: true }),
    ...(record.awaitsRescue && !hasProcess && isNodeDown(mode, phase) && { awaitsRescue: true }),
    ...(holds && { holds: holds.map((hold) => holdOf(hold, replicaWorkflowId(replica))) }),
    ...(startedMs !== undefined && { startedMs }),
  };
}

/** Whether `runId` is the run `id` itself, or one of that rollout's migrations. */
export function belongsTo(runId: string | null | undefined, id: string): boolean {
  return runId === id || rolloutIdOf(runId ?? '') === id;
}

/**
 * Whether to add the situation to a running workflow's status. Until the workflow has found its
 * parts, reading the situation needs the store. Only the status of a held run waits for the store
 * then, because that status would otherwise suggest a plain resume.
 */
export function needsSituation(accounts: readonly Account[], status: unknown): boolean {
  const { paused, stage } = (status ?? {}) as { paused?: boolean; stage?: string };
  return accounts[0]?.holds !== undefined || paused === true || stage === 'stopped';
}

interface Accounted {
  readonly run: string;
  readonly status: { readonly accounts?: readonly Account[] } | null;
}

/**
 * Returns a cluster's accounts, with each running migration's own account in place of its last
 * report, which may be outdated.
 */
export function withLiveAccounts(
  report: Accounted & { readonly migrations: readonly Accounted[] },
): Account[] | undefined {
  const live = report.migrations.flatMap(({ run, status }) =>
    run === 'running' ? (status?.accounts ?? []) : [],
  );
  const reported = report.status?.accounts;
  const isOutdated = ({ subject }: Account): boolean => live.some((one) => one.subject === subject);
  // Keep `ask` from the report, because a migration that cannot read its record does not know
  // whether its node is down.
  const withQuestion = (own: Account): Account => {
    const { ask } = reported?.find(({ subject }) => subject === own.subject) ?? {};
    return ask === undefined ? own : { ...own, ask };
  };
  return reported?.filter((one) => !isOutdated(one)).concat(live.map(withQuestion));
}
