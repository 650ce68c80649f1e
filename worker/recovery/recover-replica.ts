/**
 * Finishes an interrupted migration on the machine itself while Temporal is unavailable. It uses
 * the workflow's own decisions (`nextAction`) and the agent's own steps, and never finalizes.
 *
 * A recovery takes ownership of the replica as a workflow does, so an earlier owner can no longer
 * change anything. If a recovery is killed, the next recovery or the workflow continues it
 * (storage/binding/migration/operator-recovery.ts).
 */
import { setTimeout as delay } from 'node:timers/promises';

import {
  presentView,
  recordStore,
  type AgentContext,
  type Attempt,
} from '../../activities/agent-context.ts';
import type { StepAnswer, StepProgress, StepRequest } from '../../activities/contract.ts';
import {
  decideToAccept,
  decideToGoForward,
  decideToRollBack,
} from '../../activities/control/record-decision.ts';
import { own } from '../../activities/control/take-replica.ts';
import { loggedStep } from '../../activities/step-runner/step-runner.ts';
import { idsOf, liftOf } from '../../core/decisions/decision.ts';
import { assert, fail, hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { consequencesOf } from '../../core/migration/failure-consequences.ts';
import { choicesIn, offerText, type Loss } from '../../core/migration/losses.ts';
import type { StepPhase } from '../../core/phases.ts';
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';
import { noteStandalone } from '../../storage/binding/migration/decisions.ts';
import { holdRecovery, recoveryClaim } from '../../storage/binding/migration/operator-recovery.ts';
import { writeControl } from '../../storage/binding/record/control-file.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { takeDecisions } from '../../workflows/replica/decisions.ts';
import { nextAction, type ReplicaAction } from '../../workflows/replica/next-action.ts';
import { foundRecord, isContested } from '../../workflows/replica/ownership.ts';
import { decide } from '../../workflows/replica/parts/decided.ts';
import { dropProblem } from '../../workflows/replica/parts/trouble.ts';
import {
  afterFailure,
  afterOwn,
  afterRollbackCancelled,
  afterStep,
  takeView,
} from '../../workflows/replica/results.ts';
import { isAtRisk, never, offeredLosses, ReplicaState } from '../../workflows/replica/state.ts';
import { nextStepRequest } from '../../workflows/replica/step-request.ts';
import { runHolds } from '../../workflows/shared/decisions.ts';
import { recoveryObstacles, type RecoveryOrder } from './recovery-plan.ts';

/** How often a step with a retryable error is tried before the operator is asked. */
const tries = 3;
const retryMs = 1_000;

/** The reason in the journal if the operator gives no note. */
const withoutTemporal = 'recovery without Temporal';

export interface RecoveryRun {
  /** Aborts the running step. The next recovery continues from there. */
  readonly signal: AbortSignal;
  readonly onProgress: (progress: StepProgress) => void;
  /** Ends the recovery before a step, by throwing. */
  readonly beforeStep?: (phase: StepPhase) => Promise<void>;
  /** A probe that finds no process starts the node again. */
  readonly startsAgain?: boolean;
}

/**
 * Resolves when nothing is in transition any more, with the record as it is then.
 * @throws `instance.locked` while another recovery runs; what `recoveryObstacles` names, before
 *   anything has changed; `recovery.stopped`, `recovery.needs-approval`; `host.unreachable`;
 *   `record.superseded` when a workflow has taken the replica
 */
export async function recoverReplica(
  context: AgentContext,
  { replica, ...order }: RecoveryOrder & { readonly replica: ReplicaName },
  run: RecoveryRun,
): Promise<BindingRecord> {
  const store = recordStore(context, { replica });
  await allowedRecord(store, order);
  const lock = await holdRecovery(store);
  try {
    const { migration } = await allowedRecord(store, order);
    if (migration !== null) await new Recovery({ context, store, order, run, migration }).run();
    return await presentRecord(store);
  } finally {
    await lock.release();
  }
}

async function allowedRecord(store: RecordStore, order: RecoveryOrder): Promise<BindingRecord> {
  const record = await presentRecord(store);
  const [obstacle] = recoveryObstacles(record, order);
  if (obstacle !== undefined) throw obstacle;
  return record;
}

async function presentRecord(store: RecordStore): Promise<BindingRecord> {
  const record = await store.read();
  if (record !== null) return record;
  const { replica, directory } = store;
  const of = { replica: replicaText(replica), path: directory.record };
  throw fail('record.missing', { action: 'recover', ...of });
}

interface Given {
  readonly context: AgentContext;
  readonly store: RecordStore;
  readonly order: RecoveryOrder;
  readonly run: RecoveryRun;
  readonly migration: MigrationState;
}

class Recovery {
  readonly #given: Given;
  readonly #state: ReplicaState;
  /** The losses that the operator has accepted, but that no step has asked about yet. */
  readonly #unused: Set<Loss>;
  #lastError: unknown;

  constructor(given: Given) {
    const { order, migration } = given;
    const { input, inputDigest } = migration;
    this.#given = given;
    this.#unused = new Set(order.accepted);
    this.#state = new ReplicaState({ input, inputDigest }, Date.now());
    this.#state.machine.agentId = given.context.agentId;
    if (order.isBack) {
      const reason = order.standalone ?? withoutTemporal;
      decide(this.#state, 'rollback', { by: order.by, reason });
    }
    // The workflows of the groups' locks are gone, so the operator is responsible for the groups.
    this.#state.locks.groups = [];
    this.#state.node.isVouchedFor = true;
  }

  async run(): Promise<void> {
    const state = this.#state;
    while (state.outcome === null && (state.view === null || isAtRisk(state))) {
      this.#given.run.signal.throwIfAborted();
      await this.#carryOut(nextAction(state, Date.now()));
    }
  }

  async #carryOut(action: ReplicaAction): Promise<void> {
    if (action.do === 'read-record') {
      const record = await presentRecord(this.#given.store);
      const { machine } = this.#state;
      const found = presentView(record);
      machine.ownership = { is: 'read', isContested: isContested(machine), found };
    } else if (action.do === 'own') await this.#own();
    else if (action.do === 'change-direction') {
      await this.#step((request, attempt) => this.#decide(action.to, request, attempt));
    } else if (action.do === 'step') {
      await this.#given.run.beforeStep?.(action.phase);
      await this.#step((request, attempt) => this.#runPhase(action.phase, request, attempt));
    } else {
      assert(action.do === 'wait', `a recovery takes no part in "${action.do}"`);
      const loss = offeredLosses(this.#state).find((offered) => this.#unused.has(offered));
      if (loss === undefined)
        throw this.#stopped(action.waiting?.kind, action.waiting?.reason ?? '');
      await this.#accept(loss);
    }
  }

  async #accept(loss: Loss): Promise<void> {
    const { context, order } = this.#given;
    const decision = { loss, by: order.by, reason: order.standalone ?? withoutTemporal };
    this.#unused.delete(loss);
    dropProblem(this.#state);
    await this.#step((request, attempt) =>
      decideToAccept(context, { ...request, ...decision }, attempt),
    );
  }

  async #own(): Promise<void> {
    const { context, store, order } = this.#given;
    const state = this.#state;
    const { input, inputDigest, machine } = state;
    const answer = await own(context, {
      agentId: context.agentId,
      input,
      inputDigest,
      claim: recoveryClaim(order.by),
      expectedLease: foundRecord(machine)?.lease ?? 0,
    });
    if (answer.kind === 'ended') {
      state.outcome = answer.result;
      return;
    }
    afterOwn(state, answer, Date.now());
    // A step that was running may have ended before the replica was taken.
    const { migration, lease } = await allowedRecord(store, order);
    const { standalone: reason, approved, by } = order;
    const generation = migration?.proof?.generation;
    if (approved !== null && generation !== undefined) {
      decide(state, 'approval', { digest: approved, generation, by, untilMs: never });
    }
    if (reason !== null) {
      const { migrationId, step } = nextStepRequest(this.#state);
      await noteStandalone(
        store,
        { migrationId, token: { lease, step, attempt: 1 } },
        { by, reason },
      );
    }
    // Requesting a recovery ends a pause, but keeps the throttle.
    takeDecisions(state, liftOf(state.subject, idsOf(runHolds(state)), { by }));
    const { bytesPerSecond } = state.controls;
    await writeControl(store, { order: { lease, version: 0 }, paused: false, bytesPerSecond });
  }

  async #decide(
    to: 'forward' | 'rollback',
    request: StepRequest,
    attempt: Attempt,
  ): Promise<StepAnswer> {
    const { context } = this.#given;
    const decided = { ...request, ...(this.#state.decided[to] ?? { by: '', reason: '' }) };
    if (to === 'rollback') return decideToRollBack(context, decided, attempt);
    const answer = await decideToGoForward(context, decided, attempt);
    afterRollbackCancelled(this.#state);
    return answer;
  }

  #runPhase(phase: StepPhase, request: StepRequest, attempt: Attempt): Promise<StepAnswer> {
    const { context, order, run } = this.#given;
    const again = run.startsAgain === true && ({ startsAgain: true } as const);
    const decidedBy = phase === 'swap' && request.approved ? { decidedBy: order.by } : {};
    return loggedStep(context, { phase, request: { ...request, ...decidedBy, ...again }, attempt });
  }

  /**
   * After a permanent failure, the next action is decided from the current record, as in the
   * workflow.
   */
  async #step(
    call: (request: StepRequest, attempt: Attempt) => Promise<StepAnswer>,
  ): Promise<void> {
    const state = this.#state;
    const { store, run } = this.#given;
    const request = nextStepRequest(this.#state);
    try {
      afterStep(state, await this.#repeated((attempt) => call(request, attempt)), Date.now());
    } catch (error) {
      run.signal.throwIfAborted();
      if (hasCode(error, 'record.superseded') || hasCode(error, 'host.unreachable')) throw error;
      this.#lastError = error;
      takeView(state, presentView(await presentRecord(store)), Date.now());
      const known = error instanceof QuorumshiftError ? error : null;
      const remedy = known?.definition.remedy ?? '';
      const reason = messageOf(withOwnOffer(error));
      const failure = {
        kind: 'other',
        reason,
        remedy,
        ...consequencesOf(known?.code ?? null, known?.details),
      } as const;
      afterFailure(state, failure, { isResumed: false, nowMs: Date.now() });
    }
  }

  async #repeated(call: (attempt: Attempt) => Promise<StepAnswer>): Promise<StepAnswer> {
    const { signal, onProgress } = this.#given.run;
    for (let attempt = 1; ; attempt += 1) {
      try {
        // No server waits for this attempt, so it has no task.
        const taskToken = new Uint8Array();
        return await call({ attempt, taskToken, signal, heartbeat: onProgress });
      } catch (error) {
        const isFinal = error instanceof QuorumshiftError && !error.definition.retryable;
        if (isFinal || attempt === tries) throw error;
        await delay(retryMs, undefined, { signal });
      }
    }
  }

  #stopped(kind: string | undefined, reason: string): QuorumshiftError {
    const { view } = this.#state;
    const replica = replicaText(this.#given.store.replica);
    if (kind === 'approval') {
      return fail('recovery.needs-approval', { replica, digest: view?.proof?.digest ?? '' });
    }
    return fail(
      'recovery.stopped',
      { replica, phase: view?.phase ?? '', reason },
      { cause: this.#lastError },
    );
  }
}

/**
 * Makes the error offer `--accept` of this command, because no workflow is there to take "accept".
 */
function withOwnOffer(error: unknown): unknown {
  if (!hasCode(error, 'migration.needs-choice')) return error;
  const { code, details } = error;
  const offer = offerText(choicesIn(details), (loss) => `this command with "--accept ${loss}"`);
  return new QuorumshiftError(code, { ...details, offer });
}
