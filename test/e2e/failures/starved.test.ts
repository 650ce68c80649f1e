/**
 * A machine that starves: the control worker, the agents and Temporal freeze at random, while the
 * status is read all the time. The seed repeats the choices, but not the timing.
 */
import { existsSync, linkSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { expect, onTestFinished, test } from 'vitest';

import { DemoLayout, clusters, machines, memberOn } from '../../../cli/demo/demo-layout.ts';
import { checkLogs } from '../../../cli/demo/demo-log.ts';
import { DemoProcess } from '../../../cli/demo/demo-process.ts';
import type { Acknowledged, NodesReady } from '../../../cli/demo/nodes-child.ts';
import { seededRandom } from '../../../storage/testing/seeded-random.ts';
import { startTemporalServer } from '../../../worker/dev/temporal-server.ts';
import { connectClient } from '../../../worker/temporal/temporal-connection.ts';
import { runCli } from '../../cli/run-cli.ts';
import { seed } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { KillableServer } from '../../soak/killable-server.ts';
import { InstalledCluster } from '../machines/installed-cluster.ts';
import { expectUninstalled, startMigrate, underWrites } from '../machines/migrate-journey.ts';
import { eventually } from '../support/eventually.ts';
import { begin, ProductEnvironment } from '../support/product-environment.ts';
import { descendant, replayAll, starving, type Victim } from './starving.ts';

const long = { timeout: timeLimits.longJourney };
const temporalBin = (): string => process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
const askEveryMs = 500;

/** The demo's machines and writers, with enforced signing, and the API as a process. */
class WritingFleet extends ProductEnvironment {
  readonly layout = new DemoLayout(this.root);
  readonly nodes = new Map<string, { readonly child: DemoProcess; readonly url: string }>();

  static async start(server: KillableServer): Promise<WritingFleet> {
    const fleet = new WritingFleet(await begin('starved', server));
    onTestFinished(async ({ task }) => {
      if (task.result?.state === 'fail') console.log(fleet.log);
      await Promise.all([...fleet.nodes.values()].map(({ child }) => child.kill()));
      await fleet.close();
    });
    const api = { listen: '127.0.0.1:0', requestsPerMinute: 10_000 };
    const control = { controlDir: fleet.path('control'), keyDir: fleet.path('keys'), api };
    await writeFile(fleet.path('control.json'), JSON.stringify(control));
    await fleet.cli('key', 'create', 'api');
    const beganMs = Date.now();
    for (const machine of machines) await fleet.#startMachine(machine, beganMs);
    await fleet.run('control', 'control');
    return fleet;
  }

  async run(command: string, name: string, config?: object): Promise<string> {
    const file = this.path(`${name}.json`);
    if (config) await writeFile(file, JSON.stringify(config));
    return this.launch(`${command} ${name}`, [command, '--config', file]);
  }

  async cli(...args: string[]): Promise<string> {
    const env = {
      ...this.env,
      QUORUMSHIFT_KEY_DIR: this.path('keys'),
      QUORUMSHIFT_CONTROL_CONFIG: this.path('control.json'),
    };
    const { code, stdout, stderr } = await runCli(args, { env });
    expect(code, stderr).toBe(0);
    return stdout.toString();
  }

  async #startMachine(machine: (typeof machines)[number], beganMs: number): Promise<void> {
    const { layout, root } = this;
    for (const name of clusters) await mkdir(join(layout.data(machine), name), { recursive: true });
    await this.run('host', `${machine}-host`, layout.hostConfig(machine));
    const program = new URL('../../../cli/demo/nodes-child.js', import.meta.url);
    const logFile = this.path(`${machine}.log`);
    const child = new DemoProcess({ name: `the nodes of ${machine}`, program, args: [], logFile });
    const { url } = await child.ask<NodesReady>({ root, machine, beganMs });
    this.nodes.set(machine, { child, url });
    const keyDir = this.path(`${machine}-keys`);
    await this.cli('key', 'enroll', machine, '--out', keyDir);
    const signing = { keyDir, enforce: true };
    await this.run('agent', machine, { ...layout.agentConfig(machine, url), signing });
  }
}

