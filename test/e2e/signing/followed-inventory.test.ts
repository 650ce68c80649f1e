/** Schedules are edited, and follow the stored inventory, where orders are enforced. */
import { randomUUID } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';

import { ScheduleClient, type ScheduleReport } from '../../../client/temporal/schedule-client.ts';
import type { OperationAnswer } from '../../../schemas/http/operation.ts';
import type { Inventory } from '../../../schemas/inventory.ts';
import { runCli } from '../../cli/run-cli.ts';
import { auditLines } from '../../setup/audit-lines.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { FleetEnvironment } from '../fleet/fleet-environment.ts';
import { eventually } from '../support/eventually.ts';
import { enforceSigning, signedCli } from './signing-fleet.ts';

describe.skipIf(missing('temporal'))('a signed schedule', { timeout: timeLimits.journey }, () => {
  let fleet: FleetEnvironment;
  let schedules: ScheduleClient;
  let whole: Inventory;
  let secret: string;
  const cli = (line: string): Promise<string> => signedCli(fleet, ...line.split(' '));

  async function call<Body>(method: string, path: string, body?: object): Promise<Body> {
    const headers = {
      authorization: `Bearer ${secret}`,
      ...(body && { 'content-type': 'application/json', 'idempotency-key': randomUUID() }),
    };
    const response = await fetch(`${fleet.apiUrl}/v1/${path}`, {
      method,
      headers,
      ...(body && { body: JSON.stringify(body) }),
    });
    return (await response.json()) as Body;
  }

  /** @returns the result or the problem */
  async function change(method: string, path: string, body: object): Promise<unknown> {
    const first = await call<Partial<OperationAnswer>>(method, path, body);
    if (first.state === undefined) return first;
    return eventually('its end', async () => {
      const { result, problem } = await call<OperationAnswer>('GET', `operations/${first.id}`);
      return problem ?? (result as object | null);
    });
  }

  const show = (name: string) => call<ScheduleReport>('GET', `schedules/${name}`);
  const only = (...names: string[]) => ({
    ...whole,
    clusters: Object.fromEntries(
      names.map((name) => [
        name,
        { ...whole.clusters[name], labels: { env: name === 'c' ? 'test' : 'prod' } },
      ]),
    ),
  });
  const store = (...names: string[]) => change('PUT', 'inventory?remove=*', only(...names));
  const fixed = {
    fleet: 'g',
    when: { cron: ['0 3 1 1 *'] },
    policy: { compact: true, soakSeconds: '1h', finalize: 'auto' },
  };

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['a', 'b', 'c'],
      withOneLeft: ['b'],
    });
    await enforceSigning(fleet);
    await fleet.run([...fleet.processes, 'api']);
    await fleet.files({ finalize: 'manual' });
    schedules = new ScheduleClient({ client: fleet.temporal });
    whole = parse(await readFile(fleet.path('inventory.yaml'), 'utf8')) as Inventory;
    ({ secret } = JSON.parse(await cli('token create ann --role admin -o json')) as {
      secret: string;
    });
    await store('a');
  }, timeLimits.journey);

  afterAll(() => fleet.close());

  test('a PUT of a schedule is idempotent, and is refused if the schedule has changed since it was read', async () => {
    const put = (body: object) => change('PUT', 'schedules/fixed', body);
    const vague = await put({ ...fixed, policy: { compact: true, soakSeconds: 'long' } });
    expect(JSON.stringify(vague)).toContain('must be a number');
    expect(await put(fixed)).toMatchObject({ changed: true });
    const read = await show('fixed');
    expect(read.policy).toMatchObject({ soakSeconds: 3600, finalize: 'per-cluster' });
    for (const same of [fixed, read])
      expect(await put(same)).toMatchObject({ changed: false, revision: read.revision });
    const edited = { ...read, when: { cron: ['0 4 2 2 *'] }, overlap: 'buffer-one' };
    expect(await put({ ...edited, timeZone: 'Mars/Base' })).toMatchObject({ status: 400 });
    expect(await put(edited)).toMatchObject({ changed: true });
    expect(await put(edited)).toMatchObject({ changed: false });
    expect(await put(read)).toMatchObject({ status: 412, code: 'schedule.changed' });
    const { next, snapshot, revision } = await show('fixed');
    expect([next[0]?.slice(5, 13), snapshot]).toEqual(['02-02T04', read.snapshot]);
    const rivals = await Promise.all(['x', 'y'].map((note) => put({ ...edited, revision, note })));
    expect(rivals).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ changed: true }),
        expect.objectContaining({ status: 412 }),
      ]),
    );
  });

  test('a schedule that follows the inventory migrates a cluster that is added later, and a schedule that does not is reported as outdated [OPS-11]', async () => {
    await cli(
      `schedule create s --fleet f --every 365d --label env=prod --follow-inventory --allow stop-leader --policy ${fleet.path('policy.yaml')}`,
    );
    await writeFile(fleet.path('later.json'), JSON.stringify(only('b', 'c')));
    await writeFile(fleet.path('keyless.json'), JSON.stringify({ controlDir: fleet.controlDir }));
    const keyless = await runCli(['inventory', 'put', fleet.path('later.json'), '--remove', 'a'], {
      env: { ...fleet.env, QUORUMSHIFT_CONTROL_CONFIG: fleet.path('keyless.json') },
    });
    expect([keyless.code, keyless.stdout.toString()]).toEqual([
      8,
      expect.stringContaining('s stays outdated: it is signed'),
    ]);
    expect(await cli(`inventory put ${fleet.path('later.json')}`)).toContain(
      'it adds b; removes a. Its clusters inherit the overrides stop-leader',
    );
    expect(await auditLines(fleet.controlDir, 'quorumshift/s')).toContainEqual(
      expect.objectContaining({ action: 'schedule.follow', outcome: 'done' }),
    );
    expect(await change('PUT', 'schedules/s', await show('s'))).toMatchObject({ changed: false });
    expect((await show('fixed')).notes?.join()).toContain('inventory adds b, c; removes a');
    expect(await cli('schedule update fixed -o json')).toMatch(/"outdated": ?false/);

    expect((await schedules.start('s')).run).toBe('triggered');
    await fleet.until('f', 'it has soaked', ({ waiting }) => waiting?.kind === 'finalize');
    expect(await change('POST', 'schedules/s/trigger', {})).toMatchObject({ run: 'skipped' });
    await store('c');
    expect(await show('s')).toMatchObject({ paused: true, outdated: false, running: 1 });
    await store('a');
    expect(await show('s')).toMatchObject({ paused: false, note: '', outdated: false });
    await change('POST', 'fleets/f/finalize', {});
    expect(await fleet.outcome('f')).toBe('finalized');
    expect(await fleet.primaries('b')).toEqual(fleet.targets('b'));
  });

  test.runIf(isExhaustive)(
    'an inventory change does not sign a schedule again if it was edited directly in Temporal, or its key was revoked [OPS-11]',
    async () => {
      const replace = async (name: string, more: object): Promise<void> => {
        const { revision = '' } = await schedules.describe(name);
        await schedules.replace({ ...(await schedules.definition(name)), ...more }, { revision });
      };
      const { policy, signed } = await schedules.definition('s');
      await replace('fixed', { followInventory: true });
      await replace('s', { note: 'other', policy: { ...policy, soakSeconds: 7 } });
      expect(await store('a', 'b')).toMatchObject({
        schedules: [{ schedule: 's', problem: expect.stringContaining('another version') }],
      });
      await replace('s', { note: '', policy });

      await cli(`key create next --out ${fleet.path('next')}`);
      await writeFile(
        fleet.path('keys', 'signing.key'),
        await readFile(fleet.path('next', 'signing.key')),
      );
      await cli('key revoke api');
      expect(await store('a', 'b')).toMatchObject({
        schedules: [{ problem: expect.stringContaining('no trusted key') }],
      });
      const moved = await runCli(['inventory', 'update', '--api', fleet.apiUrl], {
        env: { ...fleet.env, QUORUMSHIFT_API_TOKEN: secret },
      });
      expect([moved.code, moved.stdout.toString()]).toEqual([
        8,
        expect.stringContaining('s stays outdated'),
      ]);
      const update = (body: object) => change('POST', 'schedules/s/update', body);
      expect(await update({})).toMatchObject({ code: 'schedule.not-updated' });
      expect((await schedules.definition('s')).signed).toEqual(signed);
      expect(await update({ fleet: 'f', policy, selection: {} })).toMatchObject({ changed: true });
      expect(await store('a')).toMatchObject({ schedules: [{ change: 'removes b' }] });
    },
  );

  test.runIf(isExhaustive)(
    'an update makes a schedule from an earlier release follow the inventory',
    async () => {
      await schedules.create({
        ...(await schedules.definition('s')),
        schedule: 'old',
        followInventory: false,
      });
      const body = { followInventory: true, selection: { labels: { env: 'prod' } } };
      expect(await change('POST', 'schedules/old/update', body)).toMatchObject({ changed: true });
      await schedules.delete('s');
      expect(await store('a', 'b', 'c')).toMatchObject({
        schedules: [{ schedule: 'old', change: 'adds b' }],
      });
    },
  );

  test.runIf(isExhaustive)(
    'reordering the inventory reorders the clusters of a schedule that follows it, and keeps its pause [OPS-11]',
    async () => {
      await schedules.pause('old', 'holidays');
      expect(await store('b', 'a', 'c')).toMatchObject({
        difference: { changed: [], reordered: ['b', 'a'] },
        schedules: [{ schedule: 'old', change: 'reorders b, a', problem: null }],
      });
      expect(await show('old')).toMatchObject({ paused: true, note: 'holidays', outdated: false });
      await writeFile(fleet.path('later.json'), JSON.stringify(only('c', 'b', 'a')));
      // The schedule's own clusters keep their order.
      expect(await cli(`inventory put ${fleet.path('later.json')}`)).toMatch(
        /reordered c, b, a\n$/,
      );
    },
  );
});
