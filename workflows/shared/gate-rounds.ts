/** Asks a run's gates outside its loop, so that no gate delays a start, a rollback or a rescue. */
import { condition } from '@temporalio/workflow';

import type { GateRecord } from '../../core/gates/gates.ts';
import { askGate } from './gate-calls.ts';
import { dueMs, recordOf, takeRound, type GateQuestion, type Gates } from './gate-rules.ts';
import { sha256Text } from './sha256-text.ts';
import { needsStore, type Stored } from './stored-run.ts';

interface Gated extends Stored {
  news: number;
  readonly gates: Gates;
}

export class GateRounds {
  readonly #state: Gated;
  readonly #running = new Set<string>();

  constructor(state: Gated) {
    this.#state = state;
  }

  /**
   * Begins the round that a wait asks for, unless that round is already running. The end of the
   * round raises `news`.
   */
  askFor({ ask }: { readonly do: string; readonly ask?: GateQuestion }): void {
    if (ask === undefined || this.#running.has(ask.moment)) return;
    this.#running.add(ask.moment);
    void this.#round(ask).then(() => {
      this.#running.delete(ask.moment);
      this.#state.news += 1;
    });
  }

  /**
   * Asks whenever a round is due, for as long as there is a question.
   * @param rollBack is called if a gate has failed too often in the soak
   */
  async keepAsking(
    questionOf: () => GateQuestion | null,
    rollBack: (reason: string) => void = () => {},
  ): Promise<never> {
    const nextMs = (): number => {
      const question = questionOf();
      return question === null ? Infinity : dueMs(this.#state, question);
    };
    for (;;) {
      const [question, atMs] = [questionOf(), nextMs()];
      if (atMs === Infinity) await condition(() => nextMs() !== atMs);
      else if (Date.now() < atMs) await condition(() => nextMs() !== atMs, atMs - Date.now());
      else if (question !== null) {
        const reason = await this.#round(question, () => questionOf()?.names ?? []);
        if (reason !== null) rollBack(reason);
        this.#state.news += 1;
      }
    }
  }

  /**
   * In the soak, all gates are asked at once. Otherwise each gate is asked only after the previous
   * gate has passed.
   * @param standing the gates that still count when the answers have arrived
   * @returns why the run must roll back; null if it need not
   */
  async #round(question: GateQuestion, standing = () => question.names): Promise<string | null> {
    const state = this.#state;
    const { moment, names } = question;
    // The store may have the answers of an interrupted workflow.
    if (needsStore(state)) {
      await condition(() => !needsStore(state));
      return null;
    }
    const askedMs = Date.now();
    const ask = (gate: string): Promise<GateRecord> => this.#ask(question, gate);
    const records = moment === 'soak' ? await Promise.all(names.map(ask)) : [];
    for (const gate of moment === 'soak' ? [] : names) {
      if (moment === 'beforeCluster' && recordOf(state, moment, gate)?.answer === 'pass') continue;
      records.push(await ask(gate));
      if (records.at(-1)?.answer !== 'pass') break;
    }
    // Meanwhile a person may have passed a gate, or the run may have begun to finalize.
    const counted = records.filter(({ gate }) => moment !== 'soak' || standing().includes(gate));
    if (moment === 'soak' && counted.length === 0) return null;
    return takeRound(state, question, { records: counted, askedMs, atMs: Date.now() });
  }

  async #ask(question: GateQuestion, gate: string): Promise<GateRecord> {
    const { run, occasion, fleet, cluster, moment, members } = question;
    const last = recordOf(this.#state, moment, gate);
    const { passes = 0, fails = 0, unknowns = 0, failsInRow = 0 } = last ?? {};
    // In the soak, the request's id uses the time. The store lacks a soak's exact counts, and an
    // old pass must not be repeated as a new answer.
    const turn = moment === 'soak' ? Date.now() : passes + fails;
    const id = sha256Text(JSON.stringify([run, moment, gate, occasion, turn])).slice(0, 32);
    const given = await askGate({ gate, id, fleet, cluster, moment, members });
    const one = (answer: GateRecord['answer']): number => Number(given.answer === answer);
    return {
      gate,
      moment,
      ...given,
      atMs: Date.now(),
      passes: passes + one('pass'),
      fails: fails + one('fail'),
      unknowns: unknowns + one('unknown'),
      failsInRow: given.answer === 'pass' ? 0 : failsInRow + one('fail'),
    };
  }
}
