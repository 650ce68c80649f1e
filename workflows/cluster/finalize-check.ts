/**
 * A rollout asks every member's agent before it finalizes the first member (CUT-19). If one would
 * refuse, the decision is withdrawn, so that the whole cluster can still roll back.
 */
import { condition } from '@temporalio/workflow';

import { errorRegistry, remedyFor } from '../../core/error-registry.ts';
import { contractVersion } from '../../core/ids.ts';
import { addOverrideOnce } from '../../core/migration/overrides.ts';
import { withNames } from '../../core/text/advice.ts';
import { waitFor } from '../shared/actions.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { failureOf, type Failure } from '../shared/failures.ts';
import type { ClusterAction } from './action.ts';
import { withdrawFinalize } from './member/ordered.ts';
import { isOpen, isSoaking, type Member } from './members.ts';
import { sendOrder } from './orders.ts';
import { dropRefusal, refuseFinalize, spendAllowance } from './parts/finalizing.ts';
import { rollbackOf } from './parts/stages.ts';
import { membersAt, rolloutOf, siteTermsOf, type ClusterState } from './state.ts';

/** A refused automatic finalize is retried at growing intervals, within these limits. */
const firstAgainMs = 15_000;
const longestAgainMs = 30 * 60_000;
/** How long a refusal waits for the reasons of the other members. */
const othersMs = 10_000;

interface Obstacle extends Failure {
  readonly member: Member;
}

/** @returns whether the members may be finalized now */
export async function checkBeforeFinalize(state: ClusterState): Promise<boolean> {
  const due = dueMembers(state);
  const [by] = due.map(({ ordered }) => ordered.final?.by);
  if (by === undefined) return true;
  const { mayBeUnhealthy, refusal: before } = state.finalizing;
  const rollback = rollbackOf(state);
  spendAllowance(state);
  const failed = membersAt(state, 'failed').filter(
    (one) =>
      isOpen(one) && (one.record.wasReverted || (one.report !== null && isSoaking(one.report))),
  );
  const isAutomatic = due.some(({ ordered }) => ordered.final?.isAutomatic);
  const skipsHealthCheck = mayBeUnhealthy && !isAutomatic && by !== state.fleet.coordinator;
  const asked = [...due, ...failed].map((one) => obstacleOf(state, one, skipsHealthCheck));
  const obstacles = await collectObstacles(asked);
  // The remedy for an unhealthy node would mislead if another member is damaged.
  const first = obstacles.find(({ code }) => code !== 'finalize.node-unhealthy') ?? obstacles[0];
  // A member has failed, or an operator has decided otherwise, while the agents were asked.
  const isOutdated =
    rollbackOf(state) !== rollback ||
    state.controls.abandon !== null ||
    due.some(({ stage }) => stage === 'failed');
  dropRefusal(state);
  if (first === undefined && !isOutdated) {
    for (const member of skipsHealthCheck ? due : [])
      sendOrder(state, member, { order: 'allow', by, allow: ['unhealthy-node'] });
    return dueMembers(state).every((one) => due.includes(one));
  }
  for (const member of state.members)
    if (member.ordered.final?.sentMs === null) withdrawFinalize(member);
  if (first === undefined) return false;
  // A member without probes does not notice a reverted or superseded record. This order makes it
  // notice, and is safe because its machine refuses to finalize.
  for (const { member, code } of obstacles)
    if (code === 'record.reverted' || code === 'record.superseded')
      sendOrder(state, member, { order: 'complete', by });
  const reasons = obstacles.map(({ member, kind, reason }) =>
    kind === 'agent-away'
      ? `the agent of ${member.spec.member} does not answer`
      : withoutOffer(reason),
  );
  const { cluster } = rolloutOf(state);
  refuseFinalize(state, {
    reason: `no member was finalized: ${reasons.join('; ')}`,
    remedy: `${withNames(repairOf(first), { cluster, member: first.member.spec.member })} Or roll back with "quorumshift cluster rollback ${cluster}", or finalize one member with "quorumshift finalize ${cluster}/<member>".`,
    code: first.code ?? 'unexpected',
    sinceMs: before?.sinceMs ?? Date.now(),
    atMs: Date.now(),
    repeatsFor: isAutomatic ? by : null,
  });
  return false;
}

