/** The control store's copy of the decisions about runs (core/decisions/). Rows are only added. */
import type { Decision, Hold } from '../../core/decisions/decision.ts';
import { decisionSchema, standingHoldSchema } from '../../schemas/decision.ts';
import { text } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

export interface RunDecision<One = Decision> {
  /** The id of the rollout, or of a single migration. */
  readonly runId: string;
  readonly decision: One;
}

export class DecisionTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /**
   * Durably adds the decisions that the table lacks.
   * @param how.isQueued no workflow has accepted the decisions, so they still have to be delivered
   * @param how.converts the fleet or cluster whose decisions from earlier releases are all in
   *   `given`
   */
  add(
    given: readonly RunDecision[],
    { isQueued = false, converts }: { isQueued?: boolean; converts?: string } = {},
  ): void {
    this.#tables.change(() => {
      for (const { runId, decision } of given) {
        this.#tables.run(
          `INSERT INTO decision(run_id, id, content, queued) VALUES (?, ?, ?, ?)
             ON CONFLICT (run_id, id) DO NOTHING`,
          runId,
          decision.id,
          JSON.stringify(decision),
          Number(isQueued),
        );
      }
      if (converts !== undefined)
        this.#tables.run('INSERT INTO converted_run VALUES (?) ON CONFLICT DO NOTHING', converts);
    });
  }

  /**
   * Returns the decisions of a run. A fleet's rollout, its clusters' rollouts and their members'
   * migrations share one id.
   */
  withId(runId: string): Decision[] {
    const rows = this.#tables.all('SELECT content FROM decision WHERE run_id = ?', runId);
    return rows.flatMap((row) => decisionSchema.safeParse(contentOf(row)).data ?? []);
  }

  /** Returns the fleets and clusters whose earlier decisions are not in this table yet. */
  unconverted(subjects: readonly string[]): string[] {
    const sql = 'SELECT subject FROM converted_run WHERE subject = ?';
    return this.#tables.read(() => subjects.filter((one) => this.#tables.one(sql, one) === null));
  }

  queued(): RunDecision<Hold>[] {
    const rows = this.#tables.all('SELECT run_id, content FROM decision WHERE queued = 1');
    return rows.flatMap((row) => {
      const decision = standingHoldSchema.safeParse(contentOf(row)).data;
      return decision === undefined ? [] : { runId: text(row, 'run_id'), decision };
    });
  }

  noteDelivered({ runId, decision }: RunDecision): void {
    const sql = 'UPDATE decision SET queued = 0 WHERE run_id = ? AND id = ?';
    this.#tables.run(sql, runId, decision.id);
  }
}

function contentOf(row: Row): unknown {
  return JSON.parse(text(row, 'content'));
}
