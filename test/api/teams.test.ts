/** Two teams use a real API, with signing, as docs/operate/security.md sets them up. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { runCli } from '../cli/run-cli.ts';
import { postgresStores } from '../control/open-store.ts';
import { earlierRelease } from '../setup/earlier-release.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { TestBrowser } from '../web/browser.ts';
import { TwoTeams, type Caller } from './two-teams.ts';

const reason = { reason: 'test' };

describe.skipIf(missing('temporal'))('two teams', { timeout: timeLimits.journey }, () => {
  const postgres = postgresStores();
  let teams: TwoTeams;
  let a: Caller;
  let admin: Caller;
  let secret = '';

  beforeAll(async () => {
    teams = await TwoTeams.start();
    a = await teams.token('approve', { team: 'a' });
    admin = await teams.token('admin', null);
  });

  afterAll(() => teams.close());

  async function done(caller: Caller, path: string, body: object = reason): Promise<unknown> {
    const answer = await teams.call(caller, `POST /v1/${path}`, body);
    expect(answer.body).toMatchObject({ state: 'done' });
    return answer.body['result'];
  }

  async function refused(caller: Caller, path: string, body: object = reason): Promise<unknown> {
    const answer = await teams.call(caller, `POST /v1/${path}`, body);
    expect(answer).toMatchObject({ status: 403 });
    return answer.body['detail'];
  }

  async function undecided(caller: Caller, path: string, body: object = reason): Promise<void> {
    expect(await teams.call(caller, `POST /v1/${path}`, body)).toMatchObject({
      status: 503,
      body: { code: 'auth.undecided', detail: expect.stringContaining('did not answer') },
    });
  }

  function untilWaiting(cluster: string, kind: string): Promise<unknown> {
    return teams.fleet.untilCluster(cluster, kind, ({ waiting }) => waiting?.kind === kind);
  }

  test('the commands in the security guide set up two teams, and succeed or fail as documented', async () => {
    const { fleet } = teams;
    await fleet.files(teams.policy);
    const page = await readFile('docs/operate/security.md', 'utf8');
    let shown = '';
    for (const [, block = ''] of page.matchAll(/^```sh\n([^]*?)\n```/gm)) {
      const env =
        secret === ''
          ? fleet.env
          : { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: secret };
      for (const line of block.split('\n')) {
        const [command = '', refusal] = line.split(' # refused: ');
        const words = command
          .split(' ')
          .map((word) => (word.endsWith('.yaml') ? fleet.path(word) : word));
        const { code, stdout, stderr } = await runCli(words.slice(1), { env });
        expect(code === 0, stderr).toBe(refusal === undefined);
        expect(stderr).toContain(refusal ?? '');
        shown += stdout.toString('utf8');
      }
      secret = /qs_\S+/.exec(shown)?.[0] ?? '';
    }
    expect(shown).toMatch(/^team-b +approve .* team=b$/m);
    expect(shown).toMatch(/request\.refused +cluster\/billing/);
    await untilWaiting('orders', 'approval');
  });

  test('while a fleet rollout includes a team’s cluster, the team may only pause it and roll it back', async () => {
    const b = teams.user('second', 'b');
    const { policy } = teams;
    // Otherwise the shared process refuses the rollback.
    await teams.label('shared', { team: 'b' });
    await teams.storeInventory();
    await done(admin, 'fleets', {
      fleet: 'f',
      rolloutId: 'r',
      policy,
      selection: { clusters: ['billing', 'idle'] },
    });
    await untilWaiting('billing', 'approval');
    await done(admin, 'fleets/f/stop');
    for (const [path, body] of [
      ['clusters/billing/resume', reason],
      ['clusters/billing/approve', reason],
      ['clusters/billing/abandon', reason],
      ['migrations/billing/n2/resume', reason],
      ['migrations', teams.migration('billing', 'n3')],
    ] as const) {
      expect(await refused(b, path, body)).toContain('a run of fleet f');
    }
    const { body } = await teams.call(b, 'GET /v1/identity?subject=billing');
    expect(body).toMatchObject({
      grants: [{ labels: { team: 'b' } }],
      permitted: ['pause', 'rollback'],
    });
    await done(b, 'clusters/billing/pause');
    await done(b, 'clusters/billing/rollback');
    // Its other two members were on their targets from the start.
    expect(await teams.fleet.clusters.result('billing')).toMatchObject({ outcome: 'partly' });
    expect(await refused(b, 'clusters', { cluster: 'billing', rolloutId: 'r', policy })).toContain(
      'fleet f',
    );
    await done(admin, 'fleets/f/abandon');
    await teams.fleet.outcome('f');
    await done(b, 'clusters', { cluster: 'billing', rolloutId: 'own', policy });
    await teams.label('shared', { team: 'a' });
    await teams.storeInventory();
    expect(await refused(b, 'clusters/billing/approve')).toContain('also stops a member of shared');
  });

  test.skipIf(missing('chromium'))('the page offers a team only its own clusters', async () => {
    const browser = await TestBrowser.start();
    onTestFinished(() => browser.close());
    const { apiUrl } = teams.fleet;
    const page = await browser.open(`${apiUrl}/#token=${secret}`);
    await page.getByText('approve for team=a').waitFor();
    await page.getByRole('link', { name: 'Plan a migration' }).click();
    await page.getByRole('button', { name: 'Run the checks' }).waitFor();
    const offered = await page.locator('form').innerText();
    expect(offered).toContain('orders');
    expect(offered).not.toMatch(/billing|Fleet|Schedule/);
    await page.goto(`${apiUrl}/#/clusters/billing`);
    await page.getByText(/which does not allow .*Pause.* here/).waitFor();
    expect(await page.locator('.actions button:enabled').count()).toBe(0);
    await page.goto(`${apiUrl}/#/clusters/orders`);
    await page.locator('.actions button:enabled', { hasText: 'Approve' }).waitFor();
    expect(browser.complaints).toEqual([]);
  });

  test('a user’s two grants do not combine into more rights, and the audit log names the user', async () => {
    const both = teams.user('first', 'a,b');
    expect(await refused(both, 'plans', teams.migration('shared', 'n1'))).toContain(
      'member of billing',
    );
    const oncall = teams.user('first', 'b,oncall');
    await done(oncall, 'clusters/orders/throttle', { bytesPerSecond: null });
    expect(await refused(oncall, 'clusters/orders/approve')).toContain('labels team=b');
    const unasked = { ...teams.policy, approval: 'none' };
    expect(await refused(oncall, 'clusters', { cluster: 'idle', policy: unasked })).toContain(
      'team=b',
    );
    expect(await refused(oncall, 'fleets', { fleet: 'g', policy: unasked })).toContain(
      'without labels',
    );
    const { body } = await teams.call(a, 'GET /v1/audit?by=first&action=cluster.throttle');
    expect(body['items']).toMatchObject([{ role: 'operate' }, { role: 'operate' }]);
  });

  test('after a team has migrated its cluster, the next migration starts from the new location', async () => {
    const { fleet } = teams;
    await done(a, 'clusters/orders/approve');
    await untilWaiting('orders', 'finalize');
    await done(a, 'clusters/orders/finalize');
    await fleet.clusters.result('orders');
    const replica = { cluster: 'orders', member: 'n2' };
    for (const [migrationId, caller] of Object.entries({ a, admin })) {
      const target = `${fleet.target('orders', 'n2')}-${migrationId}`;
      const body = { replica, migrationId, target, policy: { finalize: 'auto' } };
      expect(await done(caller, 'migrations', body)).toMatchObject({ fresh: true });
      expect(await fleet.migrations.result(replica)).toMatchObject({ outcome: 'finalized' });
      expect(await fleet.primaries('orders')).toEqual([target]);
      expect(await done(caller, 'migrations', body)).toMatchObject({ fresh: false });
    }
    const elsewhere = { ...teams.migration('orders', 'n1'), host: 'm2' };
    expect(await teams.call(admin, 'POST /v1/plans', elsewhere)).toMatchObject({
      status: 400,
      body: { errors: [{ pointer: '/source' }] },
    });
  });

  test('a team cannot reach another team’s storage by naming it as a source or target', async () => {
    const { fleet } = teams;
    const [theirs = ''] = fleet.sources('billing');
    const own = teams.migration('idle', 'n1');
    for (const path of ['plans', 'migrations']) {
      expect(await refused(a, path, { ...own, host: 'm2' })).toContain('omit "host"');
      expect(await refused(a, path, { ...own, source: theirs })).toContain('omit "source"');
      expect(await refused(a, path, { ...own, target: `${theirs}/x` })).toContain('billing/n2');
    }
    const policy = { ...teams.policy, target: `${theirs}/{member}` };
    expect(await refused(a, 'clusters', { cluster: 'idle', policy })).toContain('billing/n2');
    const replica = { cluster: 'idle', member: 'n1' };
    await done(admin, 'migrations', { ...own, source: theirs });
    await fleet.untilReplica(replica, 'approval', ({ waiting }) => waiting?.kind === 'approval');
    expect(await refused(a, 'migrations/idle/n1/pause')).toContain('billing/n2');
    await done(admin, 'migrations/idle/n1/abandon');
    await fleet.migrations.result(replica);
    expect(await refused(a, 'migrations/idle/n1/resume-from-record')).toContain('billing/n2');
  });

  test('the role operate cannot start a migration that bypasses approval or overrides a check', async () => {
    const operator = await teams.token('operate', null);
    const own = teams.migration('shared', 'n2');
    const upgrade = { ...own, mode: 'binary', target: teams.fleet.sources('shared')[1] };
    expect(await refused(operator, 'migrations', upgrade)).toContain('starting also approves');
    expect(JSON.stringify(await done(operator, 'plans', upgrade))).toContain(
      'counts as the approval',
    );
    expect(await refused(operator, 'migrations', { ...own, standalone: { note: '' } })).toContain(
      'overrides',
    );
  });

  test('while the agent is down, a team can only pause, or repeat a request that has succeeded', async () => {
    const replica = { cluster: 'shared', member: 'n2' };
    const body = teams.migration('shared', 'n2');
    const once = { ...a, 'idempotency-key': 'once' };
    const started = await done(once, 'migrations', body);
    await teams.fleet.untilReplica(
      replica,
      'approval',
      ({ waiting }) => waiting?.kind === 'approval',
    );
    await teams.fleet.kill('m1');
    expect(await done(once, 'migrations', body)).toEqual(started);
    await undecided(once, 'migrations', teams.migration('shared', 'n3'));
    // The node is stopped, and its agent cannot confirm the pause.
    const paused = await teams.call(a, 'POST /v1/migrations/shared/n2/pause', reason);
    expect(paused.body).toMatchObject({ code: 'hold.not-on-machine' });
    await teams.fleet.untilReplica(replica, 'its pause', (status) => status.paused);
    await undecided(a, 'migrations/shared/n2/resume');
  });

  test.skipIf(missing('postgres'))(
    'release 0.10.0 on the same PostgreSQL store rejects a token that is limited to a team [AUTH-3]',
    async () => {
      const module = join(
        await earlierRelease('3cb28c4'),
        '../../dist/control/store/control-store.js',
      );
      const earlier: { openControlStore: typeof openControlStore } = await import(
        pathToFileURL(module).href
      );
      const url = await (await postgres.server()).createDatabase('shared');
      const old = await earlier.openControlStore({
        controlDir: teams.fleet.path('old'),
        postgres: { url },
      });
      onTestFinished(() => old.close());
      const store = await openControlStore({
        controlDir: teams.fleet.path('new'),
        postgres: { url },
      });
      onTestFinished(() => store.close());
      const given = { role: 'approve', createdBy: 'test', expiresAt: null } as const;
      const unlimited = await store.tokens.create({ ...given, name: 'all' });
      const limited = await store.tokens.create({ ...given, name: 'a', labels: { team: 'a' } });
      expect(await old.tokens.verify(unlimited.secret)).toMatchObject({ name: 'all' });
      expect(await old.tokens.verify(limited.secret)).toBeNull();
      expect(await old.tokens.verify(limited.secret.replace('limited_', ''))).toBeNull();
    },
  );
});