/**
 * Collects the obstacles, and waits only briefly after the first. One obstacle decides, and without
 * a quorum the other members' probes would wait for minutes.
 */
async function collectObstacles(asked: readonly Promise<Obstacle[]>[]): Promise<Obstacle[]> {
  const answers = asked.map((): Obstacle[] | null => null);
  for (const [n, one] of asked.entries()) void one.then((answer) => (answers[n] = answer));
  const found = () => answers.flatMap((answer) => answer ?? []);
  const haveAnswered = () => !answers.includes(null);
  await condition(() => haveAnswered() || found().length > 0);
  if (!haveAnswered()) await condition(haveAnswered, othersMs);
  return found();
}

/**
 * Chooses the remedy of an obstacle. Most remedies are written for a failed step, but here no
 * member has one to resume.
 */
function repairOf({ kind, code }: Obstacle): string {
  if (kind === 'agent-away') return 'Start that agent, and finalize again.';
  if (code === undefined) return 'See the agent’s log, and finalize again.';
  const remedy = remedyFor(errorRegistry[code], 'installed', 'beforeFinalize');
  if (code === 'migration.needs-choice')
    return `${remedy} They are offered once you have run "quorumshift finalize <cluster>/<member>".`;
  // Only this remedy names `cluster finalize`, which does not retry a member whose own finalize has
  // failed.
  return code === 'finalize.node-unhealthy'
    ? `${remedy} For a rollout, that is "quorumshift cluster finalize <cluster> --allow unhealthy-node".`
    : remedy;
}

/**
 * Removes the offer to run `accept`, which works only after the migration itself has found the
 * loss.
 */
function withoutOffer(reason: string): string {
  return reason.replace(/\. You may run \S+ accept .*/s, '');
}

function dueMembers(state: ClusterState): Member[] {
  return membersAt(state, 'soaking').filter(({ ordered }) => ordered.final?.sentMs === null);
}

async function obstacleOf(
  state: ClusterState,
  member: Member,
  skipsHealthCheck: boolean,
): Promise<Obstacle[]> {
  const { spec, migrationId, record, step } = member;
  // A program upgrade deletes no copy, so there is nothing to check.
  if (migrationId === null || step === 'binary') return [];
  try {
    await agentCalls(spec.host).probe.checkFinalize({
      contractVersion,
      agentId: spec.agentId,
      replica: { cluster: rolloutOf(state).cluster, member: spec.member },
      migrationId,
      lastSeen: record.lastSeen,
      site: addOverrideOnce({ site: siteTermsOf(state) }, 'unhealthy-node', skipsHealthCheck),
    });
    return [];
  } catch (error) {
    return [{ ...failureOf(error), member }];
  }
}

/** Waits or tries again after a refused finalize, for a rollout whose members all soak. Pure. */
export function afterRefusedFinalize(state: ClusterState, nowMs: number): ClusterAction | null {
  if (state.finalizing.refusal === undefined) return null;
  const { reason, remedy, code, sinceMs, atMs, repeatsFor } = state.finalizing.refusal;
  const hasSoaked = membersAt(state, 'soaking').every(
    ({ report }) => report?.waiting?.kind === 'finalize',
  );
  const waiting = { kind: hasSoaked ? 'finalize' : 'soak', reason, remedy, code } as const;
  const { finalize } = rolloutOf(state).policy;
  const isOwn =
    finalize !== 'manual' && (finalize !== 'per-wave' || state.fleet.coordinator === null);
  if (repeatsFor === null && !(hasSoaked && isOwn)) return waitFor(waiting);
  const againMs = atMs + Math.min(longestAgainMs, Math.max(firstAgainMs, atMs - sinceMs));
  if (nowMs < againMs) return waitFor(waiting, againMs);
  return repeatsFor === null ? null : { do: 'finalize-again', by: repeatsFor };
}
