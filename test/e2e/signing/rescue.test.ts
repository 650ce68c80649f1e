/** The default rescue in real time, with signed orders. */
import { expect, onTestFinished, test } from 'vitest';

import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { eventually } from '../support/eventually.ts';
import { enforceSigning, signedCli } from './signing-fleet.ts';

test.skipIf(missing('temporal') || !isLong)(
  'stopped members are restarted without their rollouts, and a notification is sent [AVAIL-6] [OPS-14]',
  { timeout: timeLimits.longJourney },
  async () => {
    const clusters = ['a', 'b', 'alone'];
    const fleet = await FleetEnvironment.create({
      machines: 2,
      clusters,
      withOneLeft: clusters,
      withPrograms: clusters,
    });
    onTestFinished(() => fleet.close());
    await enforceSigning(fleet);
    await fleet.run();
    const files = await fleet.files({
      finalize: 'auto',
      waves: [{ clusters: '100%' }],
      concurrency: { clusters: 2, perMachine: 2 },
    });

    const holds = [await fleet.holdStop('a'), await fleet.holdStop('b')];
    await signedCli(fleet, 'fleet', 'start', 'f', '--id', 'r', ...files, '--clusters', 'a', 'b');
    for (const hold of holds) await hold.reached();
    await fleet.killAll();
    for (const hold of holds) await hold.release();
    await fleet.restartServer({ emptied: true });
    await fleet.run();

    const hold = await fleet.holdStop('alone');
    await signedCli(fleet, 'cluster', 'start', 'alone', '--id', 'a', ...files);
    await hold.reached();
    await fleet.workflow('cluster/alone').terminate('test');
    await hold.release();

    await fleet.untilNotified(/^fleet\/f failed: .*Temporal no longer has.*fleet resume f/);
    await fleet.untilNotified(/^cluster\/alone failed: .*was terminated.*cluster resume alone/);
    const ended = async (cluster: string) => (await fleet.storeOf(cluster, 'n2').read())?.lastEnded;
    for (const cluster of clusters) {
      const patience = { limitMs: 2 * timeLimits.wait };
      const rescued = await eventually(`the rescue in ${cluster}`, () => ended(cluster), patience);
      expect(rescued.result).toBe('rolled-back');
    }

    await signedCli(fleet, 'fleet', 'resume', 'f');
    await signedCli(fleet, 'cluster', 'resume', 'alone');
    expect(await fleet.outcome('f')).toBe('finalized');
    expect(await fleet.clusters.result('alone')).toMatchObject({ outcome: 'finalized' });
    const last = await Promise.all(clusters.map(ended));
    expect(last.map((one) => one?.id)).toEqual(['r-s2', 'r-s2', 'a-s2']);
    expect((await fleet.notices()).filter((one) => one.includes(' failed: '))).toHaveLength(2);
  },
);
