/** The tables of the control store, in the SQL of SQLite and of PostgreSQL. */

/**
 * Returns the SQL of the schema's migrations, with one entry per version, in order. An entry never
 * changes once released. A new column must allow NULL, so that earlier backups can be restored. A
 * new table may exist already (store-conversion.ts).
 */
const versions = (auditRules: string): readonly string[] => [
  `
  CREATE TABLE snapshot(
    digest TEXT PRIMARY KEY, policy TEXT NOT NULL, rollout_id TEXT NOT NULL,
    requested_by TEXT NOT NULL, clusters INTEGER NOT NULL, at TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE snapshot_cluster(
    digest TEXT NOT NULL, position INTEGER NOT NULL, cluster TEXT NOT NULL,
    hosts TEXT NOT NULL, members TEXT NOT NULL, PRIMARY KEY(digest, position)
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX snapshot_cluster_name ON snapshot_cluster(digest, cluster);

  CREATE TABLE inventory(
    revision INTEGER PRIMARY KEY, digest TEXT NOT NULL, at TEXT NOT NULL, by TEXT NOT NULL,
    content TEXT NOT NULL
  ) STRICT;

  CREATE TABLE audit(
    seq INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, at TEXT NOT NULL, by TEXT NOT NULL,
    role TEXT, action TEXT NOT NULL, subject TEXT NOT NULL, reason TEXT NOT NULL,
    digests TEXT NOT NULL, outcome TEXT, previous TEXT NOT NULL, hash TEXT NOT NULL
  ) STRICT;
  CREATE INDEX audit_subject ON audit(subject, seq);
  CREATE INDEX audit_by ON audit(by, seq);
  ${auditRules}

  CREATE TABLE token(
    id TEXT PRIMARY KEY, name TEXT NOT NULL, hash TEXT NOT NULL UNIQUE, role TEXT NOT NULL,
    created_at INTEGER NOT NULL, created_by TEXT NOT NULL, expires_at INTEGER,
    last_used_at INTEGER, revoked_at INTEGER
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX token_name ON token(name) WHERE revoked_at IS NULL;

  CREATE TABLE operation(
    principal TEXT NOT NULL, key TEXT NOT NULL, payload TEXT NOT NULL, begun_at INTEGER NOT NULL,
    runner TEXT NOT NULL, status INTEGER, body TEXT, PRIMARY KEY(principal, key)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX operation_begun ON operation(begun_at);

  CREATE TABLE notice(
    id TEXT PRIMARY KEY, at INTEGER NOT NULL, kind TEXT NOT NULL, subject TEXT NOT NULL,
    text TEXT NOT NULL, attempts INTEGER NOT NULL, due_at INTEGER, failure TEXT
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX notice_due ON notice(due_at) WHERE due_at IS NOT NULL;
  `,
  `
  CREATE TABLE rollout(
    fleet TEXT NOT NULL, rollout_id TEXT NOT NULL, snapshot TEXT NOT NULL,
    started_at INTEGER NOT NULL, PRIMARY KEY(fleet, rollout_id)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE cluster_result(
    fleet TEXT NOT NULL, rollout_id TEXT NOT NULL, cluster TEXT NOT NULL, outcome TEXT NOT NULL,
    reason TEXT, at INTEGER NOT NULL, PRIMARY KEY(fleet, rollout_id, cluster)
  ) STRICT, WITHOUT ROWID;
  `,
  `
  ALTER TABLE token ADD COLUMN suspended_at INTEGER;
  ALTER TABLE operation ADD COLUMN lease_until INTEGER;
  CREATE INDEX audit_restore ON audit(seq) WHERE action = 'store.restore';
  CREATE TABLE schedule(
    namespace TEXT NOT NULL, name TEXT NOT NULL, definition TEXT NOT NULL,
    restored_at INTEGER, PRIMARY KEY(namespace, name)
  ) STRICT, WITHOUT ROWID;
  `,
  `
  CREATE TABLE last_check(
    kind TEXT NOT NULL, name TEXT NOT NULL, content TEXT NOT NULL, PRIMARY KEY(kind, name)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE cluster_size(
    cluster TEXT NOT NULL, at INTEGER NOT NULL, bytes INTEGER NOT NULL, reclaimable INTEGER,
    PRIMARY KEY(cluster, at)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX cluster_result_at ON cluster_result(cluster, at, outcome);
  `,
  'ALTER TABLE cluster_result ADD COLUMN freed INTEGER;',
  'ALTER TABLE token ADD COLUMN labels TEXT;',
  `
  CREATE TABLE kept_run(
    run_id TEXT NOT NULL, subject TEXT NOT NULL, version INTEGER NOT NULL, content TEXT NOT NULL,
    PRIMARY KEY(run_id, subject)
  ) STRICT, WITHOUT ROWID;
  `,
  `
  CREATE TABLE change_freeze(
    id TEXT PRIMARY KEY, by TEXT NOT NULL, reason TEXT NOT NULL, cluster TEXT, labels TEXT,
    created_at INTEGER NOT NULL, from_at INTEGER, until_at INTEGER, lifted_at INTEGER,
    lifted_by TEXT
  ) STRICT, WITHOUT ROWID;
  `,
  `
  CREATE TABLE run_report(
    subject TEXT NOT NULL, run_id TEXT NOT NULL, ended_at INTEGER NOT NULL, summary TEXT NOT NULL,
    members TEXT NOT NULL, PRIMARY KEY(subject, run_id)
  ) STRICT;
  CREATE INDEX IF NOT EXISTS run_report_id ON run_report(run_id);
  CREATE TABLE applied_cluster(cluster TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
  ALTER TABLE change_freeze ADD COLUMN name TEXT;
  ALTER TABLE change_freeze ADD COLUMN applied INTEGER;
  `,
  `
  CREATE TABLE schedule_run(
    schedule TEXT NOT NULL, run_id TEXT NOT NULL, fleet TEXT NOT NULL, at INTEGER NOT NULL,
    triggered_by TEXT, reason TEXT, skip_reason TEXT, state TEXT, PRIMARY KEY(schedule, run_id)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS schedule_run_fleet ON schedule_run(fleet, at);
  CREATE TABLE start_reason(
    subject TEXT NOT NULL, run_id TEXT NOT NULL, reason TEXT NOT NULL, PRIMARY KEY(subject, run_id)
  ) STRICT, WITHOUT ROWID;
  ALTER TABLE rollout ADD COLUMN schedule TEXT;
  ALTER TABLE run_report ADD COLUMN parent TEXT;
  ALTER TABLE notice ADD COLUMN run_id TEXT;
  ALTER TABLE notice ADD COLUMN is_end INTEGER;
  CREATE TABLE decision(
    run_id TEXT NOT NULL, id TEXT NOT NULL, content TEXT NOT NULL, queued INTEGER NOT NULL,
    PRIMARY KEY(run_id, id)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS decision_queued ON decision(queued) WHERE queued = 1;
  CREATE TABLE converted_run(subject TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
  `,
];

