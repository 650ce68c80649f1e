/** Unmodified Consul and Nomad servers, which have only BoltDB, are compacted under writes. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';
import { isExhaustive } from '../../setup/sampling.ts';

const wrongToken = '00000000-1111-2222-3333-444444444444';

const outcomes = { rollback: 'rolled-back', finalize: 'finalized' } as const;

async function compact(environment: ServerEnvironment, end: keyof typeof outcomes): Promise<void> {
  const { servers } = environment;
  const sizes = () =>
    Promise.all(
      members.map(async (one) => (await stat(join(servers.raftDir(one), 'raft.db'))).size),
    );
  const before = await sizes();
  expect(await environment.planWithToken(wrongToken)).toMatch(/denies .* to the token in/);

  await environment.command('start');
  await environment.killAgentOnTheWay();
  await environment.until('all soak', ({ waiting }) => waiting?.kind === 'soak');
  for (const [i, size] of (await sizes()).entries()) expect(size).toBeLessThan(before[i] ?? 0);
  await environment.untilMoreWrites();

  await environment.command(end);
  await environment.until('it has ended', ({ outcome }) => outcome === outcomes[end]);
  expect(await servers.openStores()).toEqual(members.map(() => 'raft.db'));
  await environment.untilMoreWrites();
  await environment.expectNothingLost(wrongToken);
}

describe.skipIf(missing('temporal') || missing('openssl'))(
  'compaction',
  { timeout: timeLimits.journey },
  () => {
    test.runIf(isExhaustive && !missing('consul'))(
      'of Consul stops the leader, which cannot transfer',
      async () => {
        await compact(await ServerEnvironment.start('consul'), 'finalize');
      },
    );

    test.skipIf(missing('nomad'))('of Nomad brings back servers that left the group', async () => {
      // This has the effect of autopilot's removal of a dead server, without its delay.
      const environment = await ServerEnvironment.start('nomad', 'leave_on_terminate = true');
      await compact(environment, 'rollback');
      expect((await environment.servers.logs()).join('')).toMatch(/command=RemoveServer/);
    });
  },
);
