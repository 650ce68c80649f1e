/** A real Prometheus and the gates of the manual decide about a Vault cluster under writes. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFile, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';

import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';

import type { GateRecord, WithGates } from '../../../core/gates/gates.ts';
import { runCli } from '../../cli/run-cli.ts';
import { fileIn } from '../../docs/guide.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { configure } from '../signing/signing-fleet.ts';
import { eventually } from '../support/eventually.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';
import { TransitSeal } from './transit-seal.ts';

/** A service with an error rate and an alert, and the Prometheus that scrapes it. */
class Monitoring {
  hasErrors = false;
  hasAlert = true;
  readonly url: string;
  readonly #path: (name: string) => string;
  readonly #port: number;
  #prometheus: ChildProcess | undefined;

  constructor(path: (name: string) => string, port: number) {
    [this.#path, this.#port, this.url] = [path, port, `http://127.0.0.1:${port}`];
    const counts = { all: 0, errors: 0 };
    const service = createServer((_request, response) => {
      counts.all += 100;
      if (this.hasErrors) counts.errors += 50;
      const values = {
        requests_total: counts.all,
        request_errors_total: counts.errors,
        incident: Number(this.hasAlert),
      };
      response.end(
        Object.entries(values)
          .map(([name, value]) => `${name}{cluster="vault"} ${value}\n`)
          .join(''),
      );
    }).listen(port + 1, '127.0.0.1');
    onTestFinished(() => this.stop().finally(() => service.close().closeAllConnections()));
  }

  async start(): Promise<void> {
    const [config, rules] = [this.#path('prometheus.json'), this.#path('rules.json')];
    const alert = { alert: 'Incident', expr: 'incident > 0' };
    await writeFile(rules, JSON.stringify({ groups: [{ name: 'service', rules: [alert] }] }));
    const job = {
      job_name: 'service',
      static_configs: [{ targets: [`127.0.0.1:${this.#port + 1}`] }],
    };
    const global = { scrape_interval: '1s', evaluation_interval: '1s' };
    await writeFile(config, JSON.stringify({ global, rule_files: [rules], scrape_configs: [job] }));
    const flags = [
      `--config.file=${config}`,
      `--storage.tsdb.path=${this.#path('tsdb')}`,
      `--web.listen-address=127.0.0.1:${this.#port}`,
    ];
    this.#prometheus = spawn(process.env['QUORUMSHIFT_TEST_PROMETHEUS'] ?? '', flags, {
      stdio: 'ignore',
    });
    await once(this.#prometheus, 'spawn');
  }

  async stop(): Promise<void> {
    if (this.#prometheus?.kill('SIGKILL') === true) await once(this.#prometheus, 'exit');
  }
}

/** Defines the example gates with this test's addresses and paths, and a rate over seconds. */
async function defineGates(at: ServerEnvironment, url: string): Promise<void> {
  const gatesIn = (text: string) =>
    (
      parse(
        text
          .replaceAll(/http:\/\/\S+:9090/g, url)
          .replaceAll('[5m]', '[10s]')
          .replaceAll(/\/etc\/quorumshift|\/var\/backups\/vault/g, at.path('')),
      ) as { gates: object }
    ).gates;
  const examples = [
    fileIn('docs/operate/gates.md', 'yaml'),
    await readFile('examples/rollout/gates.yaml', 'utf8'),
  ];
  const odd = { prometheus: url, query: `absent(nothing{a="{{fleet}}", b=~'{{fleet}}'})`, min: 1 };
  await configure(at.path('control.json'), {
    gates: Object.assign({ odd }, ...examples.map(gatesIn)),
  });
  const { dir } = at.servers;
  const variables = {
    ADDR: `https://127.0.0.1:${Number(await readFile(`${dir}/port`, 'utf8')) + 1}`,
    TOKEN: (await readFile(`${dir}/admin-token`, 'utf8')).trim(),
    CACERT: `${dir}/tls/ca.pem`,
    CLIENT_CERT: `${dir}/tls/cert.pem`,
    CLIENT_KEY: `${dir}/tls/key.pem`,
  };
  await writeFile(
    at.path('vault.env'),
    Object.entries(variables)
      .map(([name, value]) => `VAULT_${name}=${value}\n`)
      .join(''),
  );
  await at.restartControl();
  const policy = at.path('rollout/policy.yaml');
  const text = await readFile(policy, 'utf8');
  await writeFile(
    policy,
    text
      .replace('soakSeconds: 3600', 'soakSeconds: 20')
      .replace('finalize: manual', 'finalize: auto'),
  );
  await appendFile(
    policy,
    `replica: { deleteSource: true, probeEverySeconds: 2, probeFailures: 5 }
gates: { beforeCluster: [no-alerts, snapshot], soak: [error-rate], beforeFinalize: [error-rate] }
`,
  );
}

/** Checks that `apply` and `doctor` report unusable gates. Prometheus must not be running yet. */
async function expectFoundBeforeRun(at: ServerEnvironment): Promise<void> {
  const api = await at.startApi();
  const run = async (...args: string[]): Promise<string> => {
    const env = { ...at.env, ...(args[0] !== 'doctor' && api) };
    const { stdout, stderr } = await runCli(args, { env });
    return `${String(stdout)}${stderr}`.replaceAll(/\s+/g, ' ');
  };
  const apply = async (gate: string, ...options: string[]): Promise<string> => {
    const policy = { compact: true, gates: { beforeCluster: [gate, 'snapshot'] } };
    const schedule = { fleet: 'prod', when: { at: '2099-01-01T00:00:00Z' }, policy };
    await writeFile(at.path('fleet.yaml'), JSON.stringify({ schedules: { once: schedule } }));
    return run('apply', at.path('fleet.yaml'), ...options);
  };
  await run('inventory', 'put', at.path('rollout/inventory.yaml'));
  expect(await apply('typo', '--dry-run')).toContain(
    'gate typo: the control plane’s configuration',
  );
  expect(await apply('no-alerts')).toContain('would wait for its gate no-alerts: unknown');
  expect(await run('doctor', '--stored')).toContain('gate no-alerts: unknown');
  await run('schedule', 'delete', 'once');
  await at.kill('api');
  await expect(stat(at.path('vault.snap'))).rejects.toThrow('ENOENT');
}

function answerOf(status: object, gate: string): GateRecord | undefined {
  return (status as WithGates).gates?.findLast((one) => one.gate === gate);
}

test.skipIf(missing('temporal') || missing('openssl') || missing('vault') || missing('prometheus'))(
  'with Prometheus gates, an alert delays a rollout, an outage of Prometheus only makes it wait, and a high error rate rolls it back [ROLL-10]',
  { timeout: timeLimits.longJourney },
  async () => {
    const seal = await TransitSeal.create();
    const at = await ServerEnvironment.start('vault', seal.stanza);
    const monitoring = new Monitoring((name) => at.path(name), await freePorts(2));
    await defineGates(at, monitoring.url);
    const ask = async (...words: string[]) => {
      const args = ['gate', ...words, '--control-config', at.path('control.json')];
      return (await runCli(args, { env: at.env })).code;
    };
    const plan = await runCli(['cluster', 'plan', 'vault', ...at.files], { env: at.env });
    expect(String(plan.stdout)).toContain('gate no-alerts: unknown: Prometheus cannot be asked');
    await expectFoundBeforeRun(at);
    await monitoring.start();
    await eventually('the alert fires', async () => (await ask('no-alerts', 'vault')) === 3);
    expect(await ask('odd', 'vault', '--fleet', `"'}) or (\\\n[`)).toBe(0);

    expect(await ask('snapshot', 'vault')).toBe(0);
    await rm(at.path('vault.snap'));

    await at.command('start');
    await at.until(
      'the alert delays it',
      (status) => (answerOf(status, 'no-alerts')?.fails ?? 0) > 1,
    );
    await expect(stat(at.path('vault.snap'))).rejects.toThrow('ENOENT');
    expect(await at.succeed(['cluster', 'status', 'vault'])).toMatch(
      /no-alerts before the cluster, .* ago: fail, value 1/,
    );
    monitoring.hasAlert = false;
    await at.until('all soak', ({ stage }) => stage === 'soaking');
    await monitoring.stop();
    expect((await stat(at.path('vault.snap'))).size).toBeGreaterThan(1000);

    // Each member's own soak ends, and the gate is asked more often than a rollback would need.
    const waiting = await at.until(
      'only the gate is left',
      (status) =>
        status.members.every(({ report }) => report?.waiting?.kind === 'finalize') &&
        (answerOf(status, 'error-rate')?.unknowns ?? 0) > 10,
    );
    expect(waiting).toMatchObject({ stage: 'soaking', waiting: { kind: 'gate' } });
    expect(await at.servers.openStores()).toEqual(members.map(() => 'wal/wal-meta.db'));
    await at.restartControl();

    monitoring.hasErrors = true;
    await monitoring.start();
    await at.until('it is rolled back', ({ outcome }) => outcome === 'rolled-back');
    expect(await at.endNotice()).toMatch(/rolled-back \(the gate/);
    expect(await at.servers.openStores()).toEqual(members.map(() => 'raft.db'));
    expect(await at.succeed(['report', 'vault'])).toMatch(
      /error-rate in the soak: \d+ passed, 5 failed/,
    );
    await at.untilMoreWrites();
    // The address of Prometheus must not be in any history either.
    await at.expectNothingLost(monitoring.url);
  },
);
