/** `resume` on a real server whose database is lost, with signed orders, roles and the page. */
import { randomUUID } from 'node:crypto';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { storeDecisions } from '../../../control/runs/stored-decisions.ts';
import { decisionOf, liftOf } from '../../../core/decisions/decision.ts';
import { runCli } from '../../cli/run-cli.ts';
import { TwoTeams, type Caller } from '../../api/two-teams.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { TestBrowser } from '../../web/browser.ts';
import { eventually } from '../support/eventually.ts';
import { printedLift } from '../support/advised-resume.ts';

describe.skipIf(missing('temporal'))(
  'interrupted runs [OPS-16]',
  { timeout: timeLimits.journey },
  () => {
    let teams: TwoTeams;
    let [operator, approver, team]: Caller[] = [];
    let policy: object;

    beforeAll(async () => {
      teams = await TwoTeams.start();
      await teams.storeInventory();
      [operator, approver] = [
        await teams.token('operate', null),
        await teams.token('approve', null),
      ];
      team = await teams.token('operate', { team: 'a' });
      policy = { ...teams.policy, soakSeconds: 3_600, replica: { probeEverySeconds: null } };
    });

    afterAll(() => teams.close());

    /** The result of a change, or the status and the text of its refusal. */
    async function post(
      caller: Caller | undefined,
      path: string,
      body: object = {},
    ): Promise<unknown> {
      const { status, body: answer } = await teams.call(caller ?? {}, `POST /v1/${path}`, body);
      return status === 202 ? answer['result'] : `${status} ${String(answer['detail'])}`;
    }

    /** Runs a command through the API as this caller, or else through Temporal with the key. */
    async function said(caller: Caller | undefined, command: string): Promise<string> {
      const { fleet } = teams;
      const token = caller?.['authorization']?.slice('Bearer '.length);
      const env =
        token === undefined
          ? { ...fleet.env, QUORUMSHIFT_KEY_DIR: fleet.path('keys') }
          : { QUORUMSHIFT_API: fleet.apiUrl, QUORUMSHIFT_API_TOKEN: token, NO_COLOR: '1' };
      const { code, stdout, stderr } = await runCli(command.split(' '), { env });
      return `${code} ${stdout.toString('utf8')}${stderr}`;
    }

    const waits = (cluster: string, kind: string) =>
      teams.fleet.untilCluster(cluster, kind, ({ waiting }) => waiting?.kind === kind);

    test('after Temporal’s database is lost, runs are resumed by name, and keep their pauses, stops and approvals', async () => {
      const { fleet } = teams;
      const orders = { cluster: 'orders', rolloutId: 'own', policy };
      await post(team, 'clusters', orders);
      await post(approver, 'fleets', {
        fleet: 'f',
        rolloutId: 'r',
        policy,
        selection: { clusters: ['billing'] },
      });
      await post(approver, 'migrations', { ...teams.migration('idle', 'n2'), migrationId: 'one' });
      await Promise.all([waits('orders', 'approval'), waits('billing', 'approval')]);
      await post(approver, 'clusters/orders/approve');
      await waits('orders', 'soak');
      const single = { cluster: 'idle', member: 'n2' };
      await fleet.untilReplica(
        single,
        'its cutover',
        ({ waiting }) => waiting?.kind === 'approval',
      );
      expect(await said(undefined, 'cluster pause orders --reason incident')).toMatch(
        /^0 accepted/,
      );
      await post(operator, 'fleets/f/stop', { reason: 'errors' });
      await post(operator, 'migrations/idle/n2/pause', { reason: 'later' });

      await fleet.killAll();
      await fleet.restartServer({ emptied: true });
      await fleet.run([...fleet.processes, 'api']);
      expect(await said(undefined, 'status idle/n2')).toMatch(
        /^0 .*interrupted.*idle\/n2 is down.*paused it: later.*quorumshift resume idle\/n2/s,
      );
      expect(await said(operator, 'fleet status f')).toMatch(
        /interrupted.*no node down.*stopped it: errors.*next +quorumshift fleet resume f/s,
      );
      const orphans = await said(operator, 'orphans');
      for (const line of [
        /^8 name /,
        /^cluster orders +own +lost/m,
        /^fleet f +r +lost/m,
        /^idle\/n2 .*--resume$/m,
        /^idle\/n2: idle\/n2 is down.*paused it: later/m,
        /^fleet f: .*stopped it: errors/m,
        /^orders\/n2 .*quorumshift cluster resume orders --if-interrupted$/m,
      ])
        expect(orphans, orphans).toMatch(line);

      const changed = (more: object) =>
        post(operator, 'clusters', { ...orders, policy: { ...policy, ...more } });
      expect(await changed({ soakSeconds: 1_800 })).toMatch(
        /^409 .*policy.soakSeconds was 3600, and is now 1800/,
      );
      expect(await changed({ finalize: 'per-cluster' })).toMatch(
        /^409 .*policy.finalize was "manual"/,
      );
      const claimed = { cluster: 'shared', rolloutId: 's20990101T000000Z', policy };
      expect(await post(operator, 'clusters', claimed)).toMatch(
        /^409 .*reserved for the run of a schedule/,
      );

      const retried = { ...team, 'idempotency-key': randomUUID() };
      const hold = { kind: 'paused', reason: 'incident' };
      expect(await post(retried, 'clusters/orders/resume')).toMatchObject({ continued: { hold } });
      await post(retried, 'clusters/orders/resume');
      await waits('orders', 'paused');
      expect(await said(team, 'cluster status orders')).toContain('paused it: incident');
      expect(
        await said(await teams.token('approve', { team: 'b' }), 'cluster resume billing'),
      ).toMatch(/^3 .*limited/s);
      expect(await said(undefined, 'cluster resume billing')).toMatch(
        /^8 continued fleet f.*still stopped/s,
      );
      expect(await said(operator, 'fleet resume f --if-interrupted')).toMatch(
        /^0 changed nothing.*still stopped/s,
      );
      // The stopped fleet has not started its cluster again.
      expect(await said(operator, 'orphans --resume')).toMatch(
        /^8 .*cluster billing .*--lift .*idle\/n2 .*resumed/s,
      );
      await fleet.untilReplica(single, 'its pause', ({ heldBy }) => heldBy?.reason === 'later');

      const held = await said(team, 'cluster resume orders');
      expect(held).toMatch(/^8 accepted\nstill paused: .*incident/);
      expect(await said(team, printedLift(held).join(' '))).toMatch(/^0 accepted\nlifted/);
      await waits('orders', 'soak');
      await fleet.until('f', 'it is stopped', ({ stage }) => stage === 'stopped');
      expect(await post(operator, 'fleets/f/resume', { lift: [] })).toMatch(
        /^409 .*stopped it: errors/,
      );
      const [lift = ''] =
        /fleet resume f --lift \w+/.exec(await said(operator, 'fleet status f')) ?? [];
      expect(await said(operator, lift)).toMatch(/^0 accepted\nlifted: .* stopped fleet f: errors/);
      await waits('billing', 'approval');
      // The machine takes the replica only with the order that was stored.
      await post(approver, 'clusters/billing/approve');
      await waits('billing', 'soak');
    });

    test('continuing an abandoned run needs the role approve, whether by a resume or by a new start [AUTH-1]', async () => {
      const { fleet } = teams;
      await post(approver, 'clusters/billing/abandon', { reason: 'enough' });
      await fleet.until('f', 'it has failed', ({ counts }) => counts.failed === 1);
      await post(operator, 'fleets/f/resume');
      expect(await post(operator, 'clusters/billing/resume')).toMatch(/^403 .*abandoned/);
      const refusal = /^403 Cannot continue cluster orders, because it was abandoned/;
      // A workflow records its abandon before it ends, and a start would wait for that end.
      const run = { subject: 'cluster/orders', id: 'own' };
      const recorded = decisionOf('abandoned', run.subject, { by: 'ann', operationId: 'early' });
      await storeDecisions(teams.store, run, [recorded]);
      expect(
        await post(operator, 'clusters', { cluster: 'orders', rolloutId: 'own', policy }),
      ).toMatch(refusal);
      await storeDecisions(teams.store, run, liftOf(run.subject, [recorded.id], recorded));
      await post(approver, 'clusters/orders/abandon', { reason: 'enough' });
      await fleet.clusters.result('orders');
      expect(await post(operator, 'clusters/orders/resume')).toMatch(refusal);
      expect(
        await post(operator, 'clusters', { cluster: 'orders', rolloutId: 'own', policy }),
      ).toMatch(refusal);
      await post(approver, 'migrations/idle/n2/abandon', { reason: 'enough' });
      await fleet.migrations.result({ cluster: 'idle', member: 'n2' });
      expect(await post(operator, 'migrations/idle/n2/resume')).toMatch(/^403 .*abandoned/);
      const again = { ...teams.migration('idle', 'n2'), migrationId: 'one' };
      expect(await post(operator, 'migrations', again)).toMatch(/^403 .*abandoned/);
      const [, lift] = /^10 .*(--lift \w{8})/.exec(await said(approver, 'resume idle/n2')) ?? [];
      expect(await said(approver, `resume idle/n2 ${lift} --allow low-space`)).toMatch(
        /^0 continued idle\/n2/,
      );
    });

    test('a resume refuses to sign a rollout again if its input was altered in the control store [OPS-8]', async () => {
      const refusal = await said(approver, 'cluster resume orders');
      const [, lift] = /^10 .*(--lift \w{8})/.exec(refusal) ?? [];
      expect(await said(approver, `cluster resume orders ${lift}`)).toMatch(/^0 continued/);
      await waits('orders', 'soak');
      await teams.fleet.workflow('cluster/orders').terminate('test');
      const { runs } = teams.store;
      const kept = await runs.get({ subject: 'cluster/orders', id: 'own' });
      if (kept?.run?.kind !== 'cluster') throw new Error('the rollout is not stored');
      const { run, version } = kept;
      const input = { ...run.input, policy: { ...run.input.policy, approval: 'none' } } as const;
      await runs.put({ ...kept, version: version + 1, run: { ...run, input } });
      expect(await said(approver, 'cluster resume orders')).toMatch(
        /^3 .*no trusted key has signed.*cluster start/s,
      );
      expect(
        await post(approver, 'clusters', { cluster: 'orders', rolloutId: 'own', policy }),
      ).toMatchObject({ fresh: true });
      await waits('orders', 'soak');
    });

    test.skipIf(missing('chromium'))('the web page resumes an interrupted rollout', async () => {
      const { fleet } = teams;
      await fleet.workflow('cluster/orders').terminate('test');
      const browser = await TestBrowser.start();
      onTestFinished(() => browser.close());
      const token = operator?.['authorization']?.slice('Bearer '.length) ?? '';
      const page = await browser.open(`${fleet.apiUrl}/#token=${token}`);
      await page.getByRole('link', { name: 'cluster orders', exact: true }).first().click();
      await page.getByText('its workflow was terminated').waitFor();
      await page.getByRole('button', { name: 'Resume' }).click();
      // A colleague resumes the rollout first, and then pauses it.
      await post(operator, 'clusters/orders/resume');
      await post(operator, 'clusters/orders/pause', { reason: 'a disk' });
      await page.locator('dialog').getByRole('button', { name: 'Resume' }).click();
      await page.getByText('paused it: a disk').waitFor();
      await page.getByRole('button', { name: 'Resume' }).click();
      await page.locator('dialog').getByText('lifts only this').waitFor();
      await page.locator('dialog').getByRole('button', { name: 'Resume' }).click();
      await page.getByRole('button', { name: 'Pause' }).waitFor();
      await eventually(
        'it runs',
        async () => (await fleet.clusters.status('orders')).run === 'running',
      );
      expect(browser.complaints).toEqual([]);
    });
  },
);
