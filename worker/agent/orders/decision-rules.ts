/**
 * The orders that an agent requires where an open migration has a choice (OPS-8): the cutover,
 * finalizing, a rollback, its cancellation, and a loss. Every other step is the only one that the
 * record allows, and follows from an order that was accepted before. Such a step needs no key that
 * is still trusted, so a revocation never leaves a replica stopped halfway through a rollback.
 *
 * A rule runs before the step takes the record's lock. A rule must therefore not let a request pass
 * just because the record would refuse it now, unless the record will always refuse it.
 */
import type { AgentContext } from '../../../activities/agent-context.ts';
import type { AcceptRequest, StepRequest } from '../../../activities/contract.ts';
import { fail } from '../../../core/errors.ts';
import { decisionIn } from '../../../core/migration/step-facts.ts';
import { isInTransition, mayBegin } from '../../../core/phases.ts';
import type { MigrationState } from '../../../schemas/binding-record.ts';
import type { DecisionOrder } from '../../../schemas/order.ts';
import type { JournalLine } from '../../../storage/binding/record/journal.ts';
import { changeAccepted, readAccepted, type AcceptedOrders } from './accepted-orders.ts';
import { migrationGrants, readOrders, slackMs, type Grant } from './grants.ts';
import { OrderCheck, type Wanted } from './order-check.ts';
import { approvableSinceMs, needsApproval } from './start-rules.ts';

/**
 * A deadline or the end of a window may pass while the probe runs. The rollback that it causes
 * arrives after that step, and therefore this early in the soak.
 */
const afterProbeMs = 60_000;

/** A migration that began with a signed order. */
interface Open {
  readonly check: OrderCheck;
  readonly migration: MigrationState;
  readonly accepted: AcceptedOrders;
  /** The accepted start order, and any that the request has with a trusted key. */
  readonly grants: readonly Grant[];
  /**
   * The grants whose keys are still trusted. Only these grants allow a step that cannot be undone.
   */
  readonly trusted: readonly Grant[];
  /** The time of the last line of this migration that fits, or now. */
  readonly sinceMs: (fits: (line: JournalLine) => boolean) => number;
}

interface Need extends Pick<Wanted, 'kind' | 'sinceMs' | 'fits'> {
  readonly action: string;
  /** The start order allows the action without a decision. */
  readonly isGranted?: boolean;
}

type Rule = (open: Open, request: StepRequest & Partial<AcceptRequest>) => Need;

const rules = {
  swap: ({ migration, grants, trusted }, { approved }) => ({
    action: 'cut over',
    kind: 'approve',
    sinceMs: approvableSinceMs(grants),
    // The step compares `approved` with the record's proof.
    fits: ({ proof }) =>
      proof === undefined ||
      (proof.digest === approved?.digest && proof.generation === approved.generation),
    isGranted:
      migration.direction === 'back' ||
      trusted.some(({ rollout }) =>
        rollout === null ? migration.input.policy.approval === 'none' : !needsApproval(rollout),
      ),
  }),

  finalize: (open) => {
    const { check, migration, trusted } = open;
    const { phase, input, id } = migration;
    if (!mayBegin('finalize', phase)) throw superseded(id, `the record is in phase ${phase}`);
    const soakMs = soakStartMs(open);
    const hasSoaked = check.given.nowMs + slackMs >= soakMs + input.policy.soakSeconds * 1000;
    const isAutomatic = trusted.some(
      ({ rollout }) => (rollout ?? input).policy.finalize !== 'manual',
    );
    const isGranted = phase === 'finalize' || (isAutomatic && hasSoaked);
    return { action: 'finalize', kind: 'finalize', sinceMs: soakMs, isGranted };
  },

  /**
   * Workflows roll back by themselves after failures, and have no key to sign such a rollback with.
   */
  decideRollback: (open) => {
    const { check, migration, accepted, grants, sinceMs } = open;
    const policies = grants.flatMap(({ rollout }) => rollout?.policy ?? []);
    const isTimed = policies.some(
      ({ deadlineSeconds, atWindowEnd }) => deadlineSeconds !== null || atWindowEnd !== 'hold',
    );
    const hasSoakGate = grants.some(
      (one) => one.hasSoakGate ?? (one.rollout?.policy.gates?.soak?.length ?? 0) > 0,
    );
    return {
      action: 'roll back',
      kind: 'rollback',
      sinceMs: sinceMs(({ event }) => event === 'own' || event === 'decide-forward-again'),
      isGranted:
        isInTransition(migration.phase) ||
        (isTimed && check.given.nowMs < soakStartMs(open) + afterProbeMs) ||
        ((accepted.hasFailedProbe || hasSoakGate) &&
          migration.input.policy.probeFailures !== null) ||
        policies.some(({ onFailure }) => onFailure !== 'hold'),
    };
  },

  decideForward: ({ sinceMs, accepted, migration }) => ({
    action: 'cancel the rollback of',
    kind: 'cancel-rollback',
    sinceMs: sinceMs(({ event }) => event === 'decide-rollback'),
    // A repeated request finds its own decision as the last result.
    isGranted:
      (accepted.failedStep ?? -1) >
      (migration.results.findLast((result) => decisionIn(result)?.decision !== 'forward-again')
        ?.step ?? 0),
  }),

  decideAccept: ({ sinceMs }, { loss }) => ({
    action: 'accept a loss of',
    kind: 'accept',
    sinceMs: sinceMs(({ event }) => event === 'own' || event === 'finish'),
    fits: (order) => order.loss === loss,
  }),
} as const satisfies Record<string, Rule>;

