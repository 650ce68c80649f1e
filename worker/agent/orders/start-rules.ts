/**
 * The orders that an agent requires before it takes a replica or transfers its leadership (OPS-8).
 * A start order is used up by its migration, because the journal lets no id start twice. A
 * rollout's order covers a member's retries, until it is finalized or an operator rolls it back.
 */
import type { AgentContext } from '../../../activities/agent-context.ts';
import type { OwnActivityRequest, TransferRequest } from '../../../activities/contract.ts';
import { memberAttemptOf } from '../../../core/migration/member-input.ts';
import { isSameRaftId } from '../../../core/raft/raft-id.ts';
import { inputDigest } from '../../../schemas/input-digest.ts';
import { changeAccepted, readAccepted } from './accepted-orders.ts';
import {
  migrationGrants,
  readOrders,
  rolloutGrants,
  slackMs,
  stepsOf,
  type Grant,
  type GrantedRollout,
} from './grants.ts';
import { OrderCheck } from './order-check.ts';

/** Durably keeps the order of a new migration. @throws `order.refused` */
export async function allowOwn(context: AgentContext, request: OwnActivityRequest): Promise<void> {
  const { input } = request;
  const { replica, migrationId } = input;
  const check = await OrderCheck.of(context, { ...request, replica });
  const { host, store, journal } = check.given;
  if (input.host !== host) throw check.refusal('migrate', `the input names machine ${input.host}`);
  // A new workflow may continue a migration, or ask for its outcome. That allows it nothing more.
  if ((await store.read())?.migration?.id === migrationId) return;
  if (journal.some((line) => line['endedMigration'] === migrationId)) return;

  const meant = { host, replica, migrationId, inputDigest: inputDigest(input) };
  const step = input.mode === 'binary' ? 'binary' : 'storage';
  const grant = await firstValid(check, {
    action: 'migrate',
    grants: migrationGrants(check.given, meant),
    problemOf: async (one) =>
      (await startProblem(check, one, { step, migrationId })) ??
      approvalProblem(check, one, step === 'binary' || request.isApproved === true),
  });
  const accepted = { start: [...grant.texts], decisions: {}, hasFailedProbe: false };
  await changeAccepted(store, migrationId, () => accepted);
}

/** A rollout transfers the leadership before a member begins, cuts over or rolls back. */
export async function allowTransfer(
  context: AgentContext,
  request: TransferRequest,
): Promise<void> {
  const check = await OrderCheck.of(context, request);
  const { host, replica, store } = check.given;
  const { to, rolloutId = '' } = request;
  const openId = (await store.read())?.migration?.id;
  const accepted = openId === undefined ? undefined : await readAccepted(store, openId);
  // Its migration began unsigned.
  if (accepted === null) return;

  const isOpen = memberAttemptOf(openId ?? null, rolloutId) !== null;
  const texts = isOpen ? (accepted?.start ?? []) : [];
  const meant = { host, replica, rolloutId };
  const kept = rolloutGrants({ orders: readOrders(texts), texts }, meant);
  await firstValid(check, {
    action: 'transfer the leadership of',
    grants: [...kept, ...rolloutGrants(check.given, meant)],
    problemOf: async (grant) => {
      const isMember = grant.rollout.members.some(({ raftId }) => isSameRaftId(raftId, to));
      if (!isMember) return 'the new leader is not a member of the signed rollout';
      if (isOpen) return null;
      const [first, last = first] = stepsOf(grant.rollout);
      if (first === undefined || last === undefined) return 'the rollout does not migrate it';
      const problem = await startProblem(check, grant, { step: last, migrationId: null });
      return problem ?? approvalProblem(check, grant, first === 'binary');
    },
  });
}

/** Whether the rollout's policy leaves the cutovers of this cluster to an operator. */
export function needsApproval({ policy, fleet, wave }: GrantedRollout): boolean {
  // The start of a fleet approves its first wave.
  const isFirstWave = policy.approval === 'per-wave' && fleet !== null && wave === 0;
  return policy.approval !== 'none' && !isFirstWave;
}

/** An approval may precede a member's migration, but not the run of a schedule. */
export function approvableSinceMs(grants: readonly Grant[]): number {
  return Math.max(0, ...grants.flatMap(({ rollout, atMs }) => (rollout?.isScheduled ? atMs : [])));
}

async function firstValid<Kind extends Grant>(
  check: OrderCheck,
  asked: {
    readonly action: string;
    readonly grants: readonly Kind[];
    readonly problemOf: (grant: Kind) => Promise<string | null>;
  },
): Promise<Kind> {
  let problem: string | null = null;
  for (const grant of asked.grants) {
    problem = await asked.problemOf(grant);
    if (problem === null) return grant;
  }
  throw check.refusal(asked.action, problem ?? check.missing('signed start'));
}

/** A program upgrade has no cutover to approve, and a wave begins only with its approval. */
function approvalProblem(check: OrderCheck, grant: Grant, isDueNow: boolean): string | null {
  const { rollout } = grant;
  if (rollout === null || !needsApproval(rollout)) return null;
  const isByWave = rollout.policy.approval === 'per-wave' && rollout.fleet !== null;
  if (!isDueNow && !isByWave) return null;
  const grants = [grant];
  const sinceMs = approvableSinceMs(grants);
  const found = check.decision({ kind: 'approve', migrationId: null, grants, sinceMs });
  return typeof found === 'string' ? found : null;
}

/** Why the order can no longer start this step; null if it can. */
async function startProblem(
  check: OrderCheck,
  grant: Grant,
  { step, migrationId }: { readonly step: string; readonly migrationId: string | null },
): Promise<string | null> {
  const { rollout, atMs } = grant;
  const attemptOf = (id: unknown) => rollout && memberAttemptOf(String(id), rollout.rolloutId);
  const otherMs = check.lastMs(
    ({ event, migration: id }) => event === 'own' && id !== migrationId && attemptOf(id) === null,
  );
  // The run of a schedule may have waited for the previous one.
  if (rollout?.isScheduled !== true && (otherMs ?? 0) > atMs + slackMs) {
    return 'another migration of it has started since the order was signed';
  }
  const ended = check.given.journal.filter((line) => attemptOf(line['endedMigration']) !== null);
  for (const { endedMigration: id, result } of ended) {
    if (result === 'finalized' && attemptOf(id)?.step === step) {
      return `this rollout has already migrated it, as ${String(id)}`;
    }
    if (result === 'rolled-back' && (await isRolledBackForGood(check, grant, String(id)))) {
      return `an operator has rolled ${String(id)} back, and no signed "resume" or start has followed`;
    }
  }
  return check.ageProblem(atMs);
}

async function isRolledBackForGood(check: OrderCheck, grant: Grant, id: string): Promise<boolean> {
  const text = (await readAccepted(check.given.store, id))?.decisions['rollback'];
  const [rollback] = readOrders(text === undefined ? [] : [text]);
  if (rollback === undefined || grant.atMs > rollback.order.atMs) return false;
  const resume = check.decision({ kind: 'resume', migrationId: null, grants: [grant], sinceMs: 0 });
  return typeof resume === 'string' || resume.order.atMs <= rollback.order.atMs;
}
