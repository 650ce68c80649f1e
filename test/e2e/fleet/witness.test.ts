import { readFile, writeFile } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { clusterWorkflowId } from '../../../core/ids.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { callsOf } from './small-fleet.ts';

test.skipIf(missing('temporal'))(
  'a plan checks which node each adapter reaches, and the rollout lets no witness lead [ROLL-3]',
  async () => {
    const environment = await FleetEnvironment.create({ machines: 1, clusters: ['kv'] });
    onTestFinished(() => environment.close());
    await environment.run();
    const plan = async () =>
      environment.cli('cluster', 'plan', 'kv', ...(await environment.files({})));
    const changeView = async (member: string, change: object) => {
      const file = environment.path('views', 'kv', 'now', member);
      const view: object = JSON.parse(await readFile(file, 'utf8'));
      await writeFile(file, JSON.stringify({ ...view, ...change }));
    };

    await changeView('n2', { raftId: 'n3' });
    await expect(plan()).rejects.toMatchObject({
      stdout: expect.stringContaining('n2: its adapter reaches the node n3'),
    });

    // Of two members that are equally far, the first one would be chosen.
    await changeView('n2', { raftId: 'n2', witness: true });
    await changeView('n3', { raftId: 'n3' });
    expect((await plan()).match(/warning +n\d/g)).toEqual(['warning  n1']);
    await environment.startCluster('kv');
    await environment.untilCluster('kv', 'all have moved', ({ members }) =>
      members.every(({ stage }) => stage === 'soaking'),
    );
    const run = environment.workflow(clusterWorkflowId('kv'));
    const transfers = await callsOf<{ to: string }>(run, 'transferLeadership');
    expect(transfers.map(({ to }) => to)).toEqual(['n3']);
  },
);
