/** Who may start or continue a run, and what is signed for it. No server is needed. */
import { join } from 'node:path';

import type { FastifyRequest } from 'fastify';
import { describe, expect, test } from 'vitest';

import { FootprintReader, type ReaderContext } from '../../api/auth/footprint-reader.ts';
import { limitRefusal } from '../../api/auth/limit-verdict.ts';
import { revivedBy } from '../../api/auth/revival-role.ts';
import { storeReader } from '../../api/context.ts';
import { findInterrupted } from '../../client/resume/find-interrupted.ts';
import { revivalOf } from '../../client/resume/rollout-revival.ts';
import { renewedOrders } from '../../client/resume/stored-orders.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { parseInventory } from '../../control/inventory/inventory-file.ts';
import { appendKeys, createSigningKey } from '../../control/signing/key-directory.ts';
import { ClusterTree } from '../../control/signing/membership.ts';
import { OrderSigner } from '../../control/signing/order-signer.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { assert } from '../../core/errors.ts';
import type { SignedOrders } from '../../core/signed-orders.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { startMigrationSchema } from '../../schemas/http/migration.ts';
import { readOrders } from '../../worker/agent/orders/grants.ts';
import { auditFact, families, manyRollouts, withStore } from '../control/open-store.ts';
import { storeStart, temporalWith } from './lost-temporal.ts';

const [input] = manyRollouts(1);
assert(input !== undefined, 'there is one rollout');

describe('a stored input is signed again only if a trusted order covers it [OPS-16]', () => {
  type Sign = (signer: OrderSigner, ordered: ClusterRollout) => Promise<SignedOrders>;
  const ofFleet =
    (fleet: string): Sign =>
    async (signer, ordered) => ({
      ...(await signer.fleet({ fleet, rolloutId: ordered.rolloutId }, [ordered])),
      'fleet.members': new ClusterTree([ordered]).membershipOf(ordered.cluster),
    });
  const ofCluster: Sign = (signer, ordered) => signer.cluster(ordered);
  const others: Readonly<Record<string, Partial<ClusterRollout>>> = {
    policy: { policy: { ...input.policy, soakSeconds: 7 } },
    members: { members: input.members.slice(1) },
    cluster: { cluster: 'c9' },
    id: { rolloutId: 'r2' },
  };

  test.each([
    ['cluster/c0', 'its own order', ofCluster],
    ['cluster/c0', 'its fleet’s order', ofFleet('f')],
    ['fleet/f', 'its own order', ofFleet('f')],
  ])('%s is signed again with %s', (subject, _, sign) =>
    withStore(async (store, directory) => {
      const [first, keyDir] = [join(directory, 'first'), join(directory, 'second')];
      const [firstKey, key] = [await createSigningKey(first), await createSigningKey(keyDir)];
      const trusted = { role: 'orders', name: 'first', key: firstKey } as const;
      await appendKeys(keyDir, [{ ...trusted, isRevoked: false }]);
      const signer = new OrderSigner({ keyDir: first, by: 'ann', nowMs: () => 1000 });
      const sources = new TemporalSources({ client: temporalWith(), runs: storeReader(store) });
      const renew = async (signed: SignedOrders) => {
        await storeStart(store, subject, { input, signed });
        const run = await findInterrupted(sources, { workflowId: subject });
        assert(run !== null, 'the run is interrupted');
        return renewedOrders(run, await revivalOf(sources, run), keyDir);
      };
      const refusal = { code: 'rollout.needs-start' };
      for (const [what, other] of Object.entries(others))
        await expect(renew(await sign(signer, { ...input, ...other })), what).rejects.toMatchObject(
          refusal,
        );

      const signed = await sign(signer, input);
      const [original] = readOrders(Object.values(signed));
      expect(readOrders(Object.values(await renew(signed)))).toMatchObject([
        { key, order: original?.order },
      ]);
      await appendKeys(keyDir, [{ ...trusted, isRevoked: true }]);
      await expect(renew(signed)).rejects.toMatchObject(refusal);
    }),
  );

  test('a refusal blames no key if the store is silent, or lacks the input', () =>
    withStore(async (store, directory) => {
      const keyDir = join(directory, 'key');
      const key = await createSigningKey(keyDir);
      await appendKeys(keyDir, [{ role: 'orders', name: 'own', key, isRevoked: false }]);
      const sources = new TemporalSources({ client: temporalWith(), runs: storeReader(store) });
      await storeStart(store, 'cluster/c0', { input });
      const run = await findInterrupted(sources, { workflowId: 'cluster/c0' });
      assert(run?.recalled != null, 'the run is stored');
      const revival = await revivalOf(sources, run);
      const renew = (recalled: typeof run.recalled | null) =>
        renewedOrders({ ...run, recalled }, revival, keyDir);
      await expect(renew(run.recalled)).rejects.toThrow('no trusted key');
      await expect(renew(null)).rejects.toMatchObject({ code: 'run.store-silent' });
      await expect(renew({ ...run.recalled, kept: null })).rejects.toThrow('forgotten a stop');
    }));
});

