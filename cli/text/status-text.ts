/** The text of a status: the step, why it waits, and what is safe to do. */
import pc from 'picocolors';

import type { MigrationReport } from '../../client/migrations.ts';
import type { AttemptReport } from '../../client/temporal/attempt-report.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { phases, type MigrationMode, type Phase } from '../../core/phases.ts';
import { isSilent } from '../../core/temporal/stalled-progress.ts';
import { instanceAt, instanceText } from '../../core/text/instance-text.ts';
import { progressView } from '../../core/view/progress-view.ts';
import type { StepView } from '../../core/view/replica-steps.ts';
import { replicaView, type ReplicaView } from '../../core/view/replica-view.ts';
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import type { BindingRecord, LeftAside, StepResult } from '../../schemas/binding-record.ts';
import { heldTag, type Holder } from '../../storage/binding/record/holder-file.ts';
import type { MigrationStatus } from '../../workflows/messages.ts';
import type { MachineLook } from '../connection/machine-record.ts';
import { durationText, oneLine } from './output.ts';
import { recoverCommand } from './request-text.ts';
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

/** If no agent has picked up a step within this time, the agent counts as unresponsive. */
const takenWithinMs = 5_000;

export function reportText(report: MergedReport, { verbose = false }: TextOptions = {}): string {
  const { status, machine, failure } = report;
  const view = replicaView(report);
  const name = replicaText(report.replica);
  const head = headLine(view, { ...report, name, id: `migration ${report.migrationId ?? '?'}` });
  const failed = failure === null ? [] : [`${pc.red('failed')}   ${failure}`];
  if (status === null) return [head, ...failed, ...withoutStatus(report, view)].join('\n');
  return [
    head,
    ...(status.coordinator == null ? [] : [`part of  ${status.coordinator}`]),
    ...aimLines(view),
    `machine  ${status.input.host}${view.mode === null ? '' : `; ${modeTexts[view.mode]}`}`,
    ...primaryLines(report, status, verbose),
    ...servedLines(machine.served),
    ...pauseLines(status.results),
    ...(verbose ? [...machineLines(report), ...detailLines(status, view)] : problemLines(machine)),
    ...(view.phase === null ? [] : [`phase    ${phaseText(view.phase)}`]),
    ...(verbose || isTroubled(report) ? attemptLines(report) : []),
    ...progressLines(report),
    ...soakLines(view.soakEndsMs),
    ...waitingLines(view.waiting),
    ...refusalLines(status),
    ...failed,
    ...(status.reason == null || failure !== null ? [] : [`because  ${oneLine(status.reason)}`]),
    ...closingLines(view),
    ...ownedLines(report),
  ].join('\n');
}

const modeTexts = {
  live: 'live migration',
  stopped: 'stopped migration',
  binary: 'program upgrade',
} as const satisfies Record<MigrationMode, string>;

function withoutStatus(report: MergedReport, view: ReplicaView): string[] {
  const { machine, replica } = report;
  const lines = [...unansweredLines(view), ...attemptLines(report), ...progressLines(report)];
  if (machine.record !== null) {
    return [...lines, 'its machine reports:', recordText(machine.record, machine.served)];
  }
  const local = `on its machine, run: quorumshift status --local ${replicaText(replica)}`;
  return [...lines, local, ...problemLines(machine)];
}