/** Every table with its primary key. Backups and moves copy these, in this order. */
export const tableKeys: Readonly<Record<string, readonly string[]>> = {
  audit: ['seq'],
  token: ['id'],
  inventory: ['revision'],
  snapshot: ['digest'],
  snapshot_cluster: ['digest', 'position'],
  rollout: ['fleet', 'rollout_id'],
  cluster_result: ['fleet', 'rollout_id', 'cluster'],
  operation: ['principal', 'key'],
  notice: ['id'],
  schedule: ['namespace', 'name'],
  last_check: ['kind', 'name'],
  cluster_size: ['cluster', 'at'],
  kept_run: ['run_id', 'subject'],
  change_freeze: ['id'],
  run_report: ['subject', 'run_id'],
  applied_cluster: ['cluster'],
  schedule_run: ['schedule', 'run_id'],
  start_reason: ['subject', 'run_id'],
  decision: ['run_id', 'id'],
  converted_run: ['subject'],
};

export const sqliteMigrations = versions(`
  CREATE TRIGGER audit_follows BEFORE INSERT ON audit
    WHEN NEW.seq IS NOT (SELECT coalesce(max(seq), 0) + 1 FROM audit)
    BEGIN SELECT RAISE(ABORT, 'audit lines follow each other'); END;
  CREATE TRIGGER audit_stays BEFORE UPDATE ON audit
    BEGIN SELECT RAISE(ABORT, 'audit lines are never changed'); END;
  CREATE TRIGGER audit_is_kept BEFORE DELETE ON audit
    BEGIN SELECT RAISE(ABORT, 'audit lines are never deleted'); END;
`);

/** The collation "C" orders text by its bytes, as SQLite does. */
export const postgresMigrations = versions(`
  CREATE FUNCTION audit_refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF TG_OP <> 'INSERT' THEN RAISE 'audit lines are never changed or deleted'; END IF;
    IF NEW.seq <> (SELECT coalesce(max(seq), 0) + 1 FROM audit) THEN
      RAISE 'audit lines follow each other';
    END IF;
    RETURN NEW;
  END $$ SET search_path FROM CURRENT;
  CREATE TRIGGER audit_follows BEFORE INSERT ON audit FOR EACH ROW EXECUTE FUNCTION audit_refuse();
  CREATE TRIGGER audit_stays BEFORE UPDATE OR DELETE OR TRUNCATE ON audit
    EXECUTE FUNCTION audit_refuse();
`).map((sql) =>
  sql
    .replaceAll(/ STRICT(, WITHOUT ROWID)?/g, '')
    .replaceAll('INTEGER', 'BIGINT')
    .replaceAll('TEXT', 'TEXT COLLATE "C"'),
);

/** The number of migrations that a store of this release has. */
export const currentVersion = sqliteMigrations.length;

/** The statements of `migrations` that create a table, unless it exists. */
export function tableStatements(migrations: readonly string[]): string[] {
  return migrations.flatMap((sql) => repeatable(sql).match(/CREATE TABLE [^;]+/g) ?? []);
}

export function repeatable(sql: string): string {
  return sql.replaceAll('CREATE TABLE', 'CREATE TABLE IF NOT EXISTS');
}

/** The tables that a store of this version has, in the order of {@link tableKeys}. */
export function tablesOf(version: number): string[] {
  const sql = sqliteMigrations.slice(0, version).join('');
  return Object.keys(tableKeys).filter((table) => sql.includes(`CREATE TABLE ${table}(`));
}

export interface Column {
  readonly name: string;
  /** The column's type, under a name that both databases accept in a cast. */
  readonly type: 'TEXT' | 'BIGINT';
}

/** The columns that the table has in this release. */
export function columnsOf(table: string): Column[] {
  const statements = new RegExp(`(?:CREATE TABLE ${table}\\(|ALTER TABLE ${table} )[^;]+`, 'g');
  const sql = sqliteMigrations.join('').match(statements)?.join() ?? '';
  return [...sql.matchAll(/(\w+) (TEXT|INTEGER)/g)].map(([, name = '', type]) => ({
    name,
    type: type === 'TEXT' ? type : 'BIGINT',
  }));
}

/** Why this release cannot open a store of this version; null if it can. */
export function newerSchema(version: number): string | null {
  if (version <= currentVersion) return null;
  return `it has version ${version}, and this release supports ${currentVersion}`;
}