export type Decidable = keyof typeof rules;

export function isDecidable(activity: string): activity is Decidable {
  return Object.hasOwn(rules, activity);
}

/**
 * @returns the order that allows the activity, once the order is stored durably; null if the
 *   activity needs no order
 * @throws `order.refused`, `record.superseded`
 */
export async function allowDecision(
  context: AgentContext,
  activity: Decidable,
  request: StepRequest,
): Promise<DecisionOrder | null> {
  const open = await openOf(await OrderCheck.of(context, request), request);
  if (open === null) return null;
  const { check, grants, migration } = open;
  const { action, isGranted = false, ...need }: Need = rules[activity](open, request);
  const found = check.decision({ ...need, migrationId: migration.id, grants });
  if (typeof found === 'string') {
    if (isGranted) return null;
    throw check.refusal(action, found);
  }
  await changeAccepted(
    check.given.store,
    migration.id,
    (kept) => kept && { ...kept, decisions: { ...kept.decisions, [need.kind]: found.text } },
  );
  return found.order;
}

/** Null if the migration began unsigned, or if the record will never act on the request. */
async function openOf(check: OrderCheck, request: StepRequest): Promise<Open | null> {
  const { host, replica, store, keys, nowMs } = check.given;
  const { migrationId } = request;
  const record = await store.read();
  if (record?.migration?.id !== migrationId) {
    // The last step of a migration may be repeated after the migration has ended, to get its
    // result.
    if (record?.lastEnded?.id === migrationId) return null;
    throw superseded(migrationId, 'it does not own the replica');
  }
  const accepted = await readAccepted(store, migrationId);
  if (accepted === null || request.lease < record.lease) return null;

  const { migration } = record;
  const meant = { host, replica, migrationId, inputDigest: migration.inputDigest };
  const kept = { orders: readOrders(accepted.start), texts: accepted.start };
  const grants = [...migrationGrants(kept, meant), ...migrationGrants(check.given, meant)];
  return {
    check,
    migration,
    accepted,
    grants,
    trusted: grants.filter(({ key }) => keys.includes(key)),
    sinceMs: (fits) =>
      check.lastMs((line) => line['migration'] === migrationId && fits(line)) ?? nowMs,
  };
}

function soakStartMs({ sinceMs }: Open): number {
  return sinceMs((line) => line['event'] === 'finish' && line['step'] === 'probe');
}

function superseded(migration: string, actual: string): Error {
  return fail('record.superseded', { step: 'decision', migration, actual });
}
