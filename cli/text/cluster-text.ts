/** A rollout as a tree: the cluster, and each of its members with what it waits for. */
import pc from 'picocolors';

import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import { isMovedAlready } from '../../core/migration/already-migrated.ts';
import { rolloutEstimateMs } from '../../core/migration/downtime-estimate.ts';
import { effectText, isLeftAlone } from '../../core/migration/compaction.ts';
import { passedText } from '../../core/migration/warnings.ts';
import { phaseDescription } from '../../core/phases.ts';
import type { Reader } from '../../core/text/advice.ts';
import { countText } from '../../core/text/amount-text.ts';
import { clusterView, type MemberView } from '../../core/view/cluster-view.ts';
import { isAlwaysShown, needsUnsealing, planNotes } from '../../core/view/plan-notes.ts';
import { doneText } from '../../core/view/run-progress.ts';
import type { MemberPlan, ClusterPlan } from '../../workflows/cluster/plan-cluster.ts';
import type { MemberSize, MemberStatus } from '../../workflows/messages.ts';
import { bytesText, durationText, oneLine } from './output.ts';
import { downtimeText } from './plan-text.ts';
import { attemptLines, isTroubled } from './status-text.ts';
import { silentRollout } from './unresponsive-rollout.ts';
import {
  aimLines,
  closingLines,
  headLine,
  headlineText,
  soakLines,
  treeLines,
  unansweredLines,
  waitingLines,
  type TextOptions,
} from './view-text.ts';

export function clusterText(report: ClusterReportSeen, options: TextOptions = {}): string {
  const { cluster, rolloutId, run, status, failure, unanswered } = report;
  const view = clusterView(report);
  const lines = [headLine(view, { ...report, name: cluster, id: `rollout ${rolloutId ?? '?'}` })];
  if (failure !== null) lines.push(`${pc.red('failed')}   ${failure}`);
  if (status === null) {
    const advice = silentRollout(run, `${cluster}/<member>`, unanswered);
    return [...lines, ...unansweredLines(view), ...advice].join('\n');
  }
  const moved = `${view.moved} of ${countText(view.members.length, 'member')} ${doneText(view.to)}`;
  return [
    ...lines,
    ...aimLines(view),
    `stage    ${status.stage}, ${moved}`,
    ...memberTree(report, options),
    ...soakLines(view.soakEndsMs),
    // The tree says more about a member that copies or compares.
    ...(view.waiting?.kind === 'member' && view.members.some(({ progress }) => progress !== null)
      ? []
      : waitingLines(view.waiting)),
    ...closingLines(view),
  ].join('\n');
}

/** The members in their order, each with its state and what it waits for. */
export function memberTree(report: ClusterReportSeen, options: TextOptions): string[] {
  const { members } = clusterView(report);
  return treeLines(members.map((member) => memberLines(member, { report, ...options })));
}

function memberLines(
  view: MemberView,
  { report, verbose = false }: TextOptions & { readonly report: ClusterReportSeen },
): string[] {
  const { member, host, headline, phase, progress, waiting, reason } = view;
  const own = report.status?.members.find((one) => one.member === member);
  const migration = report.migrations.find(({ replica }) => replica.member === member);
  const at =
    phase === null || phase === 'soak' ? '' : `; ${phaseDescription(phase, view.direction)}`;
  const how =
    own?.size == null ? '' : pc.dim(`  ${modeText(own.size)}, ${bytesText(own.size.bytes)}`);
  const binary = own?.step === 'binary' ? ' (binary)' : '';
  return [
    `${pc.bold(member)} on ${host}: ${headlineText(headline)}${binary}${at}${how}`,
    ...(verbose && own !== undefined ? detailLines(view, own) : []),
    ...(reason === null || reason === waiting?.reason ? [] : [`because  ${oneLine(reason)}`]),
    ...(view.effect ? [`result   ${effectText(view.effect)}`] : []),
    ...(progress === null ? [] : [`progress ${progress.text}`]),
    ...(migration && (verbose || isTroubled(migration)) ? attemptLines(migration) : []),
    ...waitingLines(waiting),
  ];
}