function primaryLines(
  { machine: { record }, migrationId }: MergedReport,
  { view, phase, input }: MigrationStatus,
  verbose: boolean,
): string[] {
  if (view === null || phase === null) return [];
  // The workflow does not learn of a promotion before its next step.
  const known = record?.migration ?? record?.lastEnded;
  const recorded = known?.id === migrationId ? record?.primary : undefined;
  const { log, parkedTag } = recorded ? { ...recorded.uris, ...recorded } : view.primary;
  const place = instanceAt(log, [input.source, input.target]);
  return [`primary  ${verbose ? placeText(place, parkedTag) : place}`];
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

function refusalLines({ findings }: MigrationStatus): string[] {
  return findings
    .filter(({ ok }) => !ok)
    .flatMap(({ check, measured, limit, remedy }) => [
      `${pc.red('refused')}  ${check}: ${measured} (needs ${limit})`,
      `         what to do: ${remedy}`,
    ]);
}

/**
 * The storage host's measurements. In the soak of a live migration, they show how the target
 * performs.
 */
function servedLines(served: ReplicaStatus | null): string[] {
  if (served === null) return [];
  const { refusal, withProcess, mirror, stage, former, firstIndex, lastIndex, term } = served;
  if (withProcess) return [`host     ${refusal}`];
  if (refusal !== '') return [`${pc.red('host')}     it is not served: ${refusal}`];
  const range = `entries ${firstIndex}..${lastIndex}, term ${term}`;
  const lines = [
    `host     ${range}; append p50 ${msText(served.appendP50Ms)}, p99 ${msText(served.appendP99Ms)}`,
  ];
  if (mirror !== undefined) {
    const lag = `; p99 ${msText(served.mirrorLagP99Ms)} longer than the primary`;
    lines.push(`mirror   ${mirror.logUri}, ${stage}${stage === 'dual' ? lag : ''}`);
  }
  if (former !== undefined) {
    const lost = former.wasPrimary ? ' (rollback target lost)' : '';
    lines.push(`${pc.yellow('left')}     ${former.logUri}${lost}: ${former.why}`);
  }
  return lines;
}

function pauseLines(results: readonly StepResult[]): string[] {
  const pauses = results.flatMap(({ did, info }) => {
    const ms = info['pauseMs'];
    return typeof ms === 'number'
      ? [`${msText(ms)} at the ${did === 'swap' ? 'cutover' : `step ${did}`}`]
      : [];
  });
  return pauses.length === 0 ? [] : [`pause    writers waited ${pauses.join(', ')}`];
}

function msText(ms: number): string {
  return `${ms.toFixed(1)} ms`;
}

/** The phase's name and description. Some descriptions equal the name, or begin with it. */
export function phaseText(phase: Phase): string {
  const { says } = phases[phase];
  return says === phase || says.startsWith(`${phase}: `) ? says : `${phase}: ${says}`;
}

function placeText(place: string, parkedTag: string | null): string {
  return parkedTag === null ? `${place} (at its path)` : `${place} (parked under ${parkedTag})`;
}

export function progressLines({ progress, run }: MigrationReport): string[] {
  return progress === null || run !== 'running' ? [] : [`progress ${progressView(progress).text}`];
}

/**
 * The record on the machine. It is authoritative, because the workflow may not have seen its newest
 * state.
 */
function machineLines({ machine, status, migrationId }: MergedReport): string[] {
  const { record } = machine;
  if (record === null) return problemLines(machine);
  // The replica may be being migrated on another machine, of which this record knows nothing.
  const known = record.migration ?? record.lastEnded;
  if (known?.id !== migrationId) return [];
  const { lease, step, attempt } = record.token;
  const phase = record.migration?.phase ?? 'no migration';
  const ahead =
    status?.phase === phase || status?.outcome !== null ? '' : ', ahead of its workflow';
  const at = `revision ${record.revision}, generation ${record.generation}`;
  return [`record   ${phase}${ahead}; token ${lease}.${step}.${attempt}, ${at}`];
}

function problemLines({ problem }: MachineLook): string[] {
  return problem === null ? [] : [`${pc.red('record')}   ${problem}`];
}

/** After an ended run, the record may still name a migration that has not ended. */
function ownedLines({ replica, run, status, machine }: MergedReport): string[] {
  const migration = machine.record?.migration ?? null;
  const letGo = status?.outcome === 'abandoned' || status?.outcome === 'superseded';
  if (run === 'running' || (migration === null && !(letGo && machine.record === null))) return [];
  const said =
    migration === null
      ? 'its machine may still have it open'
      : `its machine still has migration ${migration.id} open, in phase ${migration.phase}`;
  const resume = `quorumshift resume ${replicaText(replica)} --from-record`;
  return [`${pc.yellow('not finished')} ${said}: ${resume}, there`];
}

/** The running step, and the last report of its agent. */
export function attemptLines({ attempt, status, run }: MigrationReport): string[] {
  if (attempt === null || run !== 'running') return [];
  const lines = [`step     ${attempt.step}, attempt ${attempt.number}, ${heardFrom(attempt)}`];
  if (attempt.lastFailure !== null) lines.push(`         last failure: ${attempt.lastFailure}`);
  const waitedMs = untakenMs(attempt);
  if (waitedMs > takenWithinMs) {
    const machine = status === null ? 'its machine' : `machine ${status.input.host}`;
    const says = `has not answered for ${durationText(waitedMs)}: is its agent running?`;
    lines.push(`${pc.yellow('agent')}    ${machine} ${says} The migration continues once it is`);
  }
  return lines;
}

/** Whether the running step has failed before, or its agent does not respond. */
export function isTroubled(report: MigrationReport): boolean {
  const { attempt } = report;
  if (attempt === null) return false;
  return attempt.lastFailure !== null || isSilent(attempt, Date.now()) || isAgentAway(report);
}

/** Whether a step waits for an agent that does not answer. */
export function isAgentAway({ attempt, run }: MigrationReport): boolean {
  return run === 'running' && attempt !== null && untakenMs(attempt) > takenWithinMs;
}

/** How long a step has waited for an agent to pick it up; 0 once one has. */
function untakenMs({ taken, scheduledAt }: AttemptReport): number {
  return taken || scheduledAt === null ? 0 : Date.now() - Date.parse(scheduledAt);
}

function heardFrom({ taken, heartbeatAt, scheduledAt }: AttemptReport): string {
  const now = Date.now();
  if (!taken) {
    const waitsMs = Date.parse(scheduledAt ?? '') - now;
    return waitsMs > 0 ? `retrying in ${durationText(waitsMs)}` : 'not started yet';
  }
  if (heartbeatAt === null) return 'running';
  return `last report ${durationText(Math.max(0, now - Date.parse(heartbeatAt)))} ago`;
}

function asideLines(leftAside: readonly LeftAside[]): string[] {
  return leftAside.map(({ uris, tag, why }) => `aside    ${instanceText(uris)} ${tag}: ${why}`);
}

const whileItStands = {
  live: {
    leave: 'the storage host serves it, and no write is lost',
    never: 'move or remove its instances, or use "replica" commands on it during the migration',
  },
  stopped: {
    leave: 'no node can open a fenced path, and no write is lost',
    never: 'move or remove fence files, or start the replica by hand while it is fenced',
  },
  binary: {
    leave: 'its storage is not moved; its group runs without it while it is stopped',
    never: 'replace its program or start the replica by hand during the migration',
  },
} as const satisfies Record<MigrationMode, object>;

/** @param config the agent's configuration, if one was named, so that commands repeat it */
export function recordText(
  record: BindingRecord,
  served: ReplicaStatus | null = null,
  config?: string,
): string {
  return localText(record, { served, config });
}

/** A status from the machine's record, without Temporal. */
export function localText(
  record: BindingRecord,
  options: TextOptions & {
    readonly served: ReplicaStatus | null;
    readonly config?: string | undefined;
  },
): string {
  const { served, config } = options;
  return [...recordLines(record, served, options), ...adviceLines(record, config)].join('\n');
}

export function recordLines(
  record: BindingRecord,
  served: ReplicaStatus | null,
  { verbose = false }: TextOptions = {},
): string[] {
  const { migration, primary, lastEnded, generation, revision } = record;
  const name = replicaText(record.replica);
  const lines = [
    `${pc.bold(name)}${verbose ? `  generation ${generation}, revision ${revision}` : ''}`,
    `primary  ${placeText(instanceText(primary.uris), primary.parkedTag)}`,
    ...servedLines(served),
  ];
  if (primary.parkedTag === heldTag) lines.push(...heldLines(name, served));
  if (migration === null) {
    lines.push('no migration owns it: it is safe to start a new one');
    if (lastEnded !== null) {
      lines.push(`last     migration ${lastEnded.id}: ${lastEnded.result}, ${lastEnded.at}`);
      lines.push(...asideLines(lastEnded.leftAside));
    }
    return lines;
  }
  const { phase, direction, rollback, input, proof } = migration;
  const token = verbose ? `, token ${record.lease}.${record.token.step}` : '';
  lines.push(`owner    migration ${migration.id}${token}`);
  lines.push(`phase    ${phaseText(phase)}`);
  lines.push(`from     ${instanceText(input.source)}`, `to       ${instanceText(input.target)}`);
  if (direction === 'back') lines.push('         rolling back into a new instance at the source');
  if (rollback !== null)
    lines.push(`rollback decided by ${rollback.by}: ${oneLine(rollback.reason)}`);
  if (proof !== null) lines.push(`proof    ${proof.digest} (${proof.file})`);
  return [...lines, ...asideLines(migration.leftAside)];
}

/**
 * For a replica that its process has handed over to the storage host, and cannot open by itself.
 */
function heldLines(name: string, served: ReplicaStatus | null): string[] {
  const away = served === null ? ', which does not answer' : '';
  return [
    `holder   the storage host owns it${away}; its process writes through the storage host`,
    ...(served === null ? [`${pc.bold('safe:')} restart the storage host: quorumshift host`] : []),
    `${pc.bold('safe:')} quorumshift replica release ${name}  (hands it back permanently, unless it has a mirror)`,
    `${pc.bold('never:')} remove the files at its paths, or move the data beside them`,
  ];
}

export function withProcessText(replica: ReplicaName, { uris }: Holder): string {
  return [
    `${pc.bold(replicaText(replica))}  its process owns it, at ${instanceText(uris)}`,
    'it has never been migrated: it is safe to start a migration',
  ].join('\n');
}

/** What is safe to do while a migration owns the replica, and what never to do. */
function adviceLines({ replica, migration }: BindingRecord, config?: string): string[] {
  if (migration === null) return [];
  const name = replicaText(replica);
  const { leave, never } = whileItStands[migration.mode];
  return [
    `${pc.bold('safe:')} leave it as it is: ${leave}`,
    `${pc.bold('safe:')} quorumshift resume ${name} --from-record  (if no workflow runs; needs Temporal)`,
    ...(migration.rollback === null
      ? [`${pc.bold('safe:')} quorumshift rollback ${name} --from-record  (the same, to roll back)`]
      : []),
    `${pc.bold('safe:')} ${recoverCommand(replica, config)}  (without Temporal; it first shows what it would do)`,
    `${pc.bold('never:')} ${never}`,
  ];
}
