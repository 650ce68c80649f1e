/** Workflows whose history no control worker can replay. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { StuckWorkflows } from '../../../cli/migrate/stuck-workflows.ts';
import { runCli } from '../../cli/run-cli.ts';
import { auditLines } from '../../setup/audit-lines.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { breakHistories } from '../support/break-history.ts';
import { eventually } from '../support/eventually.ts';
import { FleetEnvironment } from './fleet-environment.ts';

const long = { timeout: timeLimits.journey };
const clusters = ['broken', 'member', 'newer', 'own'];

describe.skipIf(missing('temporal'))('a workflow whose task keeps failing [OPS-14]', () => {
  let fleet: FleetEnvironment;

  beforeAll(async () => {
    fleet = await FleetEnvironment.create({ machines: 1, clusters, withOneLeft: clusters });
    await fleet.run();
    for (const cluster of clusters) await fleet.startCluster(cluster);
    for (const cluster of clusters)
      await fleet.untilCluster(cluster, 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
    for (const cluster of ['broken', 'own']) {
      await fleet.clusters.pause(cluster);
      await eventually('the stored pause', async () => {
        const lines = await auditLines(fleet.controlDir, `cluster/${cluster}`);
        return lines.some(({ action }) => action === 'pause');
      });
    }
    await fleet.kill('control');
    await breakHistories(fleet.temporal, {
      'cluster/broken': {},
      'replica/member/n2': {},
      'cluster/newer': { identity: '1@other (999.0.0)' },
      'cluster/own': { isIdle: true },
    });
    await fleet.run(['control']);
  }, timeLimits.journey);

  afterAll(async () => fleet.close());

  /** What a command prints, on one line, once that matches. */
  const shown = (words: string, pattern: RegExp) =>
    eventually(`${words}: ${pattern}`, async () => {
      const { stdout } = await runCli(words.split(' '), { env: fleet.env });
      return pattern.exec(stdout.toString().replaceAll(/\s+/g, ' '));
    });
  const stuckIn = (cluster: string, said: string[]) =>
    new StuckWorkflows(
      { client: fleet.temporal },
      { cluster, members: [{ member: 'n2' }] },
      (line) => line.startsWith('waiting') || said.push(line),
    );

  test(
    'is replaced by migrate once, with its pause, and never after a downgrade',
    long,
    async () => {
      const said: string[] = [];
      const own = stuckIn('own', said);
      await eventually('a replacement', () => own.attend().then(() => said.length > 0));
      expect(said).toEqual([expect.stringMatching(/^replacing .* cluster own, .*Nondeterminism/)]);
      await fleet.untilCluster('own', 'its pause', ({ paused }) => paused);

      await fleet.kill('control');
      await breakHistories(fleet.temporal, { 'cluster/own': { isIdle: true } });
      await fleet.run(['control']);
      const refusals = [own, stuckIn('newer', said)].map((one) =>
        eventually('a refusal', () => one.attend().then(() => null, String)),
      );
      expect(await Promise.all(refusals)).toEqual([
        expect.stringContaining('it was replaced once'),
        expect.stringContaining('release 999.0.0 has worked on it'),
      ]);
      for (const id of ['cluster/own', 'cluster/newer'])
        expect((await fleet.workflow(id).describe()).status.name).toBe('RUNNING');
    },
  );

  test(
    'is notified once, and its status names the cause and a remedy that works',
    long,
    async () => {
      await shown('cluster status newer', /Upgrade the control worker .* release 999\.0\.0/);
      await shown('status member/n2', /its workflow task keeps failing: .*Nondeterminism/);
      await fleet.untilNotified(/^cluster\/newer failed: .*Upgrade the control worker/);
      await fleet.untilNotified(/^replica\/member\/n2 failed: .*keeps failing.*--if-interrupted/);
      await fleet.untilNotified(/^cluster\/broken failed: .*keeps failing.*--if-interrupted/);

      const advice = /keeps failing: .*run "temporal (.*?)", and then "quorumshift (.*?)"/;
      for (const cluster of ['broken', 'member']) {
        const [, terminate = '', resume = ''] = await shown(`cluster status ${cluster}`, advice);
        const env = { ...process.env, ...fleet.env };
        const temporal = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
        await promisify(execFile)(temporal, terminate.split(' '), { env });
        await fleet.cli(...resume.split(' '));
      }
      await fleet.untilCluster('broken', 'its pause', ({ paused }) => paused);
      const replica = { cluster: 'member', member: 'n2' };
      await fleet.untilReplica(replica, 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
      await fleet.untilCluster('member', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
      await fleet.clusters.finalize('member');
      expect((await fleet.clusters.result('member')).outcome).toBe('finalized');
      // The idle run is notified too if a task has come.
      const notices = (await fleet.notices()).filter((one) => !one.startsWith('cluster/own'));
      expect(notices.filter((one) => one.includes('does nothing'))).toHaveLength(3);
    },
  );
});

test.skipIf(missing('temporal'))(
  'the API names a fleet’s stuck cluster [OPS-14]',
  long,
  async () => {
    const fleet = await FleetEnvironment.create({
      machines: 1,
      clusters: ['kv'],
      withOneLeft: ['kv'],
    });
    onTestFinished(() => fleet.close());
    await fleet.run([...fleet.processes, 'api']);
    await fleet.cli('fleet', 'start', 'prod', ...(await fleet.files({ finalize: 'manual' })));
    await fleet.until('prod', 'its soak', ({ waiting }) => waiting?.kind === 'finalize');
    await fleet.kill('control');
    await breakHistories(fleet.temporal, { 'cluster/kv': {} });
    await fleet.run(['control']);
    const token = await fleet.cli('token', 'create', 'ann', '--role', 'view', '-o', 'json');
    const headers = { authorization: `Bearer ${(JSON.parse(token) as { secret: string }).secret}` };
    const shown = await eventually('the stuck cluster', async () => {
      const answer = await fetch(`${fleet.apiUrl}/v1/fleets/prod`, { headers });
      return /cluster kv does nothing[^"]*/.exec(await answer.text());
    });
    expect(shown[0]).toMatch(/keeps failing: .*Nondeterminism/);
  },
);
