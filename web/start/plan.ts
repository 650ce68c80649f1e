/** Asks the server for the plan of a draft. The plans of all kinds get one shape. */
import { Coverage } from '../../core/migration/inventory-coverage.ts';
import { isLeftAlone } from '../../core/migration/compaction.ts';
import {
  standingAt,
  withFreezes,
  type Freeze,
  type WithFreezes,
} from '../../core/migration/freezes.ts';
import { isWarning } from '../../core/migration/warnings.ts';
import type { Tone } from '../../core/view/headlines.ts';
import { change, newKey, type Schemas } from '../api.ts';
import { migrationOf, requestOf, rolloutPolicyOf, selectedOf } from './draft.ts';
import type { Cluster, Draft } from './draft.ts';

type SchedulePlan = NonNullable<Schemas['SchedulePlanOperation']['result']>;

export type MemberPlan = Schemas['ClusterPlan']['members'][number];

export interface CheckedCluster extends WithFreezes {
  readonly cluster: string;
  /** The members, in the order of their migration. */
  readonly members: readonly MemberPlan[];
  /** The refusals that concern the Raft group. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The id of another rollout that is migrating the cluster now. */
  readonly inTheWay?: string | undefined;
}

export interface Plan extends WithFreezes {
  readonly checked: readonly CheckedCluster[];
  /** The waves of a fleet or a schedule. */
  readonly waves: readonly { readonly name: string; readonly clusters: readonly string[] }[];
  /** Clusters beyond the last wave, which are not migrated. */
  readonly left: readonly string[];
  /** The id of another run of this name. */
  readonly inTheWay: string | undefined;
  readonly times: Pick<SchedulePlan, 'next' | 'notes' | 'differences'> | null;
}

/** How many of a fleet's first clusters are checked. Each of their members reads its whole log. */
const checkedOfFleet = 3;

async function resultOf<Result>(path: string, body: object): Promise<Result> {
  return (await change(path, { key: newKey(), body })).result as Result;
}

/** @throws {Refusal} */
export async function planOf(draft: Draft, clusters: readonly Cluster[]): Promise<Plan> {
  const { planPath, body } = requestOf(draft, clusters);
  const alone = { waves: [], left: [], times: null };
  if (draft.kind === 'cluster') {
    const checked = await check(draft, draft.cluster);
    return {
      ...alone,
      checked: [checked],
      inTheWay: checked.inTheWay,
      ...withFreezes(checked.freezes),
    };
  }
  if (draft.kind === 'replica') {
    const { findings, mode, entries, bytes, space, freezes, inTheWay } = await resultOf<
      Schemas['Plan']
    >(planPath, body);
    const { cluster, member } = draft;
    const { host } = migrationOf(draft, clusters);
    const members = [
      {
        member,
        host,
        findings,
        size: { mode, entries, bytes, ...(space && { space }) },
        problem: null,
      },
    ];
    return {
      ...alone,
      inTheWay,
      checked: [{ cluster, members, refusals: [], warnings: [] }],
      ...withFreezes(freezes),
    };
  }
  const plan = await resultOf<Schemas['FleetPlan'] | SchedulePlan>(planPath, body);
  const names = selectedOf(draft, clusters).map(({ cluster }) => cluster);
  const migrated = names.slice(0, plan.waves.at(-1)?.upTo);
  const checked: CheckedCluster[] = [];
  for (const name of migrated.slice(0, checkedOfFleet)) checked.push(await check(draft, name));
  return {
    checked,
    waves: plan.waves.map(({ name, upTo }, i) => ({
      name,
      clusters: names.slice(plan.waves[i - 1]?.upTo ?? 0, upTo),
    })),
    left: names.slice(migrated.length),
    inTheWay: plan.inTheWay,
    times: 'next' in plan ? plan : null,
    ...withFreezes(plan.freezes),
  };
}

