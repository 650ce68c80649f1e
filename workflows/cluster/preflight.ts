/**
 * Before anything changes, contacts every member, reads its state and runs every check (ROLL-2).
 */
import type { Finding } from '../../activities/contract.ts';
import { isMovedAlready } from '../../core/migration/already-migrated.ts';
import { memberAttemptOf } from '../../core/migration/member-input.ts';
import { addOverrides } from '../../core/migration/overrides.ts';
import { resumeOrphansCommand } from '../../core/view/waits.ts';
import { checkGates } from '../shared/gate-calls.ts';
import { signedOf } from '../shared/signed-orders.ts';
import { isUntouched } from './blocked.ts';
import type { GroupCheck } from './check-group.ts';
import { checkNext } from './check-members.ts';
import { unpassedGates } from './gates.ts';
import { checkAgainMs } from './group-risk.ts';
import { noteSize } from './member/checked.ts';
import { becomeUnneeded } from './member/progress.ts';
import type { Member } from './members.ts';
import { forgetObstacle } from './parts/early-end.ts';
import { endPreflight, requirePreflight, type Reason } from './parts/stages.ts';
import { planMember } from './plan-cluster.ts';
import { memberNamed, membersAt, rolloutOf, type ClusterState } from './state.ts';

/**
 * The delay before a refused preflight is repeated. It is long, because the checks read the whole
 * log.
 */
const refusedMs = 2 * 60_000;

/**
 * Checks the members that are to begin, and stores any obstacle in the state.
 * @param hasWorkflow whether the migration that owns a member is running
 */
export async function preflight(
  state: ClusterState,
  hasWorkflow: (member: Member) => Promise<boolean>,
): Promise<void> {
  const others = ownedByOthers(state, await checkNext(state));
  if (others.length > 0) {
    const reason = others.map(({ text }) => text).join('; ');
    const owned = others.map(({ member }) => member);
    const running = await Promise.all(owned.map(hasWorkflow));
    return awaitOthers(state, { reason, owned, orphans: owned.filter((_, n) => !running[n]) });
  }
  const seen = state.news;
  const plans = await Promise.all(
    membersAt(state, 'pending').map((member) => planOf(state, member)),
  );
  const gates = await checkGates({ names: unpassedGates(state), subject: null });
  // A store worker that is down is no reason to fail, because each gate then waits for that worker.
  const undefinedGates = gates.filter(({ id }) => id === 'undefined-gate').map(problemText);
  const problems = [...undefinedGates, ...plans.flatMap((plan) => plan.problems)];
  if (problems.length === 0) {
    forgetObstacle(state);
    return endPreflight(state, { is: 'passed' });
  }
  requirePreflight(state);
  const hasBegun = state.members.some(({ stage }) => stage !== 'pending');
  const what = hasBegun ? 'no other member starts' : 'nothing has started';
  const reason = `${what}: ${problems.join('; ')}`;
  if (
    undefinedGates.length === 0 &&
    plans.every((plan) => plan.isAway || plan.problems.length === 0)
  ) {
    const remedy = 'start the agents, or the storage hosts, of these machines';
    return checkLater(state, { kind: 'host-unreachable', reason, remedy });
  }
  // A request that arrived while the machines were queried may have fixed the problem.
  if (state.news !== seen) return;
  if (rolloutOf(state).policy.skipBlockedAfterSeconds !== undefined && isUntouched(state)) {
    const remedy = 'fix the listed problems; otherwise this rollout skips the cluster';
    endPreflight(state, {
      is: 'waiting',
      waiting: {
        kind: 'health',
        reason,
        remedy,
        code: 'preflight.failed',
      },
      untilMs: Date.now() + refusedMs,
    });
    return;
  }
  const remedy = 'fix the listed problems, then resume to repeat the checks';
  endPreflight(state, { is: 'failed', waiting: { kind: 'failed', reason, remedy } });
}

function ownedByOthers(
  state: ClusterState,
  { members }: GroupCheck,
): { member: Member; text: string }[] {
  return members.flatMap(({ member, binding }) => {
    const { migrationId = null, phase = null } = binding ?? {};
    const isOurs = memberAttemptOf(migrationId, rolloutOf(state).rolloutId) !== null;
    const own = memberNamed(state, member);
    if (migrationId === null || isOurs || own?.stage !== 'pending') return [];
    return {
      member: own,
      text: `migration ${migrationId} owns ${member}, in phase ${phase ?? 'ended'}`,
    };
  });
}

/**
 * Waits for other migrations. The command is part of the reason, because the remedy is dropped if
 * the cluster is skipped.
 */
function awaitOthers(
  state: ClusterState,
  { reason, owned, orphans }: { reason: string; owned: Member[]; orphans: Member[] },
): void {
  const { cluster } = rolloutOf(state);
  const next =
    orphans.length > 0
      ? resumeOrphansCommand(
          cluster,
          orphans.map(({ spec }) => spec),
        )
      : `quorumshift status ${cluster}/${owned[0]?.spec.member}`;
  const advice =
    orphans.length > 0 ? `its workflow is gone, so resume it with "${next}"` : `see "${next}"`;
  const waiting = {
    kind: 'health',
    code: 'preflight.failed',
    reason: `another migration must end first (${advice}): ${reason}`,
    remedy: 'once that migration is finalized or rolled back, this rollout continues',
  } as const;
  endPreflight(state, {
    is: 'waiting',
    waiting,
    next,
    untilMs: checkAgainMs(state, waiting, Date.now()),
  });
}

function checkLater(state: ClusterState, waiting: Reason): void {
  endPreflight(state, {
    is: 'waiting',
    waiting,
    untilMs: checkAgainMs(state, waiting, Date.now()),
  });
}

function problemText({ check, measured, remedy }: Finding): string {
  return `${check}: ${measured} (${remedy})`;
}

async function planOf(state: ClusterState, member: Member) {
  const { spec, step, attempt } = member;
  const scope = { ...signedOf(state), site: addOverrides(state.controls) };
  const plan = await planMember(rolloutOf(state), spec.member, { step, attempt, scope });
  const { findings, size, problem, isAway, skipped = null } = plan;
  noteSize(member, size);
  const isUnneeded = skipped !== null && member.migrationId === null;
  if (isUnneeded || isMovedAlready(findings)) {
    becomeUnneeded(member, skipped);
    return { problems: [], isAway: false };
  }
  const failed = findings.filter(({ ok }) => !ok);
  const found = failed.map(problemText);
  const all = problem === null ? found : [problem, ...found];
  return { problems: all.map((text) => `${spec.member}: ${text}`), isAway };
}
