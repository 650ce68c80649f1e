/** Follows the tutorials of Consul, Nomad and Vault as written, with the real programs. */
import { describe, expect, test } from 'vitest';

import type { ProgramName } from '../../core/raft/programs.ts';
import { pathWith } from '../e2e/hashicorp/server-cluster.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { Reader } from './reader.ts';

/**
 * Follows the program's tutorial and checks its output. It first puts the program on the PATH,
 * because the pages require that it is installed.
 */
async function followAll(reader: Reader, program: ProgramName, store: RegExp): Promise<void> {
  await reader.run(`export PATH='${pathWith(program)}'`);
  await reader.follow('Prepare');
  // The page tells a reader with Nomad to set these.
  if (program === 'nomad') await reader.run('program=nomad raft=data/server/raft');
  const listed = await reader.follow(program === 'vault' ? 'Migrate' : 'Compact');
  expect(listed.match(store)).toHaveLength(3);
  const checked = await reader.follow('Check that no write was lost');
  expect(checked.match(/"lost":0/g)).toHaveLength(3);
  await reader.finish();
}

describe.skipIf(missing('temporal'))('the tutorial', { timeout: timeLimits.journey }, () => {
  test.skipIf(missing('consul'))('of Consul compacts three servers', async () => {
    await followAll(await Reader.open('docs/tutorials/consul.md'), 'consul', /raft\.db$/gm);
  });

  test.skipIf(missing('nomad'))('of Nomad compacts three servers', async () => {
    await followAll(await Reader.open('docs/tutorials/consul.md'), 'nomad', /raft\.db$/gm);
  });

  test.skipIf(missing('vault'))('of Vault migrates three servers to WAL, and back', async () => {
    await followAll(await Reader.open('docs/tutorials/vault.md'), 'vault', /wal-meta\.db$/gm);
  });
});