describe('a lost run needs an approver if it may have been abandoned [AUTH-1]', () => {
  const subjects = ['cluster/c0', 'fleet/f'];
  const requests = [
    { routeOptions: { url: '/v1/clusters/:cluster/resume' }, params: { cluster: 'c0' } },
    { routeOptions: { url: '/v1/clusters' }, body: { cluster: 'c0', rolloutId: 'r1' } },
    { routeOptions: { url: '/v1/fleets/:fleet/resume' }, params: { fleet: 'f' } },
    { routeOptions: { url: '/v1/fleets' }, body: { fleet: 'f', rolloutId: 'r1' } },
  ];

  async function roleFor(store: ControlStore, request: object): Promise<string | null> {
    const context = { store, temporal: temporalWith() };
    const revived = await revivedBy(context, { query: {}, ...request } as FastifyRequest);
    return revived && (revived.reason === null ? 'operate' : 'approve');
  }

  const play = async (story: readonly string[], role: string, backup?: string): Promise<void> =>
    withStore(async (store, directory) => {
      if (backup !== undefined) await store.copies.restore({ file: backup, by: 'ann', reason: '' });
      for (const [i, action] of story.entries()) {
        if (action === 'restore') {
          await store.copies.backup(join(directory, 'backup'));
          return play(story.slice(i + 1), role, join(directory, 'backup'));
        }
        for (const subject of subjects) {
          // The cluster is not a part of the fleet.
          const cluster = subject === 'fleet/f' ? 'c1' : 'c0';
          if (action === 'start')
            await storeStart(store, subject, { input: { ...input, cluster } });
          else await store.audit.append({ ...auditFact(`${subject}/r1/${i}`), subject, action });
        }
      }
      for (const request of requests)
        expect(await roleFor(store, request), request.routeOptions.url).toBe(role);
      return undefined;
    });

  test.each([
    ['start, pause', 'operate'],
    ['start, abandon', 'approve'],
    ['start, restore', 'approve'],
    ['restore, start', 'operate'],
  ])('after %s, it needs the role %s', (story, role) => play(story.split(', '), role));
});

describe('a limited start keeps off the target of a fleet’s later wave [AUTH-2]', () => {
  const replica = { cluster: 'own', member: 'n1' };
  const declared = (cluster: string) => ({
    labels: { team: cluster },
    members: { n1: { host: 'm1', source: `local:///data/${cluster}/n1` } },
  });
  const text = JSON.stringify({
    version: 1,
    clusters: { own: declared('own'), c0: declared('c0') },
  });
  const { clusters } = parseInventory(families, text, 'inventory.yaml');
  /** The machine has no record yet, and its node stays up. */
  const machines = {
    replicas: async () => [{ answer: [] }],
    replicaPage: async () => ({ answer: { processes: [{ replica, mode: 'live' }] } }),
  };
  const isPinned: unknown = expect.stringContaining('rollout r1 has pinned for c0/n1');

  test.each([
    ['running', '/new/c0/n1', isPinned],
    ['running', '/new/c0/n1/inside', isPinned],
    // The fleet uses this path on another machine.
    ['running', '/new/c0/n2', null],
    ['closed', '/new/c0/n1', null],
  ])(
    'beside a %s fleet, a start with the target %s is refused only if the fleet has pinned that path',
    (state, path, refusal) =>
      withStore(async (store) => {
        const temporal = temporalWith({ [state]: await store.snapshots.put([input]) });
        const migrations = new MigrationClient({ client: temporal });
        const context: unknown = { store, temporal, clients: () => ({ machines, migrations }) };
        const body = {
          ...startMigrationSchema.parse({ replica, target: `sqlite://${path}` }),
          migrationId: 'm1',
        };
        const change = { kind: 'start-migration', ...replica, request: 'start', body } as const;
        const footprint = await new FootprintReader(context as ReaderContext, clusters).read(
          change,
        );
        expect(limitRefusal({ team: 'own' }, { ...footprint, request: 'start' }, clusters)).toEqual(
          refusal,
        );
      }),
  );
});
