/**
 * Measures how long a node is down in a whole workflow, from its stop hook to its start hook:
 *
 *     npm run bench:downtime
 *     npm run bench:downtime -- --bytes 256MiB --runs 3 --only rocksdb --steps
 *
 * It starts a Temporal server, a control worker and an agent, and prints the tables of
 * docs/internals/benchmarks-downtime.md. Each run of the large replica is paired with a `tar | lz4`
 * round trip of its source. Needs four times `--bytes` of disk under `--work`.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { MigrationClient } from '../client/temporal/migration-client.ts';
import { agentConfigSchema } from '../schemas/agent-config.ts';
import { readJournal } from '../storage/binding/record/journal.ts';
import { replicaDirectory } from '../storage/binding/record/replica-directory.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { startDev } from '../worker/dev/dev.ts';
import { connectClient } from '../worker/temporal/temporal-connection.ts';
import { writeBraftDirectory } from './braft-directory.ts';
import { parseByteSize } from './byte-size.ts';
import { quorumshift } from './cases.ts';
import { bash, machineText, measure, median } from './measure.ts';
import { batchOf, EntryType } from '../storage/entry-batch.ts';
import { defaultFamilies } from '../storage/families/registry.ts';
import { PayloadSource } from './payload-source.ts';

const { values } = parseArgs({
  options: {
    bytes: { type: 'string', default: '1GiB' },
    runs: { type: 'string', default: '3' },
    /** Only moves whose name has one of these in it, split at commas. */
    only: { type: 'string', default: '' },
    /** Also print where the time goes. */
    steps: { type: 'boolean', default: false },
    work: { type: 'string', default: tmpdir() },
  },
});

type Move = readonly [from: string, to: string];

/** Every family is a source and a target. All are in place, as Consul, Nomad and Vault need it. */
const moves: readonly Move[] = [
  ['local', 'rocksdb'],
  ['local', 'sqlite'],
  ['local', 'local'],
  ['rocksdb', 'local'],
  ['sqlite', 'local'],
  ['boltdb', 'wal'],
  ['wal', 'boltdb'],
  ['boltdb', 'boltdb'],
];

const entryBytes = 1024;
const tinyBytes = 16 * 1024;
const work = mkdtempSync(join(values.work, 'quorumshift-downtime-'));
const [data, stateDir, times] = [join(work, 'data'), join(work, 'state'), join(work, 'times')];
let replicas = 0;

interface Downtime {
  readonly seconds: number;
  /** Seconds in each step, and `between` them: in Temporal and in the writes of the record. */
  readonly steps: ReadonlyMap<string, number>;
}

async function writeSource(family: string, directory: string, bytes: number): Promise<void> {
  if (family === 'boltdb' || family === 'wal')
    return writeCommands(`${family}://${directory}`, bytes);
  const local = family === 'local' ? directory : `${directory}-local`;
  writeBraftDirectory({ directory: local, bytes, entryBytes, kind: 'text', seed: 1 });
  if (family === 'local') return;
  await bash(quorumshift(`copy "local://${local}" "${family}://${directory}"`));
  rmSync(local, { recursive: true });
}

/** Entries of hashicorp/raft: commands with Data, as docs/integrate/go-integration.md has them. */
async function writeCommands(uri: string, bytes: number): Promise<void> {
  const families = defaultFamilies();
  const payloads = new PayloadSource('text', 1);
  const staging = await families.stage(families.expand(uri), { files: nodeFileLayer });
  const count = Math.ceil(bytes / entryBytes);
  const entryAt = (index: number) => {
    const payload = Buffer.alloc(20 + entryBytes);
    payload.set([1, 0, 4]);
    payloads.fill(payload, 20, entryBytes);
    return { index: BigInt(index), term: 1n, type: EntryType.DATA, payload };
  };
  await staging.begin(1n);
  for (let first = 1; first <= count; first += 1024) {
    const length = Math.min(1024, count - first + 1);
    await staging.append(batchOf(Array.from({ length }, (_, i) => entryAt(first + i))));
  }
  await staging.setMeta({ term: 1n, votedFor: null, auxiliary: new Map() });
  await staging.checkpoint({ firstIndex: 1n, lastIndex: BigInt(count), note: {} });
  await staging.publish();
}

