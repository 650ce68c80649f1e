// Starts the example cluster on this computer. The directories n1, n2, … stand for machines, each
// with a storage host and one node of every cluster. Every process is restarted when it exits.
// Ctrl-C stops all of them.
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const here = dirname(fileURLToPath(import.meta.url));
const root = dirname(dirname(here));

/** Between the end of a process and its next start. */
const restartMs = 200;
/** A node that waits for its storage host exits by itself after 5 s. */
const stopMs = 8000;

const { values: options } = parseArgs({
  options: {
    /** The data directory. A cluster that is stored there continues. */
    data: { type: 'string' },
    /** The first port; each node takes two. */
    port: { type: 'string', default: '8101' },
    /** Names of several clusters, whose nodes then each have a subdirectory. Absent: only kv. */
    clusters: { type: 'string' },
    /** The initial backend family of n1, n2, …. */
    families: { type: 'string', default: 'local,local,local' },
    /** A module with another backend family, for the storage hosts and the agents. */
    'family-module': { type: 'string', multiple: true, default: [] },
    /** Additional nodes, which wait to be added. */
    spares: { type: 'string', default: '0' },
    /** Entries that a node keeps after a snapshot; 0 is the default of hashicorp/raft. */
    'trailing-logs': { type: 'string', default: '0' },
    /** Such as 3s; 0s is the default of hashicorp/raft. */
    'election-timeout': { type: 'string', default: '0s' },
  },
});

/** Every process that should run, by its name. */
const running = new Map();
let stopping = false;

function build() {
  if (!existsSync(join(root, 'dist', 'cli', 'main.js')))
    fail('run "npm ci && npm run build" first');
  const program = join(root, '.cache', 'hashicorp-raft');
  const args = ['build', '-o', program, '.'];
  const { status, error } = spawnSync('go', args, { cwd: here, stdio: 'inherit' });
  if (status !== 0) fail(`go build failed (Go 1.26 is needed): ${error ?? status}`);
  return program;
}

function fail(reason) {
  console.error(`Cannot start the cluster: ${reason}`);
  process.exit(1);
}

function layout() {
  const voters = options.families.split(',');
  const families = [...voters, ...Array.from({ length: Number(options.spares) }, () => voters[0])];
  const clusters = options.clusters?.split(',') ?? ['kv'];
  const data = resolve(options.data ?? mkdtempSync(join(tmpdir(), 'quorumshift-kv-')));
  return families.map((family, i) => {
    const id = `n${i + 1}`;
    const directory = join(data, id);
    const nodes = clusters.map((cluster, c) => {
      const port = Number(options.port) + 2 * (c * families.length + i);
      const isOnlyCluster = options.clusters === undefined;
      const own = isOnlyCluster ? directory : join(directory, cluster);
      return {
        cluster,
        name: isOnlyCluster ? id : `${cluster}/${id}`,
        directory: own,
        uri: `${family}://${own}/storage`,
        address: `127.0.0.1:${port}`,
        http: `http://127.0.0.1:${port + 1}`,
      };
    });
    const socket = join(directory, 'host.sock');
    return { id, directory, socket, nodes, isSpare: i >= voters.length };
  });
}

function hooksOf({ directory, http }) {
  const hook = (name) => ({
    exec: [process.execPath, join(here, 'node-hook.mjs'), name, directory, http],
    timeoutSeconds: 30,
  });
  return Object.fromEntries(['stop', 'replace', 'start', 'probe'].map((one) => [one, hook(one)]));
}

/** The configuration of an agent that migrates the machine's nodes, and replaces their program. */
function writeAgent({ id, directory, socket, nodes }) {
  const [first, ...others] = nodes;
  const agent = {
    host: id,
    stateDir: join(directory, 'state'),
    hostAdminSocket: socket.replace(/\.sock$/, '-admin.sock'),
    roots: [directory],
    familyModules: options['family-module'],
    reserveBytes: 0,
    hooks: hooksOf(first),
    clusters: Object.fromEntries(
      nodes.map(({ cluster, http }) => [cluster, { adapter: { kind: 'http', url: http } }]),
    ),
    replicas: Object.fromEntries(
      others.map((node) => [`${node.cluster}/${id}`, { hooks: hooksOf(node) }]),
    ),
  };
  writeFileSync(join(directory, 'agent.json'), JSON.stringify(agent, null, 2));
}

