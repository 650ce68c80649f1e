/** The text of a status: the step, why it waits, and what is safe to do. */
import pc from 'picocolors';

import type { MigrationReport } from '../../client/migrations.ts';
import { replicaText } from '../../core/ids.ts';
import { alarmCheck } from '../../core/migration/host-alarms.ts';
import { writesCheck } from '../../core/migration/live-remedies.ts';
import { pausedLocally } from '../../core/migration/machine-notes.ts';
import { sightingCheck } from '../../core/migration/sighting.ts';
import { isWarning } from '../../core/migration/warnings.ts';
import type { MigrationMode } from '../../core/phases.ts';
import { attemptView } from '../../core/view/attempt-view.ts';
import { progressView } from '../../core/view/progress-view.ts';
import { isRecordAhead, isRecordOf, primaryOf, unfinishedOf } from '../../core/view/record-view.ts';
import { writerPauses, type StepView } from '../../core/view/replica-steps.ts';
import { replicaView, type ReplicaView } from '../../core/view/replica-view.ts';
import { resumeOrphansCommand } from '../../core/view/waits.ts';
import type { StepResult } from '../../schemas/binding-record.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';
import type { MachineLook } from '../connection/machine-record.ts';
import { durationText, oneLine } from './output.ts';
import {
  localText,
  msText,
  noteLines,
  phaseText,
  placeText,
  servedLines,
  type GivenPaths,
} from './record-text.ts';
import {
  aimLines,
  closingLines,
  headLine,
  soakLines,
  unansweredLines,
  waitingLines,
  type TextOptions,
} from './view-text.ts';

/** Temporal's report, and the machine's record if it is readable from here. */
export interface MergedReport extends MigrationReport {
  readonly machine: MachineLook;
}

export function reportText(report: MergedReport, options: TextOptions & GivenPaths = {}): string {
  const { verbose = false, ...paths } = options;
  const { status, machine, failure } = report;
  const view = replicaView(report);
  const name = replicaText(report.replica);
  const head = headLine(view, { ...report, name, id: `migration ${report.migrationId ?? '?'}` });
  const failed = failure === null ? [] : [`${pc.red('failed')}   ${failure}`];
  if (status === null) return [head, ...failed, ...withoutStatus(report, view, paths)].join('\n');
  return [
    head,
    ...(status.coordinator == null ? [] : [`part of  ${status.coordinator}`]),
    ...aimLines(view),
    `machine  ${status.input.host}${view.mode === null ? '' : `; ${modeTexts[view.mode]}`}`,
    ...primaryLines(report, verbose),
    ...servedLines(machine.served),
    ...pauseLines(status.results),
    ...(verbose ? [...machineLines(report), ...detailLines(status, view)] : problemLines(machine)),
    ...(view.phase === null ? [] : [`phase    ${phaseText(view.phase, status.view?.direction)}`]),
    ...(verbose || isTroubled(report) ? attemptLines(report) : []),
    ...progressLines(report),
    ...soakLines(view.soakEndsMs),
    ...waitingLines(view.waiting),
    ...refusalLines(status),
    ...warningLines(status, view),
    ...unseenLines(status),
    ...failed,
    ...(status.reason == null || failure !== null ? [] : [`because  ${oneLine(status.reason)}`]),
    ...unsaidNotes(report, view),
    ...closingLines(view),
    ...ownedLines(report),
  ].join('\n');
}

const modeTexts = {
  live: 'live migration',
  stopped: 'stopped migration',
  binary: 'program upgrade',
} as const satisfies Record<MigrationMode, string>;

function withoutStatus(report: MergedReport, view: ReplicaView, paths: GivenPaths): string[] {
  const { machine, replica } = report;
  const lines = [...unansweredLines(view), ...attemptLines(report), ...progressLines(report)];
  if (machine.record !== null) {
    return [...lines, 'its machine reports:', localText(machine.record, { ...paths, ...machine })];
  }
  const local = `on its machine, run: quorumshift status --local ${replicaText(replica)}`;
  return [...lines, local, ...problemLines(machine)];
}

/** Returns this machine's notes, unless the workflow or the situation has already reported them. */
function unsaidNotes({ replica, machine, situation }: MergedReport, view: ReplicaView): string[] {
  const isSaid = view.waiting?.code === pausedLocally || situation?.machines !== undefined;
  return isSaid ? [] : noteLines(replica, machine.notes);
}

function primaryLines(report: MergedReport, verbose: boolean): string[] {
  const primary = primaryOf(report, report.machine.record);
  if (primary === null) return [];
  return [`primary  ${verbose ? placeText(primary.place, primary.parkedTag) : primary.place}`];
}

