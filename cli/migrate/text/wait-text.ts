/**
 * What a rollout waits for and what has failed, chosen by the kinds in its status. The status's own
 * texts are not used, because they quote each error of an election, and name the commands of an
 * installed control plane. Pure.
 */
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import { isWarning } from '../../../core/migration/warnings.ts';
import type { Refusal } from '../../../core/raft/quorum.ts';
import { clusterView } from '../../../core/view/cluster-view.ts';
import type { Wait } from '../../../core/view/run-view.ts';
import { isHeldForRoom } from '../space/low-disks.ts';
import { adviceFor } from './advice.ts';
import type { ProgressEvent } from './display.ts';

export const finalizingText = 'each server is checked and finalized';

export function waitLines(report: ClusterReportSeen, isFinalizing = false): string[] {
  const { members, soakEndsMs } = clusterView(report);
  const { waiting = null, refusals = [], stage } = report.status ?? {};
  if (report.run !== 'running') return [];
  const ofMembers = members.flatMap(({ member, waiting: own }) => {
    if (own?.kind === 'lease')
      return `${member} continues once the other voters are healthy, and none is being migrated`;
    return own?.kind === 'host-unreachable' ? `the agent of ${member} does not answer` : [];
  });
  if (stage === 'preflight' && waiting === null) return ['the servers are being checked'];
  if (waiting?.kind === 'gate') return [...ofMembers, `${waiting.reason}; it is asked again`];
  const isSoaked = waiting?.kind === 'soak' || waiting?.kind === 'finalize';
  if (stage === 'finalizing' || (isFinalizing && isSoaked)) return [...ofMembers, finalizingText];
  if (isHeldForRoom(report)) return [...ofMembers, 'no other server starts while a disk is low'];
  if (waiting?.kind === 'health' && refusals.length === 0)
    return [...ofMembers, 'the group is healthy; if the next server leads, it hands over first'];
  return [...ofMembers, ...(waiting === null ? [] : ofRollout(waiting, { refusals, soakEndsMs }))];
}

function ofRollout(
  { kind, reason }: Wait,
  {
    refusals,
    soakEndsMs,
  }: { readonly refusals: readonly Refusal[]; readonly soakEndsMs: number | null },
): string[] {
  if (kind === 'health') return [healthText(refusals)];
  if (kind === 'paused') return ['it was paused on the web page; resume it there'];
  if (kind === 'window' || kind === 'host-unreachable') return [reason];
  if (kind === 'finalize')
    return ['the soak has ended, and your decision is due once every server runs'];
  if (kind !== 'soak' || soakEndsMs === null) return [];
  return [
    `the soak ends at ${new Date(soakEndsMs).toLocaleString('sv')}; Ctrl-C is safe, but ends its probes until you run the command again`,
  ];
}

function healthText(refusals: readonly Refusal[]): string {
  if (refusals.some(({ kind }) => kind === 'no-leader'))
    return 'the servers must agree on a leader';
  const texts = refusals.map(({ kind, member, reason }) => {
    if (member === null) return reason;
    if (kind === 'lagging') return `${member} must catch up`;
    return kind === 'not-as-declared' ? `${member}: ${reason}` : `${member} must be healthy`;
  });
  const ofMembers = texts.filter((_, i) => refusals[i]?.member !== null);
  return [...new Set(ofMembers.length > 0 ? ofMembers : texts)].join('; ');
}

/**
 * Describes the problems of the members in their soak.
 * @param unsealed what the servers report now, which is newer than what a migration reports
 */
export function soakEvents(
  { status }: Pick<ClusterReportSeen, 'status'>,
  unsealed: readonly string[] = [],
): ProgressEvent[] {
  return (status?.members ?? []).flatMap(({ member, stage, report }): ProgressEvent[] => {
    if (stage !== 'soaking' || report === null) return [];
    const topic = `soak ${member}`;
    const isOutdated = report.isSealed === true && unsealed.includes(member);
    if (report.soakProblem && !isOutdated)
      return [{ text: `${member}: warning: ${report.soakProblem}`, topic }];
    return [{ text: `${member}: the warning of its soak no longer applies`, clears: topic }];
  });
}

export function failureLines({ status, failure, migrations }: ClusterReportSeen): string[] {
  if (status === null || failure !== null) return failure === null ? [] : [`failed: ${failure}`];
  const { members, waiting, finalizeRefusal: refusal } = status;
  const failed = members.filter(({ stage }) => stage === 'failed');
  const ofMembers = failed.flatMap(({ member, reason, report }) => [
    `${member} failed: ${reason ?? ''}`,
    ...(report?.waiting?.kind === 'failed' || report?.waiting?.kind === 'held'
      ? adviceLines(report.waiting)
      : []),
  ]);
  const ofSite = migrations.flatMap(({ replica, status: own }) =>
    (own?.findings ?? [])
      .filter((one) => one.override !== undefined && isWarning(one))
      .map(({ measured }) => `${replica.member}: warning: ${measured}`),
  );
  const isOwn = waiting?.kind === 'failed' && failed.length === 0;
  return [
    ...ofSite,
    ...ofMembers,
    ...(refusal ? refusalLines({ ...refusal, kind: 'failed', sinceMs: null }) : []),
    ...(isOwn ? [`stopped: ${waiting.reason}`, ...adviceLines(waiting)] : []),
  ];
}

function refusalLines(refusal: Wait): string[] {
  return [refusal.reason, `what to do: ${adviceFor(refusal, 'beforeFinalize')}`];
}

function adviceLines(wait: Wait): string[] {
  return [`what to do: ${adviceFor(wait)}`];
}
