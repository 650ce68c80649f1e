/** Unmodified Consul and Nomad servers, which have only BoltDB, are compacted under writes. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const wrongToken = '00000000-1111-2222-3333-444444444444';

async function compactTwice(environment: ServerEnvironment): Promise<void> {
  const { servers } = environment;
  const sizes = () =>
    Promise.all(
      members.map(async (one) => (await stat(join(servers.raftDir(one), 'raft.db'))).size),
    );
  const untilSoaking = () => environment.until('all soak', (s) => s.waiting?.kind === 'soak');
  const before = await sizes();
  expect(await environment.planWithToken(wrongToken)).toMatch(/denies .* to the token in/);

  await environment.command('start');
  await untilSoaking();
  for (const [i, size] of (await sizes()).entries()) expect(size).toBeLessThan(before[i] ?? 0);
  await environment.untilMoreWrites();

  await environment.command('rollback');
  await environment.until('it is rolled back', ({ outcome }) => outcome === 'rolled-back');

  await environment.command('start');
  await environment.killAgentOnTheWay();
  await untilSoaking();
  await environment.command('finalize');
  await environment.until('it is finalized', ({ outcome }) => outcome === 'finalized');
  expect(await servers.openStores()).toEqual(members.map(() => 'raft.db'));
  await environment.untilMoreWrites();
  await environment.expectNothingLost(wrongToken);
}

describe.skipIf(missing('temporal') || missing('openssl'))(
  'compaction',
  { timeout: 600_000 },
  () => {
    test.skipIf(missing('consul'))(
      'of Consul stops the leader, which cannot transfer',
      async () => {
        await compactTwice(await ServerEnvironment.start('consul'));
      },
    );

    test.skipIf(missing('nomad'))('of Nomad brings back servers that left the group', async () => {
      // This has the effect of autopilot's removal of a dead server, without its delay.
      const environment = await ServerEnvironment.start('nomad', 'leave_on_terminate = true');
      await compactTwice(environment);
      expect((await environment.servers.logs()).join('')).toMatch(/command=RemoveServer/);
    });
  },
);
