import { readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { expect, test } from 'vitest';

import { ClusterClient } from '../../../client/temporal/cluster-client.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { eventually } from '../support/eventually.ts';
import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';
import { isExhaustive } from '../../setup/sampling.ts';

const policy = `compact: true
minReclaimable: 6MiB
stopLeader: true
soakSeconds: 0
finalize: auto
replica: { deleteSource: true }`;

/** Whether the store has grown before each run of the schedule. */
const weeks = isExhaustive ? [true, false, true] : [true, false];

test.skipIf(missing('temporal') || missing('openssl') || missing('consul'))(
  'Consul is compacted weekly when that is worth it, is left to its operator, and is rolled back after all servers have died [AVAIL-2] [AVAIL-4]',
  { timeout: timeLimits.journey },
  async () => {
    const environment = await ServerEnvironment.start('consul');
    const wrongToken = '00000000-1111-2222-3333-444444444444';
    expect(await environment.planWithToken(wrongToken)).toMatch(/denies .* to the token in/);
    await compactWeekly(environment);
    await recoverFromOutage(environment);
    await environment.servers.stopWriting();
    await environment.servers.checkWrites();
  },
);

async function compactWeekly(environment: ServerEnvironment): Promise<void> {
  const { servers, files } = environment;
  const pids = () => Promise.all(members.map((member) => servers.pidOf(member)));
  await writeFile(environment.path('rollout/policy.yaml'), policy);
  await environment.succeed([
    'schedule',
    'create',
    'weekly',
    '--fleet=all',
    '--cron=0 3 * * 0',
    ...files,
  ]);

  for (const [week, hasGrown] of weeks.entries()) {
    if (hasGrown) await servers.bloat();
    const before = await pids();
    const plan = await environment.succeed(['cluster', 'plan', 'consul', ...files]);
    expect(plan.match(/used, .* reclaimable/g), plan).toHaveLength(3);
    await environment.succeed(['schedule', 'trigger', 'weekly']);
    const notice = await environment.endNotice(week);
    const status = await eventually('a status with details', async () => {
      const text = await environment.succeed(['cluster', 'status', 'consul']);
      return !text.includes('query timed out') && text;
    });
    const ofMember = hasGrown ? /MiB freed, downtime \d/g : /below the threshold of 6.0 MiB/g;
    expect(status.match(ofMember), status).toHaveLength(3);
    expect(notice).toMatch(hasGrown ? /finalized; .* MiB freed, longest downtime/ : /finalized$/);
    expect((await pids()).filter((pid) => before.includes(pid))).toHaveLength(hasGrown ? 0 : 3);
  }
  for (const member of members) {
    expect((await readdir(dirname(servers.raftDir(member)))).join()).not.toContain('quorumshift');
  }
}

async function recoverFromOutage(environment: ServerEnvironment): Promise<void> {
  const { servers } = environment;
  for (const member of members) {
    const source = `--source=boltdb://${servers.raftDir(member)}`;
    const probes = `--probe-every=${member === 'n3' ? 1 : 0}`;
    await environment.commandFor(
      member,
      'start',
      `--host=${member}`,
      source,
      '--compact',
      probes,
      '--wait',
    );
  }
  const recovery = join(servers.raftDir('n3'), 'peers.json');
  await writeFile(recovery, '[]');
  await environment.untilMember('n3', 'it yields', ({ waiting }) =>
    /peers.json.*quorumshift adopt/.test(waiting?.reason ?? ''),
  );
  await rm(recovery);
  await environment.commandFor('n3', 'adopt', '--state-dir', join(servers.dir, 'n3/state'));
  const { reason } = await environment.untilMember(
    'n3',
    'it ends',
    ({ outcome }) => outcome === 'abandoned',
  );
  expect(reason).toContain('adopted');

  for (const member of members) process.kill(await servers.pidOf(member), 'SIGKILL');
  for (const member of ['n1', 'n2']) await environment.commandFor(member, 'rollback');
  for (const member of ['n1', 'n2'])
    await environment.untilMember(
      member,
      'it is rolled back',
      ({ outcome }) => outcome === 'rolled-back',
    );
  await environment.untilMoreWrites();
  await servers.systemctl('start', 'n3');
}

test.skipIf(missing('temporal') || missing('openssl') || missing('consul') || !isExhaustive)(
  'a Consul server that dies in the soak is given up, and the others are finalized [ROLL-9]',
  { timeout: timeLimits.journey },
  async () => {
    const environment = await ServerEnvironment.start('consul');
    const unprobed = {
      compact: true,
      stopLeader: true,
      soakSeconds: '1h',
      replica: { probeEverySeconds: null },
    };
    await writeFile(environment.path('rollout/policy.yaml'), JSON.stringify(unprobed));
    await environment.command('start');
    await environment.until('one soaks', (status) =>
      status.members.some(({ stage }) => stage === 'soaking'),
    );
    await environment.until('all soak', ({ stage }) => stage === 'soaking');
    await environment.kill('n3');
    await environment.servers.systemctl('stop', 'n3');
    await new ClusterClient({ client: environment.temporal }).finalize('consul');
    const { waiting } = await environment.until(
      'n3 has left',
      ({ departed }) => departed !== undefined,
    );
    await environment.succeed(
      /"quorumshift (.*)"/.exec(waiting?.remedy ?? '')?.[1]?.split(' ') ?? [],
    );
    await environment.command('finalize');
    const ended = await environment.until('its end', ({ outcome }) => outcome !== null);
    expect(ended.members.map(({ stage }) => stage)).toEqual(['finalized', 'finalized', 'skipped']);
    await environment.untilMoreWrites();
  },
);
