/** A machine is replaced while one of its members soaks, and another holds its group's lock. */
import { readdir } from 'node:fs/promises';

import { expect } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import type { FleetEnvironment } from './fleet-environment.ts';

/** For three machines, of which m3 has a/n3 and b/n2. */
export const lostMachine = {
  clusters: ['a', 'b'],
  withPrograms: ['b'],
  runs: {
    'cluster-departed': 'cluster/a',
    'member-departed': 'replica/a/n3',
    'group-departed': 'group/b',
  },
  record: replaceMachine,
};

const voters = (...ids: string[]): object => ({
  members: ids.map((raftId) => ({ raftId, voter: true })),
});

async function replaceMachine(fleet: FleetEnvironment): Promise<void> {
  const cli = (line: string): Promise<string> => fleet.cli(...line.split(' '));
  const policy = { finalize: 'manual', replica: { probeEverySeconds: 20, probeFailures: 10 } };
  await fleet.cli('fleet', 'start', 'f', '--clusters', 'a', ...(await fleet.files(policy)));
  const hold = await fleet.holdStop('b');
  await fleet.startCluster('b');
  await fleet.until('f', 'a has soaked', ({ waiting }) => waiting?.kind === 'finalize');
  await hold.reached();
  await fleet.kill('m3');
  await hold.release();
  const files = (): Promise<string[]> => readdir(fleet.path('data', 'm3'), { recursive: true });
  const before = await files();
  await expect(cli('cluster skip a n3')).rejects.toThrow('(--departed)');
  await expect(cli('cluster skip a n3 --departed')).rejects.toThrow('n1 still lists n3');

  await fleet.changeViews('a', { ...voters('n1', 'n2', 'new'), role: 'follower', leader: 'new' });
  await fleet.changeViews('b', voters('n1', 'new', 'n3'));
  await fleet.untilNotified(/cluster\/a failed: n3 has left the Raft configuration/);
  await fleet.until('f', 'it knows', ({ clusters }) => clusters[0]?.departed !== undefined);
  const nextOf = async (line: string): Promise<string> => {
    const text = await cli(line).catch(({ stdout }: { stdout: string }) => stdout);
    return /^next +quorumshift (.*)$/m.exec(text)?.[1] ?? text;
  };
  await cli(await nextOf('fleet status f'));
  expect(await fleet.migrations.result({ cluster: 'a', member: 'n3' })).toMatchObject({
    outcome: 'abandoned',
  });
  await fleet.untilCluster('b', 'n2 has left', ({ departed }) => departed !== undefined);
  await fleet.run(['api']);
  const { secret }: { secret: string } = JSON.parse(
    await cli('token create t --role approve -o json'),
  );
  const giveUp = (await nextOf('cluster status b')).split(' ');
  const env = { QUORUMSHIFT_API_TOKEN: secret };
  expect(await runCli([...giveUp, '--api', fleet.apiUrl], { env })).toMatchObject({ code: 0 });
  await fleet.migrations.result({ cluster: 'b', member: 'n2' });
  await fleet.clusters.abandon('b', 'another migration needs the lock');
  await cli(
    `start b/n3 --host m1 --source ${fleet.sources('b')[2]} --target ${fleet.target('b', 'n3')}`,
  );
  await fleet.untilReplica(
    { cluster: 'b', member: 'n3' },
    'it soaks',
    ({ phase }) => phase === 'soak',
  );

  // Even a machine that returns is left alone.
  await fleet.run(['m3']);
  await fleet.breakProbe('a');
  await expect(cli('cluster finalize a --yes --wait')).rejects.toThrow('no member was finalized');
  expect(await fleet.primaries('a')).toEqual([null, null, null]);
  await fleet.mend('a');
  await cli('fleet finalize f --yes');
  expect(await fleet.outcome('f')).toBe('partly');
  expect(await fleet.primaries('a')).toEqual([...fleet.targets('a').slice(0, 2), null]);
  expect(await files()).toEqual(before);
}
