/** Machines that are lost, return or are rebuilt while their members soak. */
import { readdir, rm } from 'node:fs/promises';

import { expect } from 'vitest';

import { fleetFailures } from '../../../client/health/failed-run.ts';
import { fleetView, type FleetView } from '../../../core/view/fleet-view.ts';
import { runCli } from '../../cli/run-cli.ts';
import { printedLift } from '../support/advised-resume.ts';
import type { FleetEnvironment } from './fleet-environment.ts';

/** A fleet for three machines, of which m3 has a/n3 and b/n2. */
export const lostMachine = {
  clusters: ['a', 'b'],
  withPrograms: ['b'],
  runs: {
    'cluster-departed': 'cluster/a',
    'fleet-after-refusal': 'fleet/f',
    'member-departed': 'replica/a/n3',
    'group-departed': 'group/b',
  },
  record: replaceMachine,
};

/** A fleet for three machines, of which m2 has a/n2, and m3 has b/n2. */
export const returningMachine = {
  clusters: ['a', 'b'],
  withPrograms: [],
  withOneLeft: ['a'],
  runs: {
    'cluster-blocked-by-record': 'cluster/a',
    'cluster-rebuilt': 'cluster/b',
    'fleet-with-attention': 'fleet/f',
  },
  record: returnAndRebuild,
};

const voters = (...ids: string[]): object => ({
  members: ids.map((raftId) => ({ raftId, voter: true })),
});

/** One of the machine's members soaks, and another holds its group's lock. */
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
  await cli('fleet finalize f --yes');
  await fleet.untilCluster('a', 'it refuses', ({ finalizeRefusal }) => finalizeRefusal != null);

  await fleet.changeViews('a', { ...voters('n1', 'n2', 'new'), role: 'follower', leader: 'new' });
  await fleet.changeViews('b', voters('n1', 'new', 'n3'));
  await fleet.untilNotified(/cluster\/a failed: .*n3 has left the Raft configuration/);
  await fleet.until('f', 'it knows', ({ clusters }) => clusters[0]?.departed !== undefined);
  const nextOf = async (line: string): Promise<string> => {
    const text = await cli(line).catch(({ stdout }: { stdout: string }) => stdout);
    return /^next +quorumshift (.*)$/m.exec(text)?.[1] ?? text;
  };
  await cli(await nextOf('fleet status f'));
  expect(await fleet.migrations.result({ cluster: 'a', member: 'n3' })).toMatchObject({
    outcome: 'abandoned',
  });
  // The refusal has withdrawn the finalize, so the fleet asks a second time.
  const requests = async (): Promise<string[]> =>
    (await fleet.notices()).filter((text) => /fleet\/f waiting: .* has soaked/.test(text));
  await expect.poll(requests).toHaveLength(2);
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

async function returnAndRebuild(fleet: FleetEnvironment): Promise<void> {
  const cli = (line: string): Promise<string> => fleet.cli(...line.split(' '));
  const typeQuoted = (text = ''): Promise<string> =>
    cli(/"quorumshift ([^"]+)"/.exec(text)?.[1] ?? text);
  const untilDeparture = async (): Promise<FleetView> => {
    const status = await fleet.until('f', 'a member is gone', ({ clusters }) =>
      clusters.some(({ departed }) => departed !== undefined),
    );
    return fleetView({ run: 'running', status });
  };
  const policy = {
    finalize: 'manual',
    skipBlockedAfterSeconds: 20,
    replica: { probeEverySeconds: 15 },
  };
  const files = await fleet.files(policy);
  const replica = { cluster: 'a', member: 'n2' };
  await fleet.cli('fleet', 'start', 'f', '--id', 'r1', '--clusters', 'a', ...files);
  await fleet.until('f', 'a has soaked', ({ waiting }) => waiting?.kind === 'finalize');
  await fleet.kill('m2');
  await fleet.changeViews('a', voters('n1', 'n3'));
  await fleet.untilCluster('a', 'a probe fails', ({ members }) =>
    members.some(({ report }) => report?.soakProblem === 'the agent of machine m2 does not answer'),
  );
  const off = await untilDeparture();
  expect(off).toMatchObject({
    headline: { text: '1 cluster needs attention' },
    next: 'quorumshift doctor --host m2',
  });
  expect(off.waiting?.remedy).toMatch(/^start the server.*If it is gone for good/);
  await typeQuoted(off.waiting?.remedy);
  expect(await fleet.outcome('f')).toBe('partly');

  await fleet.run(['m2']);
  await fleet.changeViews('a', voters('n1', 'n2', 'n3'));
  const record = await fleet.storeOf('a', 'n2').read();
  await fleet.cli('fleet', 'start', 'f', '--id', 'r2', ...files);
  await fleet.untilNotified(/a was skipped.*r1-s1 owns n2/);
  expect(await fleet.storeOf('a', 'n2').read()).toEqual(record);
  // Giving the member up has abandoned its migration, so the first command prints the second.
  const skipped = (await fleet.notices()).find((text) => text.includes('a was skipped'));
  const refusal = await typeQuoted(skipped).catch(({ stdout }: { stdout: string }) => stdout);
  await fleet.cli(...printedLift(refusal));
  await fleet.untilReplica(replica, 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');
  await fleet.migrations.finalize(replica);
  expect(await fleet.migrations.result(replica)).toMatchObject({ outcome: 'finalized' });

  await fleet.untilCluster('b', 'the soak', ({ stage }) => stage === 'soaking');
  await fleet.until('f', 'b has soaked', ({ waiting }) => waiting?.kind === 'finalize');
  expect((await fleetFailures(fleet.temporal)).failed.get('b')).toMatchObject({ isWaiting: true });
  await expect(fleet.clusters.skip('b', 'n2', { departed: true })).rejects.toThrow(
    'still lists n2, and',
  );
  await fleet.kill('m3');
  await rm(fleet.path('state', 'm3'), { recursive: true });
  await fleet.run(['m3']);
  await fleet.clusters.finalize('b');
  const { waiting } = await untilDeparture();
  expect(waiting?.remedy).toContain('an unmounted disk');
  expect(await fleet.primaries('b')).toEqual([null, null, null]);
  const before = await readdir(fleet.path('data', 'm3'), { recursive: true });
  await typeQuoted(waiting?.remedy);
  await fleet.until('f', 'no refusal is left', (status) =>
    /has soaked/.test(status.waiting?.reason ?? ''),
  );
  await fleet.client.finalize('f');
  expect(await fleet.outcome('f')).toBe('partly');
  expect(await fleet.primaries('b')).toEqual([
    fleet.target('b', 'n1'),
    null,
    fleet.target('b', 'n3'),
  ]);
  expect(await readdir(fleet.path('data', 'm3'), { recursive: true })).toEqual(before);
}
