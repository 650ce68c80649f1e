/** A fleet rollout as a tree: waves, running clusters and their members, and why each waits. */
import pc from 'picocolors';

import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import type { FleetReport } from '../../client/temporal/fleet-client.ts';
import type { ScheduleReport } from '../../client/temporal/schedule-client.ts';
import { freezesNear, freezeText, frozenRunText } from '../../core/migration/freezes.ts';
import { countText } from '../../core/text/amount-text.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import {
  fleetView,
  type FleetClusterView,
  type FleetView,
  type WaveView,
} from '../../core/view/fleet-view.ts';
import { doneText } from '../../core/view/run-progress.ts';
import { tallyText } from '../../core/view/wave-view.ts';
import {
  missedText,
  scheduledRunText,
  selectedText,
  whenText,
} from '../../core/view/schedule-view.ts';
import type { FleetEstimate, NextRun } from '../../schemas/http/estimate.ts';
import { memberTree } from './cluster-text.ts';
import { bytesText, durationText, oneLine } from './output.ts';
import { freezeLines } from './plan-text.ts';
import { silentRollout } from './unresponsive-rollout.ts';
import {
  aimLines,
  closingLines,
  headLine,
  headlineText,
  treeLines,
  unansweredLines,
  waitingLines,
  type TextOptions,
} from './view-text.ts';

/** A fleet's report, with the clusters that are shown member by member. */
export interface FleetTree extends FleetReport {
  readonly members: readonly ClusterReportSeen[];
}

export function fleetText(report: FleetTree, options: TextOptions = {}): string {
  const { fleet, rolloutId, run, status, failure, unanswered } = report;
  const view = fleetView(report, { reports: report.members });
  const lines = [headLine(view, { ...report, name: fleet, id: `rollout ${rolloutId ?? '?'}` })];
  if (failure !== null) lines.push(`${pc.red('failed')}   ${failure}`);
  if (status === null || view.counts === null) {
    const advice = silentRollout(run, '<cluster>/<member>', unanswered);
    return [...lines, ...unansweredLines(view), ...advice].join('\n');
  }
  const when = view.outcome === 'abandoned' ? ', when it was abandoned' : '';
  return [
    ...lines,
    ...aimLines(view),
    `progress ${tallyText(view.total, view.counts)}${when}`,
    ...paceLines(view, status.startedMs),
    ...treeLines(view.waves.map((wave) => waveLines(wave, { ...options, report, to: view.to }))),
    ...waitingLines(view.waiting),
    ...closingLines(view),
  ].join('\n');
}

/**
 * Formats the rate so far, including waits and soaks, and the time left at that rate. Predicts
 * nothing unless clusters are moving.
 */
function paceLines({ counts, headline }: FleetView, startedMs: number): string[] {
  if (counts === null || headline.state !== 'running') return [];
  const done = counts.finalized + counts.soaking;
  const left = counts.pending + counts.moving;
  const elapsedMs = Date.now() - startedMs;
  if (done === 0 || left === 0 || elapsedMs <= 0) return [];
  const perHour = (done * 3_600_000) / elapsedMs;
  const leftMs = (left * elapsedMs) / done;
  return [`pace     ${perHour.toFixed(1)} clusters/h, ${durationText(leftMs)} left at this rate`];
}

interface TreeOptions extends TextOptions {
  readonly report: FleetTree;
  readonly to: string | null;
}

function waveLines({ name, first, last, headline, clusters }: WaveView, options: TreeOptions) {
  const size = countText(last - first + 1, 'cluster');
  return [
    `${pc.bold(name)} (${size}): ${headlineText(headline)}`,
    ...treeLines(clusters.map((cluster) => clusterLines(cluster, options))),
  ];
}

function clusterLines(
  { cluster, headline, moved, reason }: FleetClusterView,
  { report, to, ...options }: TreeOptions,
): string[] {
  const seen = report.members.find((one) => one.cluster === cluster);
  const count = moved && `, ${moved.members} of ${countText(moved.of, 'member')} ${doneText(to)}`;
  return [
    `${pc.bold(cluster)} ${headlineText(headline)}${count ?? ''}`,
    ...(reason === null ? [] : [pc.dim(oneLine(reason))]),
    ...(seen === undefined ? [] : memberTree(seen, options)),
  ];
}

