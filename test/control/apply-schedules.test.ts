/** What an apply does to schedules, on a real Temporal server. */
import { Client } from '@temporalio/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { ScheduleClient } from '../../client/temporal/schedule-client.ts';
import { connectClient } from '../../worker/temporal/temporal-connection.ts';
import { missing } from '../setup/toolchain.ts';
import { KillableServer } from '../soak/killable-server.ts';
import { withStore } from './open-store.ts';
import { apply, cluster, inventoryOf } from './apply-file.ts';

describe.skipIf(missing('temporal'))('an apply of schedules [OPS-26]', () => {
  const policy = { target: 'sqlite:///data/{cluster}-new' };
  const weekly = { fleet: 'prod', when: { cron: ['0 3 1 1 *'] }, policy };
  const inventory = inventoryOf(cluster('a'));

  let server: KillableServer;
  let client: Client;

  // Other files list the schedules of the shared server.
  beforeAll(async () => {
    server = await KillableServer.start(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '');
    client = await connectClient(server);
  });

  afterAll(async () => {
    await client.connection.close();
    await server.close();
  });

  test('an apply creates, changes and prunes a schedule, but never resumes a paused one', () =>
    withStore(async (store) => {
      const schedules = new ScheduleClient({ client });
      const applied = (given: object, prune = false) =>
        apply(store, { inventory, schedules: given }, { client, prune, allowEmpty: true });
      expect(await applied({ weekly })).toEqual(['create cluster a', 'create schedule weekly']);
      expect(await applied({ weekly })).toEqual([]);
      expect(await applied({ weekly: { ...weekly, paused: true } })).toEqual([
        'update schedule weekly paused=true',
      ]);
      expect(await applied({ weekly: { ...weekly, note: 'x', timeZone: 'Asia/Tokyo' } })).toEqual([
        expect.stringMatching(/^update schedule weekly timeZone=\S+$/),
        expect.stringContaining('stays paused'),
      ]);
      expect(await schedules.definition('weekly')).toMatchObject({
        paused: true,
        timeZone: 'Asia/Tokyo',
      });
      expect(await applied({})).toEqual([
        expect.stringContaining('stays until an apply with --prune'),
      ]);
      expect(await applied({}, true)).toEqual(['delete schedule weekly']);
      await expect(schedules.definition('weekly')).rejects.toMatchObject({
        code: 'schedule.not-found',
      });
    }));

  test('an apply renames a schedule by creating before deleting, and refuses if that would end a pause', () =>
    withStore(async (store) => {
      const applied = (schedules: object) =>
        apply(store, { inventory, schedules }, { client, prune: true });
      await applied({ first: weekly });
      await expect(applied({})).rejects.toThrow('--prune would delete first');
      expect(await applied({ second: weekly })).toEqual([
        'create schedule second',
        'delete schedule first',
      ]);
      await new ScheduleClient({ client }).pause('second', 'an incident');
      await expect(applied({ third: { ...weekly, fleet: 'other' } })).rejects.toThrow(
        'schedules.third: it would run in place of schedule second, which is paused (an incident)',
      );
      expect(await applied({ third: { ...weekly, paused: true } })).toHaveLength(2);
    }));

  test('if an apply loses Temporal just after creating a schedule, a later apply can prune it', () =>
    withStore(async (store) => {
      const lost = { start: () => Promise.reject(new Error('the connection is lost')) };
      const failing = new Client({
        connection: client.connection,
        interceptors: { workflow: [lost] },
      });
      const file = { inventory, schedules: { orphan: weekly } };
      await expect(apply(store, file, { client: failing })).rejects.toThrow('is lost');
      expect(
        await apply(store, { schedules: {} }, { client, prune: true, allowEmpty: true }),
      ).toEqual(['delete schedule orphan']);
    }));

  test('an apply warns of a pinned schedule that misses a new cluster, and ignores a past schedule', () =>
    withStore(async (store) => {
      const schedules = { pinned: weekly, following: { ...weekly, followInventory: true } };
      await apply(store, { inventory, schedules }, { client });
      const once = { ...weekly, when: { at: '2020-01-01T00:00:00Z' } };
      const grown = {
        inventory: inventoryOf(cluster('a'), cluster('b')),
        schedules: { ...schedules, once },
      };
      expect(await apply(store, grown, { client, dryRun: true })).toEqual([
        'create cluster b',
        expect.stringMatching(/^update schedule following/),
        expect.stringMatching(/^schedule pinned does not follow the inventory/),
        'schedule once is ignored, because its time has passed',
      ]);
    }));

  test.each([
    ['when', { when: { cron: ['never'] } }],
    ['timeZone', { timeZone: 'BST' }],
    ['timeZone', { timeZone: 'europe/berlin' }],
    ['timeZone', { timeZone: 'asia/kolkata' }],
    ['selection.labels', { selection: { labels: {} } }],
    ['selection', { selection: { clusters: ['c'] } }],
    ['policy', { policy: { target: 'sqlite:///data/{nothing}' } }],
  ])('the error for an invalid schedule names the key %s', (key, wrong) =>
    withStore(async (store) => {
      const file = { inventory, schedules: { wrong: { ...weekly, ...wrong } } };
      await expect(apply(store, file, { client })).rejects.toThrow(`schedules.wrong.${key}`);
    }),
  );
});