test.skipIf(missing('temporal'))('a signed fleet ends with every write [OPS-1]', long, async () => {
  const server = await KillableServer.start(temporalBin());
  onTestFinished(() => server.close());
  const fleet = await WritingFleet.start(server);
  const made = await fleet.cli('token', 'create', 'test', '--role', 'admin', '-o', 'json');
  const { secret } = JSON.parse(made) as { secret: string };
  const [, url] = /ready at (http:\S+),/.exec(await fleet.run('api', 'control')) ?? [];

  let answers = 0;
  let last = '';
  /** Repeats a request, with one key, until `isDone` accepts an answer. */
  const until = async (request: string, isDone: RegExp, body?: object): Promise<string> => {
    const [method = '', path = ''] = request.split(' ');
    const headers = {
      authorization: `Bearer ${secret}`,
      ...(body && { 'content-type': 'application/json', 'idempotency-key': path }),
    };
    const ask = async () => {
      await delay(askEveryMs);
      const sent = { method, headers, ...(body && { body: JSON.stringify(body) }) };
      const response = await fetch(`${url}${path}`, sent);
      last = await response.text();
      answers += 1;
      expect(last, request).not.toContain('"code":"unexpected"');
      expect([200, 202, 404, 409, 503, 504], `${request}: ${last}`).toContain(response.status);
      return response.ok && isDone.test(last) && last;
    };
    return eventually(request, ask, { limitMs: timeLimits.journey }).catch((cause: unknown) => {
      throw new Error(`${String(cause)}\n${last.slice(0, 6_000)}`, { cause });
    });
  };
  const roll = async () => {
    const done = /"state":"done"/;
    await until('PUT /v1/inventory', done, fleet.layout.inventory());
    const policy = {
      target: fleet.layout.fleetRequest().policy.target,
      soakSeconds: 2,
      finalize: 'per-cluster',
    };
    await until('POST /v1/clusters', done, { cluster: 'sandbox', policy });
    const selection = { clusters: ['orders', 'search'] };
    await until('POST /v1/fleets', done, { fleet: 'prod', policy, selection });
    const paths = ['fleets/prod', 'clusters/sandbox', 'clusters/orders', 'clusters/search'];
    const hasEnded = /"run":"(?!running)/;
    const ends = paths.map(async (path) => {
      for (;;) {
        const report = JSON.parse(await until(`GET /v1/${path}`, hasEnded)) as Report;
        if (report.run !== 'running') return report.outcome;
      }
    });
    expect(await Promise.all(ends)).toEqual(paths.map(() => 'finalized'));
  };
  const own = (name: string) => [name, (signal) => fleet.signal(name, signal)] satisfies Named;
  const temporal: Named = ['Temporal', (signal) => process.kill(server.pid, signal)];
  const control = own('control control');
  const agents = machines.map((machine) => own(`agent ${machine}`));
  const victims = [control, control, control, temporal, temporal, own('api control'), ...agents];
  const freezes = shownFreezes();
  await starving(roll(), { random: seededRandom(seed), victims, most: 10, freezes });

  let writes = 0n;
  for (const machine of machines) {
    const { child, url: nodes } = fleet.nodes.get(machine) ?? {};
    for (const name of clusters) expect((await fetch(`${nodes}/${name}/status`)).ok).toBe(true);
    const acknowledged = (await child?.ask<Acknowledged>({})) ?? {};
    await fleet.kill(`host ${machine}-host`);
    await fleet.run('host', `${machine}-host`);
    const checked = await checkLogs(fleet.layout.socket(machine), memberOn(machine), acknowledged);
    expect(checked).toHaveLength(clusters.length);
    for (const one of checked) {
      expect(one).toMatchObject({ intact: one.acknowledged, problem: null });
      writes += one.intact;
    }
  }
  const histories = await replayAll(fleet.temporal);
  console.log(
    `fleet, seed ${seed}: ${freezes.length} freezes, ${writes} writes, ${histories} histories, ${answers} answers`,
  );
});

