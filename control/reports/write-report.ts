/**
 * Builds and stores the report of a run that ends (OPS-27). The workflow says what became of its
 * members, and which decisions stood. The audit log adds the start, the approvals and the proofs,
 * which a resumed workflow may not know. A fleet has forgotten its ended clusters, so its members
 * come from their reports.
 */
import { decisionText, namelessSkipText, type Decision } from '../../core/decisions/decision.ts';
import { joinedGates, type WithGates } from '../../core/gates/gates.ts';
import { clusterWorkflowId, fleetWorkflowId, replicaWorkflowId } from '../../core/ids.ts';
import type { Effect } from '../../core/migration/compaction.ts';
import type { FinalReport, ReportedMember, ReportTotals } from '../../schemas/http/report.ts';
import type { AuditLine } from '../audit/audit-chain.ts';
import { pinnedClusters } from '../rollouts/outdated-schedule.ts';
import type { ClusterResult } from '../rollouts/rollout-table.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { Unbegun } from './origin-table.ts';

export interface EndedMember extends Pick<
  ReportedMember,
  'member' | 'host' | 'outcome' | 'reason' | 'noWrites'
> {
  readonly effect: Effect | undefined;
  /** Whether the member was migrated live, so that its node was not stopped. */
  readonly isLive: boolean;
}

export interface RunEnding
  extends Pick<FinalReport, 'id' | 'outcome' | 'reason' | 'endedMs' | 'decided'>, WithGates {
  /** Absent for a fleet. */
  readonly members?: readonly EndedMember[];
  /** Set for a schedule's run that has not begun its rollout. */
  readonly unbegun?: Unbegun;
}

type Parts = Pick<FinalReport, 'members' | 'approvedBy' | 'decided'> & WithGates;

export async function writeReport(
  store: ControlStore,
  subject: string,
  { members: own, unbegun, ...ending }: RunEnding,
): Promise<ReportTotals> {
  const all = await store.audit.latest({ subject, actions: ['start', 'approve', 'cutover'] });
  const lines = all.filter(({ id }) => id.startsWith(`${subject}/${ending.id}/`));
  const start = lines.find(({ action }) => action === 'start');
  const [kind, name = ''] = subject.split('/');
  const parts: Parts =
    kind === 'fleet'
      ? await partsOfFleet(store, name, ending.id)
      : { approvedBy: [], members: (own ?? []).map((one) => rowOf(name, one, lines)) };
  const approvers = lines.filter(({ action }) => action === 'approve').map(({ by }) => by);
  const { run } = (await store.runs.get({ subject, id: ending.id })) ?? {};
  const cluster = run?.kind === 'cluster' ? run : null;
  const decided = [...(ending.decided ?? []), ...(parts.decided ?? [])];
  const skips = new Map(
    decided.filter((one) => one.kind === 'skipped').map((one) => [one.subject, one]),
  );
  const report = {
    subject,
    ...ending,
    ...(cluster?.coordinator != null && { parent: cluster.coordinator }),
    ...(cluster && { isCompaction: cluster.input.policy.compact === true }),
    startedMs: start === undefined ? null : Date.parse(start.at),
    startedBy: start?.by ?? null,
    // A fleet passes its own approvals on to its clusters.
    approvedBy: [...new Set([...approvers, ...parts.approvedBy])].filter((by) => by !== subject),
    totals: totalsOf(parts.members),
    ...joinedGates([ending, parts]),
    ...(decided.length > 0 && { decided }),
    members: parts.members.map((one) => withSkip(one, skips)),
  };
  await store.reports.put(report, unbegun);
  return report.totals;
}

/**
 * Puts the person who has skipped the member or its cluster into the row's reason, in front of the
 * cause of a failure.
 */
function withSkip(row: ReportedMember, skips: ReadonlyMap<string, Decision>): ReportedMember {
  const own = skips.get(replicaWorkflowId(row));
  const skip = own ?? skips.get(clusterWorkflowId(row.cluster));
  if (skip === undefined || row.outcome !== 'skipped') return row;
  const said = decisionText(skip, own ? 'it' : 'its cluster');
  // A fleet's report repeats the rows of its clusters.
  if (row.reason?.startsWith(said) === true) return row;
  const hasCause = row.reason !== null && row.reason !== namelessSkipText;
  return { ...row, reason: hasCause ? `${said} (${row.reason})` : said };
}