async function migrate(client: MigrationClient, [from, to]: Move, seed: string): Promise<Downtime> {
  replicas += 1;
  const replica = { cluster: `c${replicas}`, member: 'n1' };
  const directory = join(data, replica.cluster, 'raft');
  mkdirSync(join(data, replica.cluster));
  await bash(`cp -a "${seed}" "${directory}" && : > "${times}" && sync`);
  await client.start({
    replica,
    host: 'bench',
    source: `${from}://${directory}`,
    target: `${to}://${directory}`,
    policy: { finalize: 'auto', ...(from === to && { compact: true }) },
  });
  const { outcome, reason } = await client.result(replica);
  if (outcome !== 'finalized') throw new Error(`${from} to ${to} was ${outcome}: ${reason}`);
  rmSync(join(data, replica.cluster), { recursive: true });
  const hooks = readFileSync(times, 'utf8').trim().split('\n').map(Number);
  const seconds = (hooks.at(-1) ?? Number.NaN) - (hooks[0] ?? Number.NaN);
  return { seconds, steps: await stepSeconds(replicaDirectory(stateDir, replica).journal) };
}

async function stepSeconds(journal: string): Promise<Map<string, number>> {
  const lines = await readJournal(nodeFileLayer, journal);
  const from = lines.findIndex(({ event, step }) => event === 'finish' && step === 'stop');
  const to = lines.findIndex(({ event, step }) => event === 'begin' && step === 'start');
  const steps = new Map<string, number>();
  for (let i = from + 1; i <= to; i += 1) {
    const [before, line] = [lines[i - 1], lines[i]];
    const name = line?.['event'] === 'finish' ? String(line['step']) : 'between';
    const ms = Date.parse(String(line?.['at'])) - Date.parse(String(before?.['at']));
    steps.set(name, (steps.get(name) ?? 0) + ms / 1000);
  }
  return steps;
}

async function roundTripSeconds(source: string): Promise<number> {
  const [archive, output] = [join(work, 'archive'), join(work, 'output')];
  const script = `mkdir "${output}" && tar -C "${source}" -c . | lz4 -q -c > "${archive}" && sync "${archive}" && lz4 -dqc "${archive}" | tar -x -C "${output}" && sync -f "${output}"`;
  const { wallSeconds } = await measure({ script, scratch: work });
  await bash(`rm -r "${archive}" "${output}" && sync`);
  return wallSeconds;
}

function stepsText(runs: readonly Downtime[]): string {
  const names = [...(runs[0]?.steps.keys() ?? [])];
  const of = (name: string) => median(runs.map(({ steps }) => steps.get(name) ?? 0));
  return names.map((name) => `${name} ${of(name).toFixed(3)}`).join(', ');
}

async function measureMove(client: MigrationClient, move: Move): Promise<void> {
  const [small, large] = [join(work, 'small'), join(work, 'large')];
  await writeSource(move[0], small, tinyBytes);
  await writeSource(move[0], large, parseByteSize(values.bytes));
  // Not counted: the agent loads the families.
  await migrate(client, move, small);
  const [tiny, full, references]: [Downtime[], Downtime[], number[]] = [[], [], []];
  for (let run = 0; run < Number(values.runs); run += 1) {
    tiny.push(await migrate(client, move, small));
    full.push(await migrate(client, move, large));
    references.push(await roundTripSeconds(large));
  }
  const ratios = full.map(({ seconds }, i) => seconds / (references[i] ?? Number.NaN));
  const seconds = (runs: Downtime[]) => runs.map((run) => run.seconds);
  const cells = [seconds(tiny), seconds(full), references, ratios].map((it) =>
    median(it).toFixed(2),
  );
  console.log(`| ${move.join(' to ')} | ${cells.join(' | ')} |`);
  if (values.steps) console.log(`  tiny: ${stepsText(tiny)}\n  large: ${stepsText(full)}`);
  for (const seed of [small, large]) rmSync(seed, { recursive: true });
}

mkdirSync(data);
const clock = { exec: ['sh', '-c', `date +%s.%N >> "${times}"`] };
// As a program would, `start` locks the file of its backend until the probe has seen that.
const lock = `cd "${data}/$QUORUMSHIFT_CLUSTER/raft"; for f in raft.db wal/wal-meta.db; do [ ! -f $f ] || setsid -f flock $f sleep 2 >/dev/null 2>&1; done`;
const start = { exec: ['sh', '-c', `${clock.exec.at(-1)}; ${lock}`] };
const hooks = { stop: clock, repoint: { exec: ['true'] }, start };
const config = agentConfigSchema.parse({ host: 'bench', stateDir, roots: [data], hooks });
const dev = await startDev({ config, log: () => {}, agentOutput: () => {} });
try {
  const temporal = await connectClient(dev);
  const client = new MigrationClient({ client: temporal, identity: 'bench' });
  console.log(`${machineText()}\n`);
  console.log(`| move | 16 KiB, s | ${values.bytes}, s | round trip, s | ratio |`);
  console.log('| --- | ---: | ---: | ---: | ---: |');
  const wanted = values.only.split(',');
  for (const move of moves) {
    if (wanted.some((part) => move.join(' to ').includes(part))) await measureMove(client, move);
  }
  await temporal.connection.close();
} finally {
  await dev.stop();
  rmSync(work, { recursive: true, force: true });
}
