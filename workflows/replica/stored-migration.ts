/**
 * Reads a migration's state from the control store, and keeps the stored state up to date (OPS-16).
 */
import { condition } from '@temporalio/workflow';

import { runIdOf } from '../../core/ids.ts';
import { onKeptHold } from '../shared/hold-check.ts';
import type { SignalHandler } from '../shared/inbox.ts';
import { storeCalls } from '../shared/store-calls.ts';
import { keepStored, untilDurable } from '../shared/stored-run.ts';
import type { MigrationLog } from './audit-lines.ts';
import { storedMigration, takeStored } from './checkpoint.ts';
import { takeDecisions } from './decisions.ts';
import type { ReplicaState } from './state.ts';

/** A new workflow waits this long for the store, and then continues while it keeps asking. */
const answerMs = 5_000;

/** How long an ended run waits for the store. The replica's next run cannot start meanwhile. */
const lastLinesMs = 30_000;

export class StoredMigration {
  readonly #state: ReplicaState;
  readonly #log: MigrationLog;
  readonly #isStored: () => boolean;

  constructor(state: ReplicaState, log: MigrationLog) {
    this.#state = state;
    this.#log = log;
    this.#isStored = keepStored(state, () => storedMigration(state));
  }

  /** Takes the pauses that the store has queued (OPS-20). */
  onSignal(): SignalHandler {
    return onKeptHold(
      () => runIdOf(this.#run),
      (hold) => takeDecisions(this.#state, this.#state.outcome === null ? [hold] : []),
    );
  }

  get #run(): { subject: string; id: string } {
    return { subject: this.#state.subject, id: this.#state.input.migrationId };
  }

  /**
   * Starts reading the run from the store.
   * @returns a promise to await before the workflow's first decision; null if there is nothing to
   *   read
   */
  read(): Promise<unknown> | null {
    const state = this.#state;
    if (!state.hasStore || state.storing.stage !== 'reading') return null;
    let isAnswered = false;
    void this.#read().finally(() => (isAnswered = true));
    return condition(() => isAnswered, answerMs);
  }

  async #read(): Promise<void> {
    const state = this.#state;
    // If the store refuses the request, it logs the reason itself.
    const answer = await storeCalls()
      .recallRun(this.#run)
      .catch(() => null);
    const { abandon } = state.decided;
    if (answer !== null) takeStored(state, answer);
    if (abandon === null && state.decided.abandon !== null) this.#log.staysAbandoned();
    state.news += 1;
  }

  get #isWritten(): boolean {
    return this.#state.log.lines.length === 0 && this.#isStored();
  }

  /**
   * Waits briefly until the store has every request.
   * @returns whether the store has them all; null if there is no store
   */
  untilRequestsStored(): Promise<boolean> | null {
    const { hasStore, log, storing } = this.#state;
    return hasStore
      ? untilDurable(log, () => storing.stage !== 'reading' && this.#isWritten)
      : null;
  }

  async untilWritten(): Promise<void> {
    await condition(() => this.#isWritten, lastLinesMs);
  }
}