function rowOf(cluster: string, ended: EndedMember, lines: readonly AuditLine[]): ReportedMember {
  const { member, host, outcome, reason, effect = {}, isLive, noWrites } = ended;
  const cutover = lines.findLast(
    ({ action, subject, reason: text }) =>
      action === 'cutover' && (subject.startsWith('replica/') || text.startsWith(`${member} (`)),
  );
  const { bytesBefore = null, bytesAfter = null, freedBytes, downtimeMs } = effect;
  return {
    cluster,
    member,
    host,
    outcome,
    reason,
    bytesBefore,
    bytesAfter,
    freedBytes: freedBytes ?? (bytesBefore === null ? null : 0),
    downtimeMs: downtimeMs ?? (isLive && cutover !== undefined ? 0 : null),
    ...(noWrites !== undefined && { noWrites }),
    proof: cutover?.digests[1] ?? null,
  };
}

async function partsOfFleet(store: ControlStore, fleet: string, rolloutId: string): Promise<Parts> {
  const snapshot = await store.rollouts.pinned({ fleet, rolloutId });
  const pinned = snapshot === null ? [] : await pinnedClusters(store, snapshot);
  const clusters = pinned.map(({ cluster }) => cluster);
  const recorded = await store.rollouts.results({ fleet, rolloutId, clusters });
  const results = new Map(recorded.map((one) => [one.cluster, one]));
  // Two fleets whose schedules are due in the same second have the same id.
  const own = (await store.reports.withId(rolloutId)).filter(
    ({ parent }) => parent === undefined || parent === fleetWorkflowId(fleet),
  );
  const reports = new Map(own.map((one) => [one.subject, one]));
  const begun = new Set((await store.runs.withId(rolloutId)).map(({ subject }) => subject));
  const parts = pinned.map(({ cluster, members }): Parts => {
    const subject = clusterWorkflowId(cluster);
    const fate = fateOf(results.get(cluster), begun.has(subject));
    const rows = members.map((one) => rowOf(cluster, { ...one, ...fate }, []));
    return reports.get(subject) ?? { members: rows, approvedBy: [] };
  });
  return {
    members: parts.flatMap(({ members }) => members),
    approvedBy: parts.flatMap(({ approvedBy }) => approvedBy),
    decided: parts.flatMap(({ decided = [] }) => decided),
    ...joinedGates(parts),
  };
}

/** What became of the members of a cluster that has no report. */
function fateOf(
  result: ClusterResult | undefined,
  hasBegun: boolean,
): Omit<EndedMember, 'member' | 'host'> {
  const unknown = { effect: undefined, isLive: false };
  const { outcome = 'skipped', reason = null } = result ?? {};
  if (outcome !== 'skipped') return { ...unknown, outcome, reason };
  if (hasBegun)
    return { ...unknown, outcome: 'open', reason: reason ?? 'its cluster continues alone' };
  return { ...unknown, outcome, reason: reason ?? 'the rollout has ended before its turn' };
}

export function totalsOf(members: readonly ReportedMember[]): ReportTotals {
  const fold = (
    field: 'bytesBefore' | 'bytesAfter' | 'freedBytes' | 'downtimeMs',
    combine = (a: number, b: number): number => a + b,
  ): number | null => {
    const known = members.flatMap((one) => one[field] ?? []);
    return known.length === 0 ? null : known.reduce((a, b) => combine(a, b));
  };
  return {
    members: members.length,
    finalized: members.filter(({ outcome }) => outcome === 'finalized').length,
    unchanged: members.filter(({ outcome }) => outcome === 'unchanged').length,
    bytesBefore: fold('bytesBefore'),
    bytesAfter: fold('bytesAfter'),
    freedBytes: fold('freedBytes'),
    longestDowntimeMs: fold('downtimeMs', Math.max),
  };
}