function detailLines({ view: record, compensations }: MigrationStatus, view: ReplicaView) {
  const proof = record?.proof ?? null;
  const canRollBack = view.actions.includes('rollback') && compensations.length > 0;
  return [
    ...(proof === null ? [] : [`proof    ${proof.digest} (generation ${proof.generation})`]),
    ...view.steps.map((step, i) => `${i === 0 ? 'steps' : '     '}    ${stepText(step)}`),
    ...(canRollBack ? [`rollback would: ${compensations.join(' → ')}`] : []),
  ];
}

function stepText({ phase, state, startedMs, endedMs, outcome }: StepView): string {
  const took = startedMs === null || endedMs === null ? '' : durationText(endedMs - startedMs);
  const result = state === 'done' ? (outcome ?? state) : state;
  return `${phase.padEnd(20)}${result.padEnd(12)}${took}`.trimEnd();
}

/**
 * Formats a migration's warnings. After the end, only the warning about a target that a rollback
 * has kept still matters.
 */
function warningLines({ findings }: MigrationStatus, { outcome }: ReplicaView): string[] {
  const current = findings.filter(({ check }) => outcome === null || check === 'discard');
  return current.filter(isWarning).map(({ check, measured, remedy }) => {
    if (check === alarmCheck) return `${pc.red('ALARM')}    ${measured} (${remedy})`;
    const todo = check === writesCheck ? ` (${remedy})` : '';
    return `${pc.yellow('warning')}  ${measured}${todo}`;
  });
}

/**
 * Formats the warnings about a node that was not seen. They are shown even after the end, because
 * the outcome does not say whether the node has come back.
 */
function unseenLines({ findings }: MigrationStatus): string[] {
  return findings.flatMap(({ check, measured }) =>
    check === sightingCheck ? `node     ${measured}` : [],
  );
}

function refusalLines({ findings }: MigrationStatus): string[] {
  return findings
    .filter(({ ok }) => !ok)
    .flatMap(({ check, measured, limit, remedy }) => [
      `${pc.red('refused')}  ${check}: ${measured} (needs ${limit})`,
      `         what to do: ${remedy}`,
    ]);
}

function pauseLines(results: readonly StepResult[]): string[] {
  const pauses = writerPauses(results).map(({ ms, at }) => `${msText(ms)} at the ${at}`);
  return pauses.length === 0 ? [] : [`pause    writers waited ${pauses.join(', ')}`];
}

export function progressLines({ progress, run }: MigrationReport): string[] {
  return progress === null || run !== 'running' ? [] : [`progress ${progressView(progress).text}`];
}

/**
 * Formats the record on the machine. The record is authoritative, because the workflow may not have
 * seen its newest state.
 */
function machineLines(report: MergedReport): string[] {
  const { record } = report.machine;
  if (record === null) return problemLines(report.machine);
  if (!isRecordOf(report, record)) return [];
  const { lease, step, attempt } = record.token;
  const phase = record.migration?.phase ?? 'no migration';
  const ahead = isRecordAhead(report, record) ? ', ahead of its workflow' : '';
  const at = `revision ${record.revision}, generation ${record.generation}`;
  return [`record   ${phase}${ahead}; token ${lease}.${step}.${attempt}, ${at}`];
}

function problemLines({ problem }: MachineLook): string[] {
  return problem === null ? [] : [`${pc.red('record')}   ${problem}`];
}

function ownedLines(report: MergedReport): string[] {
  const said = unfinishedOf(report, report.machine.record);
  if (said === null) return [];
  const { cluster, member } = report.replica;
  const host = report.status?.input.host ?? '<machine>';
  const resume = report.interruption?.next ?? resumeOrphansCommand(cluster, [{ member, host }]);
  return [`${pc.yellow('not finished')} ${said}: ${resume}`];
}

/** Formats the running step, and the last report of its agent. */
export function attemptLines({ attempt, status, run }: MigrationReport): string[] {
  if (attempt === null || run !== 'running') return [];
  const { heard, awayMs } = attemptView(attempt, Date.now());
  const lines = [`step     ${attempt.step}, attempt ${attempt.number}, ${heard}`];
  if (attempt.lastFailure !== null) lines.push(`         last failure: ${attempt.lastFailure}`);
  if (awayMs !== null) {
    const machine = status === null ? 'its machine' : `machine ${status.input.host}`;
    const says = `has not answered for ${durationText(awayMs)}: is its agent running?`;
    lines.push(`${pc.yellow('agent')}    ${machine} ${says} The migration continues once it is`);
  }
  return lines;
}

/** Whether the running step has failed before, or its agent does not respond. */
export function isTroubled({ attempt }: MigrationReport): boolean {
  return attempt !== null && attemptView(attempt, Date.now()).isTroubled;
}

/** Whether a step waits for an agent that does not answer. */
export function isAgentAway({ attempt, run }: MigrationReport): boolean {
  return run === 'running' && attempt !== null && attemptView(attempt, Date.now()).awayMs !== null;
}
