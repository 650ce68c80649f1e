import { readFile, writeFile } from 'node:fs/promises';

import { describe, expect, onTestFinished, test } from 'vitest';

import { verifyStore } from '../../../control/audit/audit-verification.ts';
import { readControlConfig } from '../../../control/control-config-file.ts';
import { openControlStore } from '../../../control/store/control-store.ts';
import { PostgresServer } from '../../setup/postgres-server.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

describe.skipIf(missing('temporal') || missing('postgres'))('two control planes, one store', () => {
  test(
    'a rollout survives an API server, a store worker and the database',
    { timeout: timeLimits.journey },
    async () => {
      const postgres = await PostgresServer.start();
      onTestFinished(() => postgres.close());
      const environment = await FleetEnvironment.create({
        machines: 1,
        clusters: ['a', 'b'],
        withOneLeft: ['a'],
      });
      onTestFinished(() => environment.close());
      const file = environment.path('control.json');
      const url = await postgres.createDatabase('control');
      const config = { ...(await readControlConfig(file)), postgres: { url } };
      await writeFile(file, JSON.stringify(config));
      await environment.run(['control', 'm1', 'api']);
      const first = environment.apiUrl;
      await environment.run(['api-2']);
      const second = environment.apiUrl;
      const store = await openControlStore(config);
      onTestFinished(() => store.close());
      const given = { name: 'ci', role: 'admin', createdBy: 'test', expiresAt: null } as const;
      const { secret } = await store.tokens.create(given);
      const approve = async (api: string) => {
        const response = await fetch(`${api}/v1/fleets/prod/approve`, {
          method: 'POST',
          headers: {
            authorization: `Bearer ${secret}`,
            'idempotency-key': 'wave-2',
            'content-type': 'application/json',
          },
          body: '{}',
        });
        const body = (await response.json()) as { state?: string; code?: string };
        return body.state ?? body.code;
      };

      const policy = {
        approval: 'per-wave',
        finalize: 'per-cluster',
        waves: [{ clusters: 1 }, { clusters: '100%' }],
      };
      await environment.cli('fleet', 'start', 'prod', ...(await environment.files(policy)));
      await environment.until('prod', 'wave 2', ({ waiting }) => waiting?.kind === 'wave-approval');
      // Without a control worker, the operation stays open on the first server.
      await environment.kill('control');
      expect(await approve(first)).toBe('running');
      expect(await approve(second)).toBe('idempotency.in-progress');
      await environment.kill('api');
      await environment.run(['control', 'control-2']);
      await eventually('the other server has ended it', async () => {
        const answer = await approve(second);
        // The first attempt may have reached the workflow.
        return answer === 'done' || answer === 'rollout.illegal-action';
      });

      await environment.untilCluster('b', 'it migrates', ({ stage }) => stage === 'moving');
      await postgres.kill();
      expect(await approve(second)).toBe('store.unavailable');
      await environment.untilCluster('b', 'it waits for the store', ({ waiting }) =>
        Boolean(waiting?.reason.includes('store')),
      );
      await environment.kill('control');
      await postgres.restart();
      expect(await environment.outcome('prod')).toBe('finalized');
      expect(await environment.primaries('b')).toEqual(environment.targets('b'));

      expect((await fetch(`${second}/readyz`)).status).toBe(200);
      expect(await verifyStore(store)).toMatchObject({ ok: true });
      const lines = (filter: object) => store.audit.page({ ...filter, limit: 99 });
      expect(await lines({ action: 'approve', subject: 'fleet/prod' })).toHaveLength(1);
      expect(await lines({ action: 'cutover' })).toHaveLength(4);
      const notices = await eventually('the last notification', async () => {
        const text = await readFile(environment.path('notices'), 'utf8');
        return text.includes('has ended') && text;
      });
      expect(notices.match(/needs approval/g)).toHaveLength(1);
    },
  );
});
