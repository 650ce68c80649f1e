/**
 * Signals each kept hold that is not taken yet to its run's workflow (OPS-20). A client does so
 * too, but only if Temporal answers at that moment.
 */
import {
  keepActions,
  readKeptHolds,
  runOfLine,
  type StandingKeptHold,
} from '../../control/runs/kept-holds.ts';
import type { RunName } from '../../control/runs/kept-run-table.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import type { Messenger } from './pass-hold-on.ts';

type Audited = Pick<ControlStore, 'audit'>;

const mostLines = 1000;

export class HoldDelivery {
  /** The audit log has been searched up to this line. */
  #searchedSeq = 0;
  /** The runs that may have a hold to take, by the id of a line that keeps one. */
  readonly #open = new Map<string, RunName>();

  async #search(store: Audited): Promise<void> {
    const { seq } = (await store.audit.ends()).head;
    // A restore has shortened the log.
    const after = seq < this.#searchedSeq ? 0 : this.#searchedSeq;
    for (const action of seq === after ? [] : Object.values(keepActions)) {
      for (let from: number | undefined = after; from !== undefined;) {
        const lines = await store.audit.page({ action, after: from, limit: mostLines });
        for (const line of lines) this.#open.set(line.id, runOfLine(line));
        from = lines[mostLines - 1]?.seq;
      }
    }
    this.#searchedSeq = seq;
  }

  async deliver(store: Audited, signal: Messenger['signal']): Promise<void> {
    await this.#search(store);
    for (const [lineId, run] of this.#open) {
      const isWaiting = ({ hold, isTaken }: StandingKeptHold): boolean =>
        !isTaken && lineId.endsWith(`/${hold.operationId}`);
      const found = (await readKeptHolds(store, run)).find(isWaiting);
      // A workflow that starts later reads the store itself.
      if (found !== undefined) await signal(run.subject, { id: run.id, hold: found.hold });
      this.#open.delete(lineId);
    }
  }
}
