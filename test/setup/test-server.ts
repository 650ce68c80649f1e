/** Temporal servers of tests. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';

import { startTemporalServer, type TemporalServer } from '../../worker/dev/temporal-server.ts';
import { freePort } from './free-ports.ts';
import { makeMemoryDirectory } from './memory-directory.ts';

/**
 * Starts a Temporal server for this test alone, so that all names are free. Its state is thrown
 * away when it is killed.
 * @param settings by the names of the server's dynamic configuration
 */
export async function startTestServer(
  settings: Readonly<Record<string, number>> = {},
): Promise<TemporalServer> {
  const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'];
  if (bin === undefined) throw new Error('no Temporal server: skip this suite by missing()');
  const directory = await makeServerDirectory();
  const server = await startTemporalServer({
    bin,
    dbFile: join(directory, 'temporal.db'),
    settings,
    port: await freePort(),
  });
  const kill = async () => {
    await server.kill();
    await rm(directory, { recursive: true, force: true });
  };
  return { ...server, kill };
}

/**
 * Creates a directory for a server's database, in memory if possible. The database syncs several
 * times for each workflow task, which costs nothing there.
 */
export async function makeServerDirectory(): Promise<string> {
  return makeMemoryDirectory('quorumshift-temporal-');
}
