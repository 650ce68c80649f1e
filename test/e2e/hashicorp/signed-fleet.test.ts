/**
 * The gate's one rollout of a real Consul, and of a signed fleet on real servers. Keep it short.
 * This Consul has only BoltDB, so its migration is a compaction, and it cannot transfer leadership.
 */
import type { Stats } from 'node:fs';
import { readdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, test } from 'vitest';

import { FleetClient } from '../../../client/temporal/fleet-client.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { members, type ServerCluster } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const wrongToken = '00000000-1111-2222-3333-444444444444';

const policy = `compact: true
stopLeader: true
soakSeconds: 0
finalize: manual
replica: { deleteSource: true }`;

function storesOf(servers: ServerCluster): Promise<Stats[]> {
  return Promise.all(members.map((member) => stat(join(servers.raftDir(member), 'raft.db'))));
}

/** The members whose old store is still parked beside their Raft directory. */
async function withOldStore(servers: ServerCluster): Promise<string[]> {
  const listings = await Promise.all(members.map((one) => readdir(dirname(servers.raftDir(one)))));
  return members.filter((_, i) => listings[i]?.some((name) => name.includes('quorumshift')));
}

test.skipIf(missing('temporal') || missing('openssl') || missing('consul'))(
  'a signed fleet compacts Consul while a client writes, and is finalized only with a key [OPS-8]',
  { timeout: timeLimits.journey },
  async () => {
    const environment = await ServerEnvironment.start('consul', '', { isSigned: true });
    const { servers } = environment;
    const keyless = new FleetClient({ client: environment.temporal, identity: 'test' });
    const untilSoaked = () =>
      environment.untilFleet('all', 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');
    const oldStores = await storesOf(servers);
    if (isExhaustive)
      expect(await environment.planWithToken(wrongToken)).toMatch(/denies .* to the token in/);

    await writeFile(environment.path('rollout/policy.yaml'), policy);
    await environment.succeed(['fleet', 'start', 'all', ...environment.files]);
    if (isExhaustive) await environment.killAgentOnTheWay();
    // The cluster's status shows each member's progress, which renews the time limit.
    await environment.until('all soak', ({ stage }) => stage === 'soaking');
    await untilSoaked();
    const newStores = await storesOf(servers);
    for (const [i, { ino, size }] of newStores.entries()) {
      expect(ino).not.toBe(oldStores[i]?.ino);
      // A busy machine fills the log so slowly that the old file may have had little free space.
      if (isExhaustive) expect(size).toBeLessThan(oldStores[i]?.size ?? 0);
    }

    await keyless.finalize('all');
    const refused = await environment.until('every agent has answered', (status) =>
      status.members.every(({ stage }) => stage === 'failed' || stage === 'finalized'),
    );
    expect(await withOldStore(servers)).toEqual(members);
    for (const { reason } of refused.members) expect(reason).toContain('refuses to finalize');

    await environment.untilFleet(
      'all',
      'it knows of the refusal',
      ({ counts }) => counts.failed === 1,
    );
    await environment.succeed(['fleet', 'resume', 'all', '--lift', 'none']);
    await untilSoaked();
    await environment.succeed(['fleet', 'finalize', 'all', '--yes']);
    const ended = await environment.untilFleet('all', 'its end', ({ outcome }) => outcome !== null);
    expect(ended.outcome).toBe('finalized');

    expect(await withOldStore(servers)).toEqual([]);
    expect(await storesOf(servers)).toMatchObject(newStores.map(({ ino }) => ({ ino })));
    expect(await servers.openStores()).toEqual(members.map(() => 'raft.db'));
    await environment.untilMoreWrites();
    await environment.expectNothingLost(wrongToken);
  },
);
