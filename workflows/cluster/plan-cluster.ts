/** Plans a rollout: its order, the current reasons against it, and each member's checks. */
import type { Finding, PreflightAnswer, PreflightScope } from '../../activities/contract.ts';
import { contractVersion } from '../../core/ids.ts';
import { belowThreshold, isLeftAlone } from '../../core/migration/compaction.ts';
import type { WithFreezes } from '../../core/migration/freezes.ts';
import { memberInput, memberMigrationId } from '../../core/migration/member-input.ts';
import { addOverrides } from '../../core/migration/overrides.ts';
import { isWarning } from '../../core/migration/warnings.ts';
import { orderOf, refusalsOf, type Refusal, type SeenMember } from '../../core/raft/quorum.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import type { MemberSize } from '../messages.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { areOfHostAway, failureOf } from '../shared/failures.ts';
import { checkGates } from '../shared/gate-calls.ts';
import { checkGroup, type GroupCheck } from './check-group.ts';

export interface MemberPlan {
  readonly member: string;
  readonly host: string;
  readonly findings: readonly Finding[];
  /**
   * The size of the member's state. Null if its agent did not respond; `problem` gives the reason.
   */
  readonly size: MemberSize | null;
  readonly problem: string | null;
  /** Why the member is skipped: a compaction would reclaim too little space. */
  readonly skipped?: string;
}

export interface ClusterPlan extends WithFreezes {
  readonly order: readonly string[];
  /** The reasons against starting with the first member now. */
  readonly refusals: readonly Refusal[];
  readonly members: readonly MemberPlan[];
  /** Warnings about members, which do not keep the rollout from starting. */
  readonly warnings?: readonly { readonly member: string; readonly reason: string }[];
}

/** The plan with the additional fields that the daily check receives. */
export interface SurveyedPlan extends ClusterPlan {
  readonly members: readonly (MemberPlan & Pick<PreflightAnswer, 'isSurveyed' | 'usage'>)[];
  readonly survey?: {
    /** What is wrong with the group while no member is stopped. */
    readonly refusals: readonly Refusal[];
    readonly isMigrating: boolean;
    readonly inTransition: readonly string[];
    /** The members whose records have an open migration. */
    readonly open: readonly string[];
  };
}

const unnamed =
  'its status has no "raftId", so an adapter that points at another node would go unnoticed: add the field (docs/integrate/cluster-adapters.md)';

export async function planCluster(
  rollout: ClusterRollout,
  scope: PreflightScope = {},
): Promise<SurveyedPlan> {
  const isSigned = typeof scope.orderKey === 'string';
  // Run the checks in parallel, because each check waits ten seconds for a machine that does not
  // answer.
  const [early, ...plans] = await Promise.all([
    checkGroup(rollout, { isSigned }),
    ...rollout.members.map(({ member }) => planMember(rollout, member, { scope })),
  ]);
  const group = missesBusyAgent(early, plans) ? await checkGroup(rollout, { isSigned }) : early;
  const members = await withGates(rollout, plans);
  const left = members.filter((plan) => !isLeftAlone(plan));
  const pending = left.map(({ member }) => member);
  const order = orderOf(group, { pending, first: rollout.policy.order });
  const warnings = [
    ...warningsOf(group.members, members),
    ...heldDown(rollout, left),
    ...policyWarnings(rollout),
  ];
  const surveyed = scope.survey && surveyOf(group);
  if (order.length === 0) return { order, refusals: [], members, warnings, ...surveyed };
  const [first = ''] = order;
  const mode = members.find(({ member }) => member === first)?.size?.mode ?? 'stopped';
  const candidate = { member: first, staysUp: mode === 'live', isUnderWay: false };
  const { refusals, warning } = stopVerdict(group, { ...candidate, isRollback: false });
  if (warning !== null) warnings.push({ member: first, reason: warning });
  return { order, refusals, members, warnings, ...surveyed };
}

/**
 * Whether the group's check lacks the answer of an agent that has answered its preflight. On a slow
 * machine, the preflight can keep the agent busy for longer than that check waits.
 */
function missesBusyAgent({ members }: GroupCheck, plans: readonly MemberPlan[]): boolean {
  const away = members.flatMap(({ member, isAway }) => (isAway ? member : []));
  return plans.some(({ member, size }) => size !== null && away.includes(member));
}

/** Adds the findings about gates to the plan of the first member that would be migrated. */
async function withGates(
  { cluster, members: specs, policy }: ClusterRollout,
  plans: readonly MemberPlan[],
): Promise<readonly MemberPlan[]> {
  const members = specs.map(({ member, host }) => ({ member, host }));
  const found = await checkGates({
    names: policy.gates,
    subject: { fleet: null, cluster, members },
  });
  const first = plans.find((plan) => !isLeftAlone(plan)) ?? plans[0];
  return plans.map((plan) =>
    plan === first ? { ...plan, findings: [...plan.findings, ...found] } : plan,
  );
}

function surveyOf(group: GroupCheck): Pick<SurveyedPlan, 'survey'> {
  const { members } = group;
  const candidate = { member: members[0]?.member ?? '', staysUp: true, isUnderWay: false };
  const survey = {
    refusals: refusalsOf(group, candidate),
    isMigrating: members.some(({ binding }) => binding?.migrationId != null),
    inTransition: members.flatMap(({ member, halfWay }) => (halfWay === null ? [] : member)),
    open: members.flatMap(({ member, binding }) => (binding?.migrationId == null ? [] : member)),
  };
  return { survey };
}

