/** Runs every command against real machines, as an operator who can reach only the API. */
import { readFile, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { HttpControlPlane } from '../../../client/http/http-control-plane.ts';
import type { ClusterReportSeen } from '../../../client/temporal/cluster-client.ts';
import { roles, type Role } from '../../../control/store/token-table.ts';
import { exitCodes } from '../../../core/error-registry.ts';
import { runCli, type CliResult } from '../../cli/run-cli.ts';
import { freePort } from '../../setup/free-ports.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/migration-environment.ts';
import { FleetEnvironment } from './fleet-environment.ts';
import { printedLift } from '../support/advised-resume.ts';

const long = { timeout: timeLimits.journey };

/** Nothing listens on this port. */
const nobodysPort = await freePort();

describe.skipIf(missing('temporal'))('commands through the API', () => {
  let environment: FleetEnvironment;
  let policy: string[];
  const tokens = new Map<Role, string>();
  /** Ends the watches, which would otherwise outlive the tests if their runs do not end. */
  const ended = new AbortController();

  beforeAll(async () => {
    environment = await FleetEnvironment.create({ machines: 1, clusters: ['a', 'b'] });
    await environment.run([...environment.processes, 'api']);
    const made = roles.map(async (role) => {
      const text = await environment.cli('token', 'create', role, '--role', role, '-o', 'json');
      tokens.set(role, (JSON.parse(text) as { readonly secret: string }).secret);
    });
    await Promise.all(made);
    const given = await environment.files({ approval: 'per-cluster', finalize: 'manual' });
    policy = ['--policy', given.at(-1) ?? ''];
  });

  afterAll(async () => {
    ended.abort();
    await environment.close();
  });

  /** Runs a command through the API in this role, with no access to Temporal or the store. */
  async function as(role: Role, ...args: readonly string[]): Promise<CliResult & { text: string }> {
    const answer = await runCli(args, {
      signal: ended.signal,
      env: {
        TEMPORAL_ADDRESS: `127.0.0.1:${nobodysPort}`,
        QUORUMSHIFT_CONTROL_DIR: environment.path('nowhere'),
        QUORUMSHIFT_API: environment.apiUrl,
        QUORUMSHIFT_API_TOKEN: tokens.get(role) ?? '',
      },
    });
    return { ...answer, text: answer.stdout.toString('utf8') };
  }

  async function json(role: Role, ...args: readonly string[]): Promise<unknown> {
    const { code, stderr, text } = await as(role, ...args, '-o', 'json');
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    return JSON.parse(text);
  }

  const statusOf = async (cluster: string) =>
    (await json('view', 'cluster', 'status', cluster)) as ClusterReportSeen;

  const waits = (cluster: string, kind: string) =>
    eventually(
      `cluster ${cluster} waits: ${kind}`,
      async () => {
        // The status may not exist yet, because a fleet starts its cluster a moment later.
        const seen = await environment.clusters.status(cluster).catch(() => null);
        return seen?.status?.waiting?.kind === kind;
      },
      { limitMs: timeLimits.journey },
    );

  test('a plan needs a stored inventory, which a given file must match', long, async () => {
    const none = await as('operate', 'cluster', 'plan', 'a', ...policy);
    expect(none.code).toBe(2);
    const file = environment.path('inventory.yaml');
    const declared = await readFile(file, 'utf8');
    expect((await as('approve', 'inventory', 'put', file)).stderr).toContain('error [auth.role]');
    const difference = { added: ['a', 'b'], removed: [], changed: [] };
    expect(await json('admin', 'inventory', 'put', file, '--dry-run')).toMatchObject({
      ...{ t: 'inventory-put', revision: null, difference },
    });
    const put = await json('admin', 'inventory', 'put', file);
    expect(put).toMatchObject({ revision: { revision: 1 }, difference });
    const { differences } = (await json('operate', 'inventory', 'diff')) as {
      differences: { kind: string }[];
    };
    // The agents have no records yet, and a missing record does not contradict the inventory.
    expect(differences.map(({ kind }) => kind)).toEqual(
      Array.from({ length: 6 }, () => 'no-record'),
    );
    expect(await json('operate', 'inventory', 'diff', file)).toMatchObject({ differences });
    const trail = ['audit', 'list', '--action', 'inventory.put', '--limit', '1'];
    const { lines } = (await json('view', ...trail)) as { lines: { subject: string }[] };
    expect(lines).toEqual([expect.objectContaining({ subject: 'inventory', role: 'admin' })]);
    const same = ['--inventory', file];
    expect(await json('operate', 'cluster', 'plan', 'a', ...policy, ...same)).toMatchObject({
      t: 'plan',
      cluster: 'a',
      order: ['n2', 'n3', 'n1'],
      refusals: [],
    });
    const other = environment.path('other.yaml');
    await writeFile(other, declared.replaceAll('b-n2', 'b-n9'));
    const differing = ['--inventory', other];
    const refused = await as('operate', 'fleet', 'plan', 'f', ...policy, ...differing);
    expect(refused.code).toBe(2);
    expect(refused.stderr).toContain('error [rollout.invalid]');
    expect(refused.stderr).toMatch(/current inventory in b;/);
    // A plan for a cluster that does not differ is accepted.
    const plan = await json('operate', 'fleet', 'plan', 'f', ...policy, '--clusters', 'a');
    expect(plan).toMatchObject({ clusters: [{ cluster: 'a', members: 3, refusals: [] }] });
  });

  test(
    'commands through the API start, watch and steer a cluster’s rollout, and are refused if the token’s role is too low',
    long,
    async () => {
      const start = ['cluster', 'start', 'a', ...policy, '--id', 'r1'];
      const asked = await environment.files({ approval: 'none' });
      const alone = ['cluster', 'start', 'a', '--policy', asked.at(-1) ?? ''];
      const unapproved = await as('operate', ...alone);
      expect(unapproved.code).toBe(3);
      expect(unapproved.stderr).toContain('error [auth.approval]');
      expect(unapproved.stderr).toContain('what to do: Use a token with that role');
      await environment.files({ approval: 'per-cluster', finalize: 'manual' });
      const started = { t: 'started', cluster: 'a', rolloutId: 'r1', workflowId: 'cluster/a' };
      expect(await json('operate', ...start)).toEqual({ ...started, fresh: true });
      expect(await json('operate', ...start)).toEqual({ ...started, fresh: false });
      const watched = as('view', 'cluster', 'status', '-w', 'a', '-o', 'jsonl');

      await waits('a', 'approval');
      expect((await as('view', 'cluster', 'pause', 'a')).stderr).toContain('error [auth.role]');
      const paused = await as('operate', 'cluster', 'pause', 'a');
      expect(paused.text).toBe(
        'accepted; it is paused: "quorumshift cluster status a" says why, and how to continue\n',
      );
      expect((await statusOf('a')).status?.paused).toBe(true);
      expect(await json('operate', 'cluster', 'throttle', 'a', '500MiB')).toMatchObject({
        t: 'accepted',
        fresh: true,
      });
      const lift = printedLift((await as('view', 'cluster', 'status', 'a')).text);
      const allowing = [...lift, '--allow', 'missing-file'];
      expect((await as('operate', ...allowing)).stderr).toContain('error [auth.role]');
      await json('approve', ...allowing);
      expect((await as('operate', 'cluster', 'approve', 'a')).code).toBe(3);
      // The API reports the same rollout as Temporal.
      const [seen, straight] = [await statusOf('a'), await environment.clusters.status('a')];
      expect(seen.status?.rollout).toEqual(JSON.parse(JSON.stringify(straight.status?.rollout)));
      expect(seen.status?.rollout.requestedBy).toMatch(/^operate \(token /);
      await json('approve', 'cluster', 'approve', 'a');
      await waits('a', 'finalize');
      const late = await as('approve', 'cluster', 'skip', 'a', 'n1');
      expect(late.code).toBe(3);
      expect(late.stderr).toContain('error [rollout.illegal-action]');
      await json('approve', 'cluster', 'finalize', 'a', '--yes');
      const { code, text } = await watched;
      expect(code).toBe(0);
      expect(text.trim().split('\n').at(-1)).toContain('"outcome":"finalized"');
      expect(await environment.primaries('a')).toEqual(environment.targets('a'));
      // The members have moved from the inventory's sources to their targets, so no work is left.
      const clusterPlan = await as('operate', 'cluster', 'plan', 'a', ...policy);
      expect(clusterPlan).toMatchObject({
        code: 0,
        text: expect.stringContaining('at its target'),
      });
      const fleetPlan = await as('operate', 'fleet', 'plan', 'f', '--clusters', 'a', ...policy);
      expect(fleetPlan.code).toBe(0);
      const listed = await eventually('visibility to have it', async () => {
        const runs = (await json('view', 'cluster', 'list')) as { readonly run: string }[];
        return runs.some(({ run }) => run === 'completed') && runs;
      });
      expect(listed).toMatchObject([{ cluster: 'a', rolloutId: 'r1' }]);
    },
  );

  test(
    'commands through the API start a fleet from the stored inventory, show it as a tree, stop it, and roll it back',
    long,
    async () => {
      const started = await json('operate', 'fleet', 'start', 'f', ...policy, '--clusters', 'b');
      expect(started).toMatchObject({
        t: 'started',
        fleet: 'f',
        fresh: true,
        snapshot: expect.any(String),
      });
      await waits('b', 'approval');
      const tree = await as('view', 'fleet', 'status', 'f');
      expect(tree.text).toMatch(/1 cluster: 1 in progress/);
      expect(tree.text).toMatch(/n1 on m\d: /);
      const members = ['pending', 'pending', 'pending'].map((state) => ({
        headline: { state },
      }));
      expect(await json('view', 'fleet', 'status', 'f')).toMatchObject({
        summary: { from: 'rocksdb', waves: [{ clusters: [{ cluster: 'b', members }] }] },
      });
      expect(await json('operate', 'fleet', 'stop', 'f', '--reason', 'page')).toMatchObject({
        t: 'accepted',
      });
      await environment.until('f', 'it is stopped', ({ stage }) => stage === 'stopped');
      expect((await as('operate', 'fleet', 'rollback', 'f')).code).toBe(3);
      const watched = as('view', 'fleet', 'status', '-w', 'f');
      await json('approve', 'fleet', 'rollback', 'f', '--reason', 'another day');
      // A stopped fleet takes no step, even of a rollback, until it is resumed.
      const lift = printedLift((await as('view', 'fleet', 'status', 'f')).text);
      await json('approve', ...lift, '--allow', 'missing-file');
      expect(await environment.outcome('f')).toBe('rolled-back');
      expect(await watched).toMatchObject({
        code: exitCodes.rolledBack,
        text: expect.stringMatching(/outcome +rolled-back/),
      });
      expect(await json('view', 'fleet', 'list', '--limit', '1')).toMatchObject([{ fleet: 'f' }]);
    },
  );

  test('an admin, but not an approver, can create and steer a schedule', long, async () => {
    const times = ['--fleet', 'g', '--cron', '0 4 29 feb *'];
    const create = ['schedule', 'create', 's', ...policy, ...times];
    expect((await as('approve', ...create)).stderr).toContain('error [auth.role]');
    const made = await json('admin', ...create, '--note', 'a drill');
    expect(made).toMatchObject({ t: 'created', schedule: 's', fleet: 'g', note: 'a drill' });
    expect((await as('admin', ...create)).stderr).toContain('error [schedule.exists]');
    await json('admin', 'schedule', 'pause', 's');
    await expect
      .poll(async () => (await as('view', 'schedule', 'list')).text)
      .toMatch(/^s +g +paused/);
    await json('admin', 'schedule', 'resume', 's');
    expect(await json('view', 'schedule', 'show', 's')).toMatchObject({ paused: false });
    expect((await as('admin', 'schedule', 'delete', 's')).text).toBe('deleted schedule s\n');
    expect((await as('view', 'schedule', 'show', 's')).code).toBe(3);
  });

  test('a command reports an unreachable API or an invalid URL, and asks for --inventory if no API is set', async () => {
    const away = ['cluster', 'status', 'a', '--api', `http://127.0.0.1:${nobodysPort}`];
    expect((await as('view', ...away)).stderr).toContain('error [api.unreachable]');
    const wrong = await as('view', 'fleet', 'list', '--api', 'nonsense');
    expect(wrong.stderr).toContain('error [usage.invalid]');
    const none = await as('view', 'cluster', 'plan', 'a', ...policy, '--api', '');
    expect(none.stderr).toContain('--inventory is required');
  });

  test('the HTTP client’s watch of a finished fleet ends after one report, and an unknown cluster gives a typed error', async () => {
    const plane = new HttpControlPlane({
      url: environment.apiUrl,
      token: tokens.get('view') ?? '',
    });
    const reports = plane.fleets.watch('f', { intervalMs: 1 });
    expect((await reports.next()).value).toMatchObject({ fleet: 'f', run: 'completed' });
    expect((await reports.next()).done).toBe(true);
    await expect(plane.clusters.status('nobody')).rejects.toMatchObject({
      code: 'rollout.not-found',
    });
  });
});