/** The mode `stopped` would read as the server's condition. */
function modeText({ mode }: MemberSize): string {
  return mode === 'stopped' ? 'needs a stop' : mode;
}

function detailLines({ from, to }: MemberView, { migrationId, standing }: MemberStatus): string[] {
  const lines = [`storage  ${from ?? '?'}${to === null ? '' : ` → ${to}`}`];
  if (migrationId !== null) lines.push(`id       ${migrationId}`);
  if (standing == null) return lines;
  const { role, lag, atMs } = standing;
  const behind = lag === null ? '' : `, ${lag} committed entries behind`;
  const when = atMs === undefined ? 'at the last check' : `${durationText(Date.now() - atMs)} ago`;
  return [...lines, `raft     ${role}${behind}, ${when}`];
}

/** @param limit the throttle of each member's bulk work in bytes per second, or null for none */
export function clusterPlanText(
  { order, refusals, members, warnings = [] }: ClusterPlan,
  limit: number | null,
  reader: Reader = 'installed',
): string {
  const lines = [`order    ${order.join(', ') || 'no member is left to migrate'}`];
  for (const { member, reason } of refusals) {
    lines.push(`${pc.red('refused')}  ${member === null ? '' : `${member}: `}${reason}`);
  }
  const findings = members.flatMap((plan) => plan.findings);
  for (const reason of new Set(warnings.map((warning) => warning.reason))) {
    const names = warnings.filter((one) => one.reason === reason).map(({ member }) => member);
    lines.push(...names.map((member) => `${pc.yellow('warning')}  ${member}: ${reason}`));
    const remedy = findings.find(({ measured }) => measured === reason)?.remedy;
    if (remedy !== undefined) lines.push(`         what to do: ${remedy}`);
  }
  for (const member of members) lines.push(...memberPlanLines(member, limit));
  const overrides = new Set(findings.flatMap(({ ok, override }) => (ok ? [] : (override ?? []))));
  if (overrides.size > 0 && reader === 'installed')
    lines.push(`A policy accepts these with "allow: [${[...overrides].join(', ')}]".`);
  const sizes = members.flatMap((plan) => (isLeftAlone(plan) ? [] : (plan.size ?? [])));
  const bytes = sizes.reduce((sum, size) => sum + size.bytes, 0);
  lines.push(
    '',
    `${bytesText(bytes)} of Raft storage to migrate in total; the rollout takes about ${durationText(rolloutEstimateMs(sizes, limit))}, plus the soak and any unsealing`,
    ...planNotes(members.filter((plan) => !isLeftAlone(plan)).map((plan) => plan.findings)),
  );
  return lines.join('\n');
}

function memberPlanLines(
  { member, host, findings, size, problem, skipped }: MemberPlan,
  bytesPerSecond: number | null,
): string[] {
  const how =
    size === null
      ? ''
      : `${modeText(size)}, ${size.entries} entries, ${bytesText(size.bytes)}, ${downtimeText(size, bytesPerSecond)}${needsUnsealing(findings) ? ' plus the time to unseal it' : ''}`;
  if (isMovedAlready(findings)) return [`${pc.bold(member)} on ${host}: already at its target`];
  const space = findings.filter(isAlwaysShown).map(({ measured }) => `  ${measured}`);
  if (skipped !== undefined)
    return [`${pc.bold(member)} on ${host}: skipped, because ${skipped}`, ...space];
  const failed = findings.filter(({ ok }) => !ok);
  const passed = passedText(findings);
  return [
    `${pc.bold(member)} on ${host}: ${problem === null ? `${passed}; ${how}` : pc.red(problem)}`,
    ...space,
    ...failed.flatMap(({ check, measured, limit, remedy }) => [
      `  ${pc.red('refused')} ${check}: ${measured} (needs: ${limit})`,
      `          what to do: ${remedy}`,
    ]),
  ];
}

/** Whether a start with this plan would wait, or be refused, at once. */
export function isRefused({ refusals, members }: ClusterPlan): boolean {
  const isWrong = (plan: MemberPlan) =>
    plan.problem !== null || (!isLeftAlone(plan) && plan.findings.some(({ ok }) => !ok));
  return refusals.length > 0 || members.some(isWrong);
}
