/**
 * Ensures that libsql connections are closed only once. If a connection outlives its statements,
 * libsql 0.5.29 closes it twice. The second time it reads freed memory, which can crash the process
 * (https://github.com/tursodatabase/libsql/issues/2251). If a statement is the last to go, it is
 * closed once. So each connection keeps one statement alive until it has been closed.
 *
 * libsql is used because it is prebuilt for every supported Node. It ignores `readonly`, so a
 * reader needs `?mode=ro`.
 */
// oxlint-disable-next-line no-restricted-imports -- the one place that opens connections
import Database from 'libsql';

const lastStatements = new WeakMap<Database.Database, Database.Statement>();

/**
 * The caller must `close()` the connection, and not leave that to the collector.
 * @param begin its first use; if that throws, the connection is closed
 */
export function connect<Result>(name: string, begin: (db: Database.Database) => Result): Result {
  const db = new Database(name);
  try {
    // It reads nothing, so it can be prepared whatever the file holds.
    lastStatements.set(db, db.prepare('SELECT 1'));
    return begin(db);
  } catch (error) {
    db.close();
    throw error;
  }
}