/** @throws {Refusal} */
export async function check(draft: Draft, cluster: string): Promise<CheckedCluster> {
  const body = { cluster, policy: rolloutPolicyOf(draft) };
  const plan = await resultOf<Schemas['ClusterPlan']>('/v1/clusters?dryRun=true', body);
  const { order, members, refusals, warnings = [] } = plan;
  const textOf = ({ member, reason }: { member: string | null; reason: string }) =>
    member === null ? reason : `${member}: ${reason}`;
  const findings = members.flatMap((member) => member.findings);
  const shown = new Set(findings.filter(isWarning).map(({ measured }) => measured));
  return {
    cluster,
    members: members.toSorted((a, b) => order.indexOf(a.member) - order.indexOf(b.member)),
    refusals: refusals.map(textOf),
    inTheWay: plan.inTheWay,
    ...withFreezes(plan.freezes),
    warnings: warnings.filter(({ reason }) => !shown.has(reason)).map(textOf),
  };
}

/** The plan with the freezes that the page knows now, because the plan may be open for hours. */
export function withPresentFreezes(
  { freezes: planned = [], ...plan }: Plan,
  known: { readonly freezes: readonly Freeze[] | null; readonly clusters: readonly Cluster[] },
): Plan {
  const names = [
    ...plan.checked.map(({ cluster }) => cluster),
    ...plan.waves.flatMap((wave) => wave.clusters),
  ];
  const positionsOf = new Coverage(known.clusters).positionsIn(names);
  const present = known.freezes?.filter((one) => positionsOf(one).length > 0);
  return { ...plan, ...withFreezes(present ?? planned) };
}

/** A rollout skips a member that is on its target already. A single migration is refused. */
export function verdictOf(plan: MemberPlan, { kind }: Draft) {
  const { findings, problem } = plan;
  if (kind !== 'replica' && isLeftAlone(plan)) return 'skipped';
  return problem === null && findings.every(({ ok }) => ok) ? 'ready' : 'refused';
}

function isRefused({ members, refusals }: CheckedCluster, draft: Draft): boolean {
  return refusals.length > 0 || members.some((member) => verdictOf(member, draft) === 'refused');
}

export interface Outlook {
  readonly mayStart: boolean;
  readonly tone: Tone;
  readonly text: string;
}

/** What a start would do now, and why. */
export function outlookOf(plan: Plan, draft: Draft, nowMs: number): Outlook {
  const { kind } = draft;
  const refused = (why: string): Outlook => ({
    mayStart: false,
    tone: 'failed',
    text: `It cannot start${why}`,
  });
  const run = kind === 'replica' ? 'migration' : 'rollout';
  if (plan.inTheWay !== undefined)
    return refused(
      `, because ${run} ${plan.inTheWay} of this ${kind} is running. That must end first.`,
    );
  const taken = plan.checked.find(({ inTheWay }) => inTheWay !== undefined);
  const ofTaken = taken && `cluster ${taken.cluster} is in rollout ${taken.inTheWay}`;
  const failed = plan.checked.find((one) => isRefused(one, draft));
  if (failed !== undefined && failed === taken)
    return refused(`, because ${ofTaken}, and its checks fail until that has ended.`);
  if (failed !== undefined) return refused('. Fix the failed checks, and check again.');
  // A schedule's runs begin later, and each is marked if it falls into a freeze.
  const [freeze] = kind === 'schedule' ? [] : standingAt(plan.freezes ?? [], nowMs);
  if (freeze !== undefined && kind === 'replica')
    return refused(` during freeze ${freeze.id}, although its checks pass.`);
  const waits = (text: string): Outlook => ({ mayStart: true, tone: 'held', text });
  if (freeze !== undefined) {
    const what = kind === 'cluster' ? 'it then waits' : 'each frozen cluster then waits';
    return waits(`It can start, but ${what} until freeze ${freeze.id} ends or is lifted.`);
  }
  if (taken !== undefined && kind === 'fleet')
    return waits(`It can start, but ${ofTaken}, and waits until that has ended.`);
  const text = 'Ready to start. You can roll back until it is finalized.';
  return { mayStart: true, tone: 'done', text };
}