export function fleetPlanText(plan: FleetEstimate): string {
  const { clusters, waves, machines, assumptions, gainBytes, downtimeMs } = plan;
  const lines = [`${countText(clusters.length, 'cluster')} on ${countText(machines, 'machine')}`];
  for (const { name, from, to, estimateMs } of waves) {
    lines.push(
      `${pc.bold(name)}: clusters ${from + 1} to ${to}, about ${durationText(estimateMs)}`,
    );
    const ofWave = clusters.slice(from, to);
    const named = ofWave.filter(
      ({ refusals, warnings }, i) => i < shownClusters || refusals.length + warnings.length > 0,
    );
    for (const { cluster, hosts, members, bytes, refusals, warnings = [] } of named) {
      const size = bytes === null ? '' : `, ${bytesText(bytes)}`;
      lines.push(`  ${cluster}: ${countText(members, 'member')} on ${hosts.join(', ')}${size}`);
      lines.push(...refusals.map((reason) => `    ${pc.red('refused')} ${reason}`));
      lines.push(...warnings.map((reason) => `    ${pc.yellow('warning')} ${reason}`));
    }
    const others = ofWave.length - named.length;
    if (others > 0) lines.push(`  and ${others} more`);
  }
  const left = clusters.length - (waves.at(-1)?.to ?? 0);
  const unplanned = countText(left, 'cluster is', 'clusters are');
  if (left > 0) lines.push(pc.yellow(`${unplanned} in no wave and will not be migrated`));
  const expected = [
    gainBytes !== null && `about ${bytesText(gainBytes)} smaller`,
    downtimeMs === 0 && 'no downtime',
    downtimeMs && `each stop takes at most about ${durationText(downtimeMs)}`,
  ].filter(Boolean);
  if (expected.length > 0) lines.push(`expected: ${expected.join(', ')}`);
  return [...lines, ...assumptions.map((text) => pc.dim(text))].join('\n');
}

export function nextRunText(plan: NextRun): string {
  const { schedule, fleet, next, timeZone, notes, freezes } = plan;
  const due =
    next === null
      ? 'has no next run, because it is paused or over. A trigger would roll out'
      : `runs next at ${zonedText(next, timeZone)}${frozenRunText(freezes, next)}, and rolls out`;
  return [
    `${pc.bold(schedule)} ${due} fleet ${fleet}`,
    fleetPlanText(plan),
    ...notes.map((text) => `${pc.yellow('warning')} ${text}`),
    ...freezeLines(plan, next === null ? undefined : [Date.parse(next)]),
  ].join('\n');
}

/** How many clusters of a wave the text shows, besides the refused ones. JSON lists them all. */
const shownClusters = 10;

export function scheduleText(report: ScheduleReport): string {
  const { schedule, fleet, overlap, paused, note, next, recent, running, missed, skipped } = report;
  const at = (iso: string) => zonedText(iso, report.timeZone);
  const due = (iso: string): string => `${at(iso)}${frozenRunText(report.freezes, iso)}`;
  const lines = [
    `${pc.bold(schedule)}  rolls out fleet ${fleet}${paused ? pc.yellow('  paused') : ''}`,
    `when     ${whenText(report.when, report.timeZone)}; overlap ${overlap}`,
    `next     ${paused ? 'none while it is paused' : next.length === 0 ? 'never again' : next.slice(0, 3).map(due).join(', ')}`,
  ];
  if (report.revision !== undefined)
    lines.push(`clusters ${selectionText(report)}`, `revision ${report.revision}`);
  if (report.goal) lines.push(...aimLines({ ...report.goal, from: null, outcome: null }));
  lines.push(...scheduleNotes(report).map((text) => `${pc.yellow('warning')}  ${text}`));
  if (note !== '') lines.push(`note     ${note}`);
  const isShown = recent.some(({ state, progress }) => state === 'waiting' || progress);
  if (running > 0 && !isShown) lines.push('running  a run is in progress');
  for (const run of recent) {
    lines.push(`run      ${run.rolloutId}, ${scheduledRunText(run, report.timeZone)}`);
  }
  if (recent.some(({ outcome }) => outcome))
    lines.push(`report   quorumshift report ${fleet} --id <run>`);
  if (skipped > 0)
    lines.push(`skipped  ${skipped}, because the previous run was still in progress`);
  if (missed > 0) lines.push(`${pc.red('missed')}   ${missedText(schedule, missed)}`);
  return lines.join('\n');
}

function selectionText({ selection, followInventory }: ScheduleReport): string {
  const how = followInventory === true ? 'following the stored inventory' : 'as they were pinned';
  return selection === undefined ? how : `${selectedText(selection)}; ${how}`;
}

/** Notes on where the schedule deviates from its cron expressions. */
export function scheduleNotes({
  notes = [],
  paused,
  next,
  timesInTemporal,
  freezes = [],
}: ScheduleReport): readonly string[] {
  const isOver = next.length === 0 && !paused && timesInTemporal === undefined;
  const startsMs = next.slice(0, 1).map((iso) => Date.parse(iso));
  const near = freezesNear({ freezes }, { nowMs: Date.now(), startsMs });
  return isOver ? [] : [...notes, ...near.map((one) => oneLine(freezeText(one)))];
}
