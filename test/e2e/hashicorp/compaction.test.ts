/** Unmodified Nomad servers, which have only BoltDB, are compacted under writes. */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const wrongToken = '00000000-1111-2222-3333-444444444444';

test.skipIf(missing('temporal') || missing('openssl') || missing('nomad'))(
  'a compaction of Nomad brings back servers that left the group',
  { timeout: timeLimits.journey },
  async () => {
    // This has the effect of autopilot's removal of a dead server, without its delay.
    const environment = await ServerEnvironment.start('nomad', 'leave_on_terminate = true');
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

    await environment.command('rollback');
    await environment.until('it has ended', ({ outcome }) => outcome === 'rolled-back');
    expect(await servers.openStores()).toEqual(members.map(() => 'raft.db'));
    await environment.untilMoreWrites();
    await environment.expectNothingLost(wrongToken);
    expect((await servers.logs()).join('')).toMatch(/command=RemoveServer/);
  },
);