/**
 * Returns a warning for each member that may stay stopped until the next window, because the
 * operator has asked for a wait during which a node is down (AVAIL-5).
 */
export function heldDown(
  { policy }: ClusterRollout,
  plans: readonly Pick<MemberPlan, 'member' | 'size'>[],
): NonNullable<ClusterPlan['warnings']> {
  if (policy.atWindowEnd !== 'hold' || policy.windows.length === 0) return [];
  const reason =
    'if a window ends before its cutover, the node is down until the next one: remove "atWindowEnd: hold" to restart it on its source instead';
  return plans
    .filter(({ size }) => size?.mode === 'stopped')
    .map(({ member }) => ({ member, reason }));
}

/**
 * Warns about settings that are valid, but probably unintended. The warnings are attached to the
 * first member.
 */
export function policyWarnings({
  policy,
  members,
}: ClusterRollout): NonNullable<ClusterPlan['warnings']> {
  const { minReclaimable: least, skipReplacedAfterSeconds, replica } = policy;
  const reasons: string[] = [];
  if (typeof least === 'number' && least > 0 && least <= 100)
    reasons.push(
      `the policy's "minReclaimable: ${least}" is a number of bytes: write "${least}%" if you mean a share of the files`,
    );
  if (skipReplacedAfterSeconds !== undefined && !replica.probeEverySeconds)
    reasons.push(
      `the policy's "skipReplacedAfterSeconds" needs probes to notice a replaced machine in the soak: set "replica.probeEverySeconds"`,
    );
  return reasons.map((reason) => ({ member: members[0]?.member ?? '', reason }));
}

/** The warnings about the members' adapters, then those of their preflights. */
export function warningsOf(
  seen: readonly SeenMember[],
  plans: readonly Pick<MemberPlan, 'member' | 'findings'>[],
): NonNullable<ClusterPlan['warnings']> {
  // Known programs get no warning. A Vault standby cannot report its Raft id, so the leader reports
  // on each member instead.
  const ofAdapters = seen
    .filter(({ raft }) => raft !== null && raft.raftId === undefined && !raft.program)
    .map(({ member }) => ({ member, reason: unnamed }));
  const ofPreflights = plans.flatMap(({ member, findings }) =>
    findings.filter(isWarning).map(({ measured }) => ({ member, reason: measured })),
  );
  return [...ofAdapters, ...ofPreflights];
}

/** Runs every check of a member's migration, and returns its plan. It changes nothing. */
export async function planMember(
  rollout: ClusterRollout,
  name: string,
  {
    step = rollout.policy.shape === 'binary' ? 'binary' : 'storage',
    attempt = 1,
    scope = {},
  }: {
    readonly step?: 'storage' | 'binary';
    readonly attempt?: number;
    readonly scope?: PreflightScope;
  } = {},
): Promise<MemberPlan & { readonly isAway: boolean }> {
  const spec = rollout.members.find(({ member }) => member === name);
  if (spec === undefined) throw new Error(`no member ${name}`);
  const { member, host } = spec;
  const { rolloutId } = rollout;
  const migrationId = memberMigrationId({ rolloutId, step, attempt });
  const input = memberInput({ rollout, spec, step, migrationId });
  const calls = agentCalls(host);
  try {
    const { agentId } = await calls.ask.ping();
    const transfers = rollout.policy.smallGroup !== true || rollout.members.length > 2;
    const ofRollout = {
      ...scope,
      site: addOverrides(scope, rollout.policy.allow),
      ...(transfers && { rollout: { stopLeader: rollout.policy.stopLeader === true } }),
    };
    const request = { ...ofRollout, contractVersion, agentId, replica: input.replica, input };
    const answer = await calls.measure.preflight(request);
    const { findings, entries, bytes, mode, space, isSurveyed, usage } = answer;
    const size = { mode, entries, bytes, ...(space && { space }) };
    const skipped = belowThreshold(space, rollout.policy.minReclaimable);
    const isAway = areOfHostAway(findings.filter(({ ok }) => !ok));
    const plan = {
      member,
      host,
      size,
      problem: null,
      isAway,
      ...(skipped !== null && { skipped }),
      ...(isSurveyed && { isSurveyed, usage }),
    };
    if (isAway || rollout.policy.shape !== 'staged' || step === 'binary') {
      return { ...plan, findings };
    }
    // The second step's prerequisites are checked before the first step changes anything.
    const second = { ...input, source: spec.source, target: spec.source, mode: 'binary' } as const;
    const later = await calls.measure.preflight({ ...request, input: second });
    const isNew = ({ check }: Finding) => findings.every((known) => known.check !== check);
    return { ...plan, findings: [...findings, ...later.findings.filter(isNew)] };
  } catch (error) {
    const { kind, reason } = failureOf(error);
    const isAway = kind === 'agent-away';
    const problem = isAway ? `the agent of machine ${host} does not answer` : reason;
    return { member, host, findings: [], size: null, problem, isAway };
  }
}