function hostOf({ id, directory, socket, nodes }) {
  const config = join(directory, 'host.json');
  const replicas = nodes.map(({ cluster, uri }) => ({ cluster, member: id, uri, create: true }));
  const stateDir = join(directory, 'state');
  const familyModules = options['family-module'];
  writeFileSync(config, JSON.stringify({ stateDir, socket, familyModules, replicas }, null, 2));
  const program = join(root, 'bin', 'quorumshift.mjs');
  return { command: process.execPath, args: [program, 'host', '--config', config] };
}

/** Each node has its own link to the program, so that an upgrade outlives a restart. */
function nodeOf({ id, socket, isSpare }, { cluster, directory, address }) {
  const program = join(directory, 'program');
  if (!existsSync(program)) {
    symlinkSync(built, join(directory, 'program-before'));
    symlinkSync('program-before', program);
  }
  const args = ['-cluster', cluster, '-id', id, '-address', address, '-socket', socket];
  args.push('-trailing-logs', options['trailing-logs']);
  args.push('-election-timeout', options['election-timeout']);
  if (!isSpare) args.push('-bootstrap', firstMembersOf(cluster));
  return { command: program, args, directory };
}

function firstMembersOf(cluster) {
  return machines
    .filter(({ isSpare }) => !isSpare)
    .map(({ id, nodes }) => `${id}=${nodes.find((node) => node.cluster === cluster).address}`)
    .join(',');
}

/** Starts the process, and restarts it when it exits, unless the stop hook keeps it down. */
function supervise(name, { command, args, directory = null }) {
  if (stopping) return;
  const again = () => supervise(name, { command, args, directory });
  if (directory !== null && existsSync(join(directory, 'down'))) {
    setTimeout(again, restartMs);
    return;
  }
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'pipe'] });
  running.set(name, child);
  if (directory !== null) writeFileSync(join(directory, 'node.pid'), `${child.pid}\n`);
  console.log(`${name} runs, pid ${child.pid}`);
  createInterface(child.stderr).on('line', (line) => console.error(`[${name}] ${line}`));
  child.once('exit', (code, signal) => {
    running.delete(name);
    if (stopping) return;
    console.log(`${name} ended (${signal ?? code})`);
    setTimeout(again, restartMs);
  });
}

/** Nodes stop first, because they still need their storage hosts. */
async function stop() {
  if (stopping) return;
  stopping = true;
  for (const kind of ['node', 'host']) {
    const ending = [...running].filter(([name]) => name.endsWith(kind)).map(([, child]) => child);
    const ends = ending.map((child) => new Promise((ended) => child.once('exit', ended)));
    for (const child of ending) child.kill('SIGTERM');
    const kill = setTimeout(() => {
      for (const child of ending) child.kill('SIGKILL');
    }, stopMs);
    await Promise.all(ends);
    clearTimeout(kill);
  }
}

const built = build();
const machines = layout();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void stop());
// Whoever read the output has exited. Without this, the error would orphan the storage hosts.
for (const output of [process.stdout, process.stderr]) output.on('error', () => void stop());
process.on('exit', () => {
  for (const child of running.values()) child.kill('SIGKILL');
});
for (const machine of machines) {
  for (const { directory } of machine.nodes) mkdirSync(directory, { recursive: true });
  writeAgent(machine);
  supervise(`${machine.id} host`, hostOf(machine));
  for (const node of machine.nodes) {
    supervise(`${node.name} node`, nodeOf(machine, node));
    const spare = machine.isSpare ? ', not a member yet' : '';
    console.log(`${node.name} listens at ${node.http} (files in ${node.directory}${spare})`);
  }
}
console.log(`To migrate a node, follow ${join(root, 'docs', 'tutorials', 'live-node.md')}`);
