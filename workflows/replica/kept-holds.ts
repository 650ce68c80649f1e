/**
 * A migration takes the pauses that the control store keeps for it (OPS-20). A member has no audit
 * log of its own, so it writes only that such a pause was taken, and that it was lifted. It also
 * has the store keep each pause that it gets directly, because its retry is another workflow.
 */
import { condition, uuid4 } from '@temporalio/workflow';

import { replicaWorkflowId, runIdOf } from '../../core/ids.ts';
import {
  holdId,
  holdLineKey,
  isInherited,
  keepActions,
  type Hold,
  type KeptHold,
} from '../../core/migration/holds.ts';
import type { AuditLog } from '../shared/audit-log.ts';
import { onKeptHold } from '../shared/hold-check.ts';
import { holdsOf } from '../shared/holds.ts';
import type { SignalHandler } from '../shared/inbox.ts';
import { applyRequest, isNew } from '../shared/requests.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { keepStored, untilDurable } from '../shared/stored-run.ts';
import type { MigrationLog } from './audit-lines.ts';
import { storedMigration, takeStored } from './checkpoint.ts';
import { replicaRequests } from './requests.ts';
import type { KeptPauses, ReplicaState } from './state.ts';

/** A new workflow waits this long for the store, and then continues while it keeps asking. */
const answerMs = 5_000;

/** How long an ended run waits for the store. The replica's next run cannot start meanwhile. */
const lastLinesMs = 30_000;

export class KeptHolds {
  readonly #state: ReplicaState;
  readonly #kept: KeptPauses;
  readonly #migrationLog: MigrationLog;
  readonly #memberLog: AuditLog<never>;
  readonly #isStored: () => boolean;

  constructor(state: ReplicaState, log: MigrationLog, lines: AuditLog<never>) {
    this.#state = state;
    this.#kept = state.kept;
    this.#migrationLog = log;
    this.#memberLog = lines;
    this.#isStored = keepStored(state, () => storedMigration(state));
  }

  onSignal(): SignalHandler {
    const runId = (): string => runIdOf(this.#run);
    return onKeptHold(runId, (hold) => this.#take(hold));
  }

  get #run(): { subject: string; id: string } {
    const { replica, migrationId } = this.#state.input;
    return { subject: replicaWorkflowId(replica), id: migrationId };
  }

  /** Runs alongside the workflow. @returns the wait before its first decision, if there is one */
  follow(): Promise<unknown> | null {
    void this.#recordPauses();
    void this.#recordLifts();
    if (this.#kept.liftedUnread === null) return null;
    void this.#read();
    return condition(() => this.#kept.liftedUnread === null, answerMs);
  }

  get isWritten(): boolean {
    return this.#memberLog.isWritten && this.#isStored();
  }

  /** Null if there is no store. @returns whether it has every request */
  untilRequestsStored(): Promise<boolean> | null {
    const state = this.#state;
    if (!state.hasStore) return null;
    const isStored = (): boolean =>
      state.storing.stage !== 'reading' && this.isWritten && this.#isHoldRecorded();
    return untilDurable(state.log, isStored);
  }

  /** Whether the log has been given a member's own pauses, and the end of the lifted ones. */
  #isHoldRecorded(): boolean {
    if (this.#state.isAudited) return true;
    const own = this.#ownHolds();
    return own.length === 0 ? this.#kept.standing === null : !own.some(this.#isUnrecorded);
  }

  #ownHolds(): Hold[] {
    const state = this.#state;
    return holdsOf(state.controls, state.rollout.coordinator).filter((hold) => !isInherited(hold));
  }

  readonly #isUnrecorded = (hold: Hold): boolean => !this.#kept.recorded.includes(holdId(hold));

  async untilWritten(): Promise<void> {
    const isUnkept = (): boolean =>
      this.#state.log.lines.some(({ entry }) => entry.action === keepActions.paused);
    // Without that line the retry would stop the node, and it needs the store anyway.
    if (isUnkept()) await condition(() => !isUnkept());
    await condition(() => this.isWritten, lastLinesMs);
  }

  async #read(): Promise<void> {
    // If the store refuses the request, it logs the reason itself.
    const answer = await storeCalls()
      .recallRun(this.#run)
      .catch(() => null);
    if (answer !== null) takeStored(this.#state, answer);
    const lifted = this.#kept.liftedUnread ?? [];
    // An operator may already have lifted a kept pause, because the machine showed it too.
    for (const hold of answer?.keptHolds ?? []) this.#take(hold, lifted.includes(holdId(hold)));
    this.#kept.liftedUnread = null;
    this.#state.news += 1;
  }

  #take(hold: KeptHold, isLifted = false): void {
    const state = this.#state;
    if (state.stage === 'ended') return;
    const isFresh = isNew(state, hold);
    if (isFresh && !isLifted) applyRequest(state, replicaRequests, { name: 'pause', given: hold });
    // An inherited pause is recorded and lifted by the rollout that it belongs to.
    if (isInherited(hold)) return;
    if (state.isAudited && !isLifted) {
      if (isFresh) this.#migrationLog.requested('pause', hold);
      return;
    }
    this.#addLine({ action: 'pause', by: hold.by, reason: hold.reason }, hold.operationId);
    this.#kept.standing = hold.operationId;
    this.#kept.recorded = [...this.#kept.recorded, holdId(hold)];
  }

  async #recordPauses(): Promise<void> {
    const [state, kept] = [this.#state, this.#kept];
    if (state.isAudited || !state.hasStore) return;
    const { subject } = this.#run;
    for (;;) {
      await condition(() => this.#ownHolds().some(this.#isUnrecorded));
      for (const { by, reason, kind, atMs } of this.#ownHolds().filter(this.#isUnrecorded)) {
        const operationId = uuid4();
        const id = `${subject}/${runIdOf(this.#run)}/kept/${holdLineKey({ operationId, atMs })}`;
        this.#memberLog.add({ id, subject, action: keepActions[kind], by, reason, digests: [] });
        this.#addLine({ action: 'pause', by, reason }, operationId);
        kept.standing = operationId;
      }
      kept.recorded = this.#ownHolds().map(holdId);
    }
  }

  async #recordLifts(): Promise<never> {
    const kept = this.#kept;
    const isHeld = (): boolean => holdsOf(this.#state.controls).some((hold) => !isInherited(hold));
    for (;;) {
      await condition(() => kept.standing !== null && !isHeld());
      const line = { action: 'resume', by: 'quorumshift', reason: 'its kept pause was lifted' };
      this.#addLine(line, kept.standing ?? '');
      kept.standing = null;
      kept.recorded = [];
    }
  }

  #addLine(line: { action: string; by: string; reason: string }, operationId: string): void {
    const { subject, id } = this.#run;
    const lineId = `${subject}/${id}/${line.action}/${operationId}`;
    this.#memberLog.add({ id: lineId, subject, digests: [], ...line });
  }
}
