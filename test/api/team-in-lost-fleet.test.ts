import { expect, onTestFinished, test } from 'vitest';

import { createApiServer } from '../../api/api-server.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { storedCluster } from '../../workflows/cluster/checkpoint.ts';
import { ClusterState } from '../../workflows/cluster/state.ts';
import { auditFact, families, manyRollouts, withStore } from '../control/open-store.ts';
import { sharedTemporal } from '../setup/shared-temporal.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))(
  'a team’s token cannot resume its own cluster if that belongs to an interrupted fleet rollout [AUTH-2]',
  () =>
    withStore(async (store) => {
      const [fleet, cluster] = ['of-a-team', 'in-lost-fleet'];
      const input = { ...(manyRollouts(1)[0] ?? expect.unreachable()), cluster };
      const { rolloutId: id } = input;
      const members = { n1: { host: 'm1', source: 'local:///data/c0/n1' } };
      const declared = { version: 1, clusters: { [cluster]: { labels: { team: 'a' }, members } } };
      await store.inventories.put(parseInventory(families, JSON.stringify(declared), 'i'), 'ann');
      const snapshot = await store.snapshots.put([input]);
      await store.rollouts.open({ fleet, rolloutId: id, snapshot });
      const request = { rollout: { kind: 'given', input }, coordinator: `fleet/${fleet}` } as const;
      const run = storedCluster(new ClusterState(request, 0))?.run ?? null;
      await store.runs.put({ subject: `cluster/${cluster}`, id, run, version: 1 });
      for (const subject of [`fleet/${fleet}`, `cluster/${cluster}`])
        await store.audit.append({ ...auditFact(`${subject}/${id}/start`), subject });
      const token = { name: 'a', role: 'approve', createdBy: 'ann', expiresAt: null } as const;
      const { secret } = await store.tokens.create({ ...token, labels: { team: 'a' } });

      const target = await sharedTemporal();
      const temporal = await connectClient(target);
      onTestFinished(() => temporal.connection.close());
      const { app } = await createApiServer({
        temporal,
        store,
        address: target.address,
        authentication: 'tokens',
        perMinute: 100,
      });
      const answer = await app.inject({
        method: 'POST',
        url: `/v1/clusters/${cluster}/resume`,
        headers: { authorization: `Bearer ${secret}`, 'idempotency-key': 'once-and-for-all' },
        body: { ifInterrupted: true },
      });
      await app.close();
      expect([answer.statusCode, answer.json()]).toMatchObject([403, { code: 'auth.limited' }]);
    }),
);
