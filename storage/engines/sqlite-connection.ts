/**
 * Ensures that libsql connections are closed only once. If a connection outlives its statements,
 * libsql 0.5.29 closes the connection twice. The second close reads freed memory, which can crash
 * the process (https://github.com/tursodatabase/libsql/issues/2251). If a statement is freed last,
 * the connection is closed once. So each connection keeps one statement alive until the connection
 * has been closed.
 *
 * libsql is used because it is prebuilt for every supported Node. It ignores `readonly`, so a
 * reader needs `?mode=ro`.
 */
// oxlint-disable-next-line no-restricted-imports -- the one place that opens connections
import Database from 'libsql';

const lastStatements = new WeakMap<Database.Database, Database.Statement>();

/**
 * The caller must `close()` the connection, and not leave that to the collector.
 * @param begin the connection's first use. If `begin` throws, the connection is closed
 */
export function connect<Result>(name: string, begin: (db: Database.Database) => Result): Result {
  const db = new Database(name);
  try {
    // This statement reads nothing, so it can be prepared whatever the file holds.
    lastStatements.set(db, db.prepare('SELECT 1'));
    return begin(db);
  } catch (error) {
    db.close();
    throw error;
  }
}
