/**
 * A real Prometheus, with the scrape jobs and rules of deploy/, sees each outage. Only the times in
 * `for` are shortened.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { startTemporalServer, type TemporalServer } from '../../worker/dev/temporal-server.ts';
import { runCli } from '../cli/run-cli.ts';
import { appendMessage, openReplica, WriteStream } from '../host/support/host-session.ts';
import { startHost, type HostProcess } from '../host/support/host-process.ts';
import { freePort, freePorts } from '../setup/free-ports.ts';
import { makeServerDirectory } from '../setup/test-server.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from './support/migration-environment.ts';
import { ReadyProcesses } from './support/ready-processes.ts';
import { clusterCheck } from '../control/open-store.ts';

describe.skipIf(missing('temporal') || missing('prometheus'))(
  'alerts and notifications',
  { timeout: timeLimits.journey },
  () => {
    const processes = new ReadyProcesses();
    const fired = new Set<string>();
    let server: TemporalServer;
    let at: MigrationEnvironment;
    let prometheus: ChildProcess;
    let host: HostProcess;
    let [port, temporalPort, directory] = [0, 0, ''];

    const startServer = async () => {
      const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
      server = await startTemporalServer({ bin, dbFile: `${directory}/db`, port: temporalPort });
    };
    const write = (name: string, content: unknown) =>
      writeFile(at.path(name), typeof content === 'string' ? content : JSON.stringify(content));
    const command = async (...args: string[]) => {
      const { code, stderr } = await runCli(args, {
        env: { ...at.env, QUORUMSHIFT_CONTROL_CONFIG: at.path('control.json') },
      });
      expect(code, stderr).toBe(0);
    };
    const ask = async <Data>(path: string) =>
      ((await (await fetch(`http://127.0.0.1:${port}/api/v1/${path}`)).json()) as { data: Data })
        .data;
    const firing = async () => {
      const { alerts } = await ask<{ alerts: { state: string; labels: { alertname: string } }[] }>(
        'alerts',
      );
      return alerts.filter(({ state }) => state === 'firing').map(({ labels }) => labels.alertname);
    };
    const fires = async (...names: string[]) => {
      for (const name of names.map((short) => `Quorumshift${short}`)) {
        await eventually(name, async () => (await firing()).includes(name));
        fired.add(name);
      }
    };
    const notices = async () =>
      (await readFile(at.path('notices'), 'utf8').catch(() => ''))
        .split('\n')
        .filter(Boolean)
        .map((line) => JSON.parse(line) as { kind: string; subject: string })
        .map(({ kind, subject }) => `${subject} ${kind}`);
    const scrapeToken = async (name: string, expiresAt: number | null) => {
      const store = await openControlStore({ controlDir: at.path('control') });
      const { secret } = await store.tokens.create({
        name,
        role: 'view',
        createdBy: 'test',
        expiresAt,
      });
      await store.close();
      await write('quorumshift-token', secret);
    };

    beforeAll(async () => {
      [port, temporalPort, directory] = [
        await freePorts(5),
        await freePort(),
        await makeServerDirectory(),
      ];
      await startServer();
      const hook = { exec: ['true'] };
      const hooks = () => ({ stop: hook, start: hook, repoint: 'none', probe: 'none' });
      at = await MigrationEnvironment.create({ ...server, namespace: 'default', hooks });
      const [api, control, agent, storage] = [1, 2, 3, 4].map((i) => `127.0.0.1:${port + i}`) as [
        string,
        string,
        string,
        string,
      ];
      await write('agent.json', {
        ...JSON.parse(await readFile(at.configFile, 'utf8')),
        plannedStopSeconds: 1,
      });
      const notify = { exec: ['sh', '-c', `cat >> ${at.path('notices')}`] };
      await write('control.json', { controlDir: at.path('control'), notify, api: { listen: api } });
      const { socket, adminSocket } = at.hostPlace;
      const replicas = [
        { cluster: 'kv', member: 'live', uri: at.uri('sqlite', 'live'), create: true },
      ];
      await write('host.json', {
        stateDir: at.stateDir,
        socket,
        adminSocket,
        replicas,
        metrics: { address: '127.0.0.1', port: port + 4 },
      });
      await scrapeToken('lasting', null);
      const config = ['--config', at.path('control.json')];
      [host] = await Promise.all([
        startHost(at.hostPlace),
        processes.start('api', ['api', ...config], at.env),
        processes.start('control', ['control', ...config, '--listen', control], at.env),
        processes.start('agent', ['agent', '--config', at.configFile, '--listen', agent], at.env),
      ]);
      const targets = [api, control, agent, storage];
      const jobs = (await readFile('deploy/prometheus.yml', 'utf8')).replaceAll(
        /'\S+:\d+'/g,
        () => `'${targets.shift()}'`,
      );
      await write(
        'prometheus.yml',
        `global: { scrape_interval: 10s, evaluation_interval: 1s }\n${jobs}`,
      );
      const rules = await readFile('deploy/prometheus-rules.yaml', 'utf8');
      await write('prometheus-rules.yaml', rules.replaceAll(/for: \w+/g, 'for: 1s'));
      const flags = [
        `--config.file=${at.path('prometheus.yml')}`,
        `--storage.tsdb.path=${at.path('tsdb')}`,
      ];
      prometheus = spawn(
        process.env['QUORUMSHIFT_TEST_PROMETHEUS'] ?? '',
        [...flags, `--web.listen-address=127.0.0.1:${port}`],
        { stdio: 'ignore' },
      );
      await eventually('four scrapes', async () => {
        const up = await ask<{ result: unknown[] }>('query?query=up==1').catch(() => null);
        return up?.result.length === 4;
      });
    }, timeLimits.journey);

    afterAll(async () => {
      prometheus.kill('SIGKILL');
      await Promise.all([processes.killAll(), host.end('SIGKILL'), server.kill()]);
      await at.close();
      await rm(directory, { recursive: true });
    });

    test('a migration that waits with its node stopped, soaks and ends: each once [OPS-6]', async () => {
      expect(await firing()).toEqual([]);
      expect((await fetch(`http://127.0.0.1:${port + 3}/readyz`)).status).toBe(200);
      const uris = [
        '--source',
        await at.unpack('node-killed', 'a'),
        '--target',
        at.uri('sqlite', 'b'),
      ];
      await command(
        'start',
        'kv/n1',
        '--host',
        at.host,
        ...uris,
        '--approval',
        'manual',
        '--soak',
        '0',
      );
      await fires('WaitsForApproval', 'NodeStoppedTooLong', 'WaitsTooLong', 'WaitsForDays');
      const { proof } =
        (await at.client.status({ cluster: 'kv', member: 'n1' })).status?.view ?? {};
      await command('approve', 'kv/n1', '--proof', proof?.digest ?? '');
      await fires('NotFinalized');
      await command('finalize', 'kv/n1', '--wait', '--yes');
      await eventually('the last notification', async () =>
        (await notices()).includes('replica/kv/n1 ended'),
      );
      // The stop is notified as overdue only if that comes before the wait for the approval.
      expect((await notices()).join().replaceAll('replica/kv/n1 ', '')).toMatch(
        /^(overdue,)?waiting,waiting,ended$/,
      );
    });

    test('a machine that does not answer', async () => {
      await command(
        'start',
        'kv/n2',
        '--host',
        'away',
        '--source',
        'sqlite:///a',
        '--target',
        'rocksdb:///b',
      );
      await fires('Failed');
    });

    test('a rollout that was terminated', async () => {
      const members = { n1: { host: 'away', source: 'sqlite:///a' } };
      await write('inventory.json', { version: 1, clusters: { gone: { members } } });
      await write('policy.json', { target: 'rocksdb:///b/{member}' });
      const files = ['--inventory', at.path('inventory.json'), '--policy', at.path('policy.json')];
      await command('cluster', 'start', 'gone', ...files);
      const store = await openControlStore({ controlDir: at.path('control') });
      const lines = () => store.audit.page({ subject: 'cluster/gone', action: 'start', limit: 1 });
      await eventually('its start in the store', async () => (await lines()).length > 0);
      await store.close();
      await at.temporal.workflow.getHandle('cluster/gone').terminate('test');
      await fires('RolloutInterrupted');
    });

    test('slow appends, a lost mirror, a dead storage host and a lost primary', async () => {
      const { epoch } = await openReplica(host.client, 'live');
      const stream = new WriteStream(host.client, 'live', epoch);
      const entry = {
        index: 1n,
        term: 1n,
        type: 2,
        payload: Buffer.alloc(60 * 2 ** 20, Math.random().toString()),
      };
      await stream.until(stream.send(appendMessage(0n, [entry])));
      await stream.end();
      await fires('SlowAppends');
      for (const step of [
        ['mirror', 'kv/live', at.uri('rocksdb', 'next')],
        ['prove', 'kv/live'],
        ['cutover', 'kv/live'],
      ]) {
        await command('replica', ...step, '--socket', at.hostPlace.adminSocket);
      }
      for (const [lost, alert] of [
        ['live', 'HostAlarm'],
        ['next', 'ReplicaRefused'],
      ] as const) {
        await host.end('SIGKILL');
        await fires('HostDown');
        const names = (await readdir(at.data)).filter((name) => name.startsWith(lost));
        for (const name of names) await rm(`${at.data}/${name}`, { recursive: true });
        host = await startHost(at.hostPlace);
        await fires(alert);
      }
    });

    test('a schedule whose cluster cannot be served, and whose token is about to expire', async () => {
      const members = { n1: { host: at.host, source: at.uri('sqlite', 'none') } };
      await write('ill.json', { version: 1, clusters: { ill: { members } } });
      await write('policy.json', { target: at.uri('rocksdb', '{member}') });
      const files = ['--inventory', at.path('ill.json'), '--policy', at.path('policy.json')];
      await command('schedule', 'create', 'i', '--fleet', 'i', '--cron', '0 4 29 feb *', ...files);
      await eventually(
        'its series',
        async () =>
          (await ask<{ result: unknown[] }>('query?query=quorumshift_schedule_skipped_runs')).result
            .length > 0,
      );
      const store = await openControlStore({ controlDir: at.path('control') });
      await store.health.putCluster({ ...clusterCheck('ill', 1, 1), expiresMs: Date.now() });
      await store.close();
      for (let i = 0; i < 2; i += 1) await runCli(['schedule', 'trigger', 'i'], { env: at.env });
      await command('fleet', 'health', '--check');
      await fires('ScheduleSkipped', 'ClusterNotReady', 'ClusterNotServed', 'CredentialExpires');
    });

    test('Temporal is away while a schedule is due', async () => {
      const members = { n3: { host: at.host, source: at.uri('sqlite', 'c') } };
      await write('inventory.json', { version: 1, clusters: { kv: { members } } });
      await write('policy.json', { target: at.uri('rocksdb', '{member}') });
      const due = new Date(Math.ceil(Date.now() / 1000) * 1000 + 40_000);
      const files = ['--inventory', at.path('inventory.json'), '--policy', at.path('policy.json')];
      await command('schedule', 'create', 's', '--fleet', 'f', '--at', due.toISOString(), ...files);
      await eventually(
        'its series',
        async () =>
          (
            await ask<{ result: unknown[] }>(
              'query?query=quorumshift_schedule_missed_runs{schedule="s"}',
            )
          ).result.length > 0,
      );
      await server.kill();
      await fires('TemporalAway', 'WorkerDisconnected');
      expect((await fetch(`http://127.0.0.1:${port + 3}/readyz`)).status).toBe(503);
      await eventually(
        'the end of the catch-up window',
        async () => Date.now() > due.getTime() + 62_000,
      );
      await startServer();
      await fires('ScheduleMissed');
    });

    test('a scrape token that expires, and a dead API, control worker and agent', async () => {
      await scrapeToken('brief', Date.now() + 2000);
      await fires('ApiDown');
      await scrapeToken('again', null);
      await eventually(
        'the end of the alert',
        async () => !(await firing()).includes('QuorumshiftApiDown'),
      );
      await processes.killAll();
      await fires('ApiDown', 'ControlWorkerDown', 'AgentDown');
      const rules = await readFile('deploy/prometheus-rules.yaml', 'utf8');
      expect([...fired].toSorted()).toEqual(
        [...rules.matchAll(/alert: (\w+)/g)].map(([, name = '']) => name).toSorted(),
      );
    });
  },
);
