/** Keeps each run's standing decisions and a rollout's input, by its workflow id and its own id. */
import { keptRunSchema, type KeptRun } from '../../schemas/checkpoint/kept-run.ts';
import { count, text } from '../store/control-tables.ts';
import type { Row, StoreDatabase } from '../store/store-database.ts';

export interface RunName {
  /** `replica/<cluster>/<member>`, `cluster/<name>` or `fleet/<name>`. */
  readonly subject: string;
  readonly id: string;
}

export interface KeptVersion extends RunName {
  /** Increases with each change, also from one workflow to the next. */
  readonly version: number;
  /** Null if the run was refused, if a migration has ended, or if the row cannot be read. */
  readonly run: KeptRun | null;
}

export class KeptRunTable {
  readonly #tables: StoreDatabase;

  constructor(tables: StoreDatabase) {
    this.#tables = tables;
  }

  /** Durably stores the run, unless a later version is stored. A late attempt changes nothing. */
  put({ subject, id, version, run }: KeptVersion): void {
    this.#tables.run(
      `INSERT INTO kept_run(run_id, subject, version, content) VALUES (?, ?, ?, ?)
         ON CONFLICT (run_id, subject)
         DO UPDATE SET version = excluded.version, content = excluded.content
         WHERE kept_run.version < excluded.version`,
      id,
      subject,
      version,
      JSON.stringify(run),
    );
  }

  get({ subject, id }: RunName): KeptVersion | null {
    const sql = 'SELECT * FROM kept_run WHERE run_id = ? AND subject = ?';
    const row = this.#tables.one(sql, id, subject);
    return row && versionOf(row);
  }

  /** Returns every run with this id, which a fleet's rollout shares with its clusters' rollouts. */
  withId(id: string): KeptVersion[] {
    return this.#tables.all('SELECT * FROM kept_run WHERE run_id = ?', id).map(versionOf);
  }

  subjects(): string[] {
    const rows = this.#tables.all('SELECT DISTINCT subject FROM kept_run ORDER BY subject');
    return rows.map((row) => text(row, 'subject'));
  }
}

function versionOf(row: Row): KeptVersion {
  return {
    subject: text(row, 'subject'),
    id: text(row, 'run_id'),
    version: count(row, 'version'),
    run: keptRunSchema.safeParse(JSON.parse(text(row, 'content'))).data ?? null,
  };
}