test.skipIf(missing('machines') || missing('temporal') || missing('consul'))(
  'migrate ends with every server serving [OPS-1] [AVAIL-6]',
  long,
  async () => {
    const cluster = await InstalledCluster.start('consul');
    onTestFinished(() => cluster.network.close());
    const { operator } = cluster.network;
    const expectUnharmed = underWrites(cluster);
    const random = seededRandom(seed);
    const freezes = shownFreezes();
    const kept = join(operator.directory, 'kept');
    mkdirSync(kept);
    let answers = 0;

    const migrate = async (words: string, most: number): Promise<string> => {
      const command = startMigrate(cluster, `consul --ssh admin@consul-1 --yes ${words}`);
      await command.until(words === '--finalize' ? 'quorum: ' : 'web page: ');
      // A finalize serves no web page, so only the command itself reads the status.
      const [, url, token] = /web page: (\S+)\/#token=(\S+)/.exec(command.said.text) ?? [];
      const [run = ''] = readdirSync(join(operator.directory, 'state'));
      const directory = join(operator.directory, 'state', run);
      // The last command deletes the database.
      if (words === '--finalize')
        for (const name of readdirSync(directory).filter((one) => /\.db(-wal)?$/.test(one)))
          linkSync(join(directory, name), join(kept, name.replace(/.*\.db/, 'temporal.db')));
      const asking = async () => {
        const script = `curl -s --noproxy '*' -m 60 -H @- ${url}/v1/clusters/consul`;
        const hasEnded = command.ended.then(() => true);
        while (!(await Promise.race([hasEnded, delay(askEveryMs, false)]))) {
          const { text } = await operator.attempt(script, `authorization: Bearer ${token}`);
          const log = () => readFileSync(join(directory, 'log'), 'utf8').slice(-6_000);
          if (text.includes('"code":"unexpected"')) throw new Error(`${text}\n${log()}`);
          if (text !== '') answers += 1;
        }
      };
      const control: Named = ['migrate', descendant(command.pid, /^\S+node \S+ migrate /)];
      const temporal: Named = ['Temporal', descendant(command.pid, /^\S+ server start-dev /)];
      const agents = cluster.servers.map((one): Named => [
        `the agent of ${one.name}`,
        (signal) => one.attempt(`systemctl kill --kill-whom=main -s ${signal} quorumshift-migrate`),
      ]);
      const victims = [control, control, temporal, temporal, ...agents];
      await starving<unknown>(words === '--finalize' ? command.ended : asking(), {
        random,
        victims,
        most,
        freezes,
      });
      expect(`${command.said.out}${command.said.text}`).not.toMatch(
        /"stack"|replacing the workflow/,
      );
      return (await command.result()).outcome;
    };
    expect(await migrate('--compact --soak 1', 7)).toBe('soaked');
    expect(await migrate('--finalize', 3)).toBe('finalized');

    await cluster.untilHealthy();
    await expectUnharmed();
    await expectUninstalled(cluster);
    const dbFile = join(kept, 'temporal.db');
    expect(existsSync(dbFile)).toBe(true);
    const server = await startTemporalServer({ bin: temporalBin(), dbFile });
    onTestFinished(() => server.kill());
    const client = await connectClient(server);
    onTestFinished(() => client.connection.close());
    const histories = await replayAll(client);
    console.log(
      `migrate, seed ${seed}: ${freezes.length} freezes, ${cluster.acknowledged.length} writes, ${histories} histories, ${answers} answers`,
    );
  },
);

type Named = [name: string, signal: Victim];

interface Report {
  readonly run: string;
  readonly outcome: string | null;
}

/** A list that a failed test prints. */
function shownFreezes(): string[] {
  const freezes: string[] = [];
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.log(`seed ${seed}:\n${freezes.join('\n')}`);
  });
  return freezes;
}
