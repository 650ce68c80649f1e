/**
 * Migrates many small braft groups on three nodes to `rocksdb` with one `fleet start --discover`,
 * by the policy of docs/operate/storage-host.md. Every group is written meanwhile. At the end the
 * nodes are killed and restarted without Quorumshift, and each must have every acknowledged write.
 *
 *     BRAFT_ROOT=/opt/braft npm run bench:groups -- [--groups 64] [--per-machine N]
 */
import { readFile, writeFile } from 'node:fs/promises';
import { availableParallelism, loadavg } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { parse } from 'yaml';

import { parseListLimit } from '../cli/text/output.ts';
import { AdminClient } from '../host/protocol/admin-client.ts';
import { runCli } from '../test/cli/run-cli.ts';
import { ReadyProcesses } from '../test/e2e/support/ready-processes.ts';
import { BraftCluster } from '../test/integrations/braft/braft-cluster.ts';
import { braftPrograms } from '../test/integrations/braft/braft-programs.ts';
import { findTemporalBinary } from '../worker/dev/temporal-server-source.ts';
import { startTemporalServer } from '../worker/dev/temporal-server.ts';
import { GroupWriter } from './group-writer.ts';

const { values } = parseArgs({
  options: { groups: { type: 'string', default: '64' }, 'per-machine': { type: 'string' } },
});
const groups = Array.from({ length: parseListLimit(values.groups) }, (_, i) => `g${i + 1}`);
if (process.env['BRAFT_ROOT'] === undefined)
  throw new Error('set BRAFT_ROOT to the directory in which braft and brpc are installed');

const { binary: bin } = await findTemporalBinary({ env: process.env, install: true, log });
const cluster = await BraftCluster.create(await braftPrograms(), {
  groups,
  flags: ['--snapshot_interval=60'],
});
const server = await startTemporalServer({ bin, dbFile: join(cluster.data, 'temporal.db') });
const controlDir = join(cluster.data, 'control');
const env = {
  TEMPORAL_ADDRESS: server.address,
  TEMPORAL_NAMESPACE: server.namespace,
  QUORUMSHIFT_CONTROL_DIR: controlDir,
};
const processes = new ReadyProcesses();
const writers: GroupWriter[] = [];
try {
  await startAll();
  for (const group of groups) writers.push(new GroupWriter(cluster, group));
  const start = [
    'fleet',
    'start',
    'groups',
    '--discover',
    cluster.names.join(','),
    '--policy',
    await writePolicy(),
  ];
  log(`watch it: quorumshift fleet status groups --address ${server.address}`);
  const [loadBefore = 0] = loadavg();
  const beganMs = performance.now();
  await run([...start, '--wait', '--timeout', '2h']);
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  log(`migrated in ${seconds} s`);
  const again = await run(start);
  if (!again.includes('nothing to migrate')) throw new Error(`a second run printed: ${again}`);
  await restartAlone();
  for (const writer of writers) await writer.readBack();
  const times = writers.flatMap(({ latenciesMs }) => latenciesMs).toSorted((a, b) => a - b);
  const ms = (share: number): number =>
    Math.round(times[Math.floor(share * (times.length - 1))] ?? 0);
  process.stdout.write(
    `${groups.length} groups in ${seconds} s, on ${availableParallelism()} cores with a load of ${loadBefore.toFixed(1)} before\n` +
      `${times.length} writes, all read back from every node: p50 ${ms(0.5)} ms, p99 ${ms(0.99)} ms, longest ${ms(1)} ms\n`,
  );
} finally {
  await Promise.all(writers.map((writer) => writer.stop()));
  await processes.killAll();
  await server.kill();
  await cluster.remove();
}

async function startAll(): Promise<void> {
  await processes.start(
    'control',
    ['control', '--config', await writeJson('control', { controlDir })],
    env,
  );
  cluster.startAll();
  for (const host of cluster.names) {
    const config = await writeJson(host, {
      host,
      stateDir: join(cluster.directory(host), 'state'),
      hostAdminSocket: adminSocket(host),
      roots: [cluster.directory(host)],
      signing: { enforce: false },
      hostedReplicas: { adapter: { kind: 'braft', peer: cluster.peer(host) } },
    });
    await processes.start(host, ['agent', '--config', config], env);
  }
  for (const group of groups) await cluster.leader(group);
}

async function writePolicy(): Promise<string> {
  const example = parse(await readFile('examples/rollout/many-groups.yaml', 'utf8')) as object;
  const atOnce = values['per-machine'];
  return writeJson('policy', {
    ...example,
    target: `rocksdb://${cluster.directory('{host}')}/storage/{cluster}-rocksdb`,
    ...(atOnce !== undefined && {
      concurrency: { perMachine: Number(atOnce), clusters: Number(atOnce) },
    }),
  });
}

async function restartAlone(): Promise<void> {
  for (const name of cluster.names) {
    await cluster.until(`${name} owns all its storage again`, async () => {
      const all = await AdminClient.use({ socket: adminSocket(name) }, (client) => client.list());
      return all.every(
        ({ withProcess, primary }) => withProcess && primary?.logUri.startsWith('rocksdb:'),
      );
    });
  }
  await Promise.all(writers.map((writer) => writer.stop()));
  await processes.killAll();
  for (const name of cluster.names) {
    await cluster.end(`${name} host`, 'SIGKILL');
    await cluster.end(`${name} node`, 'SIGKILL');
  }
  for (const name of cluster.names) cluster.startNode(name);
}

async function run(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(args, { env });
  if (code !== 0)
    throw new Error(
      `exit code ${code}: ${stdout.toString().slice(-4000)}${stderr}${processes.log}`,
    );
  return stdout.toString();
}

async function writeJson(name: string, content: object): Promise<string> {
  const file = join(cluster.data, `${name}.json`);
  await writeFile(file, JSON.stringify(content));
  return file;
}

function adminSocket(name: string): string {
  return join(cluster.directory(name), 'host-admin.sock');
}

function log(line: string): void {
  process.stderr.write(`${line}\n`);
}
