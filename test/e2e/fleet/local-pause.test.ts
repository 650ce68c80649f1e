/** A server is held on its own machine while its disk is replaced, on real processes. */
import { rm } from 'node:fs/promises';
import { stripVTControlCharacters } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { urisNow } from '../../../storage/binding/fences/parking.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

test.skipIf(missing('temporal'))(
  'a local pause outlasts its agent and its workflows, and no rescue starts a shrunken log [OPS-19] [CUT-12]',
  { timeout: timeLimits.longJourney },
  async () => {
    // The rescue of `twin` shows that the time for that of `kv` has passed.
    const clusters = ['kv', 'twin'];
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters,
      withOneLeft: clusters,
      withPrograms: clusters,
    });
    onTestFinished(() => fleet.close());
    await fleet.run();
    const cli = async (...args: string[]) => stripVTControlCharacters(await fleet.cli(...args));
    const local = (...args: string[]) =>
      cli(...args, '--local', 'kv/n2', '--config', fleet.path('m1.json'));
    const record = (cluster = 'kv') => fleet.storeOf(cluster, 'n2').read();
    const replica = { cluster: 'kv', member: 'n2' };
    const policy = { replica: { probeEverySeconds: null, rescueAfterSeconds: 10 } };
    const lift = `quorumshift resume --local kv/n2 --state-dir ${fleet.path('state', 'm1')}`;

    const hold = await fleet.holdStop('kv');
    await fleet.startCluster('kv', policy);
    await hold.reached();
    expect(await local('pause', '--reason', 'a new disk')).toContain('the step "stop" has begun');
    await hold.release();
    await fleet.untilReplica(replica, 'the pause', ({ waiting }) => waiting?.kind === 'paused');
    for (const status of [await cli('status', 'kv/n2'), await cli('cluster', 'status', 'kv')])
      expect(status).toContain(lift);

    const twin = await fleet.holdStop('twin');
    await fleet.startCluster('twin', policy);
    await twin.reached();
    await fleet.killAll();
    await twin.release();
    expect(await local('status')).toMatch(/paused kv\/n2 on its machine.*not systemd: a new disk/);
    await fleet.restartServer({ emptied: true });
    await fleet.run();
    await eventually('the other rescue', async () => (await record('twin'))?.lastEnded);
    expect(await cli('cluster', 'status', 'kv')).toContain(lift);
    await cli('cluster', 'resume', 'kv', '--if-interrupted');
    await fleet.untilReplica(replica, 'the pause', ({ waiting }) => waiting?.kind === 'paused');
    const { migration, primary } = (await record()) ?? expect.unreachable();
    expect(migration?.results.map(({ did }) => did)).toEqual(['stop']);

    for (const id of ['cluster/kv', 'replica/kv/n2']) await fleet.workflow(id).terminate('test');
    const families = defaultFamilies();
    const log = await families.open(urisNow(families, primary), 'read-write', {
      files: nodeFileLayer,
    });
    await log.apply({ truncate: { lastKept: 6n } });
    await log.close();
    expect(await local('resume')).toContain('lifted');
    await fleet.untilNotified(
      /^replica\/kv\/n2 failed: kv\/n2 is down, and the rescue .*backwards/,
    );
    for (const status of [await local('status'), await cli('status', 'kv/n2')])
      expect(status).toMatch(/ends at index 6, but ended at 10.*stays down until an operator/);

    await cli('cluster', 'resume', 'kv', '--if-interrupted');
    await fleet.untilReplica(replica, 'the choice', ({ actions }) =>
      actions.includes('accept source-behind'),
    );
    await cli('accept', 'kv/n2', 'source-behind');
    await eventually('the rollback', async () => (await record())?.lastEnded);

    await fleet.kill('m1');
    await rm(fleet.path('state', 'm1', 'agent-run.json'));
    await expect(local('pause')).rejects.toThrow('older than 0.14.0');
  },
);

test.skipIf(missing('temporal'))(
  'a status shows a local pause while the copy is still running [OPS-19]',
  { timeout: timeLimits.journey },
  async () => {
    const fleet = await FleetEnvironment.create({ machines: 1, clusters: ['kv'] });
    onTestFinished(() => fleet.close());
    await fleet.run();
    await fleet.startCluster('kv', { replica: { probeEverySeconds: null, bytesPerSecond: 1 } });
    const replica = { cluster: 'kv', member: 'n2' };
    await fleet.untilReplica(replica, 'its copy', ({ phase }) => phase === 'copy');
    await fleet.cli('pause', '--local', 'kv/n2', '--config', fleet.path('m1.json'));
    for (const words of ['status kv/n2', 'cluster status kv'])
      await eventually(words, async () =>
        /resume\s+--local/.test(await fleet.cli(...words.split(' '))),
      );
    expect((await fleet.storeOf('kv', 'n2').read())?.migration?.phase).toBe('copy');
  },
);
