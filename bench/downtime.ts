/**
 * Measures how long a node is down in a whole workflow, from its stop hook to its start hook:
 *
 *     npm run bench:downtime
 *     npm run bench:downtime -- --bytes 256MiB --runs 3 --only rocksdb --steps
 *     sudo npm run bench:downtime -- --vault --limited
 *
 * It starts a Temporal server, a control worker and an agent, and prints the tables of
 * docs/internals/benchmarks.md. Each run is paired with a `tar | lz4`
 * round trip of its source. Needs four times `--bytes` of disk under `--work`.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  writeFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import type { MigrationRequest } from '../client/migration-request.ts';
import { MigrationClient } from '../client/temporal/migration-client.ts';
import type { ReplicaName } from '../core/ids.ts';
import { agentConfigSchema } from '../schemas/agent-config.ts';
import { readJournal } from '../storage/binding/record/journal.ts';
import { replicaDirectory } from '../storage/binding/record/replica-directory.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { startDev } from '../worker/dev/dev.ts';
import { connectClient } from '../worker/temporal/temporal-connection.ts';
import { parseByteSize } from './byte-size.ts';
import {
  oracleModule,
  writeMostlyFree,
  writeSmallValues,
  writeSource,
  writeWithLargeValue,
  writeWithSnapshot,
  writeWithVaultDb,
} from './downtime-sources.ts';
import { LimitedDisk } from './limited-disk.ts';
import { bash, machineText, measure, median } from './measure.ts';

const { values } = parseArgs({
  options: {
    bytes: { type: 'string', default: '1GiB' },
    runs: { type: 'string', default: '3' },
    /**
     * Runs only the moves whose name matches one of these comma-separated patterns, or only one
     * cache state.
     */
    only: { type: 'string', default: '' },
    /**
     * A built checkout of another release, whose agent is measured in pairs with this release's
     * agent.
     */
    against: { type: 'string' },
    huge: { type: 'boolean', default: false },
    /** Compacts a `vault.db` of small values instead, beside bbolt's own compaction. */
    vault: { type: 'boolean', default: false },
    /**
     * With this option, `vault.db` has lost most of its keys, and is stored on a disk with a
     * cloud's limits.
     */
    limited: { type: 'boolean', default: false },
    /** How many values were written to `vault.db`. A second file gets a tenth of them. */
    keys: { type: 'string', default: '1220000' },
    /** Also print where the time goes. */
    steps: { type: 'boolean', default: false },
    work: { type: 'string', default: tmpdir() },
  },
});

type Move = readonly [
  from: string,
  to: string,
  holds?: string,
  write?: (at: string) => Promise<void>,
];

/**
 * Every family is a source and a target. All moves are in place, as Consul, Nomad and Vault
 * require.
 */
const moves: readonly Move[] = [
  ['boltdb', 'wal', 'tiny', (at) => writeSource('boltdb', at, 16 * 1024)],
  ['boltdb', 'wal', '20,000 entries and a 300 MB snapshot', writeWithSnapshot],
  ['boltdb', 'wal'],
  ['wal', 'boltdb'],
  ['boltdb', 'boltdb'],
  ['boltdb', 'boltdb', 'a vault.db with one value of 40 MB', writeWithLargeValue],
  ['local', 'rocksdb'],
  ['local', 'sqlite'],
  ['local', 'local'],
  ['rocksdb', 'local'],
  ['sqlite', 'local'],
];

/** These moves run only with `--huge`, once each and without a reference. */
const hugeMoves: readonly Move[] = [
  ['boltdb', 'boltdb', '10 GB of which 100 MB are in use', writeMostlyFree],
  ['boltdb', 'boltdb', 'a 5 GB vault.db in use', writeWithVaultDb],
];

const work = mkdtempSync(join(values.work, 'quorumshift-downtime-'));
const disk = values.limited ? new LimitedDisk(join(work, 'disk'), 2 ** 36) : null;
const [data, seed, times] = [
  join(disk?.path ?? work, 'data'),
  join(work, 'seed'),
  join(work, 'times'),
];
let agents = 0;

interface Downtime {
  readonly seconds: number;
  /** The agent's peak memory. */
  readonly megabytes: number;
  /** Seconds in each step, and `between` them: in Temporal and in the writes of the record. */
  readonly steps: ReadonlyMap<string, number>;
}

/** `evicted` stands for a file that does not fit in the cache. */
type Cache = 'warm' | 'cold' | 'evicted';

/** Drops a synced file from the page cache, or reads it in. */
function cacheCommand(cache: Cache, file: string): string {
  return `dd if="${file}" of=/dev/null status=none ${cache === 'warm' ? 'bs=1M' : 'iflag=nocache count=0'}`;
}

/** Runs `use` on a copy of the seed, and then deletes the copy. */
async function withData<Result>(cache: Cache, use: () => Promise<Result>): Promise<Result> {
  await bash(`${values.huge ? 'mv' : 'cp -a'} "${seed}" "${data}" && : > "${times}" && sync`);
  const drop = `for f in "${data}"/vault.db*; do ${cacheCommand(cache, '$f')}; done 2>/dev/null; true`;
  if (cache !== 'warm') await bash(drop);
  const dropping = cache === 'evicted' ? setInterval(() => void bash(drop), 2000) : undefined;
  try {
    return await use();
  } finally {
    clearInterval(dropping);
    rmSync(data, { recursive: true });
  }
}

/** Puts a shell, and what it starts, under the limits of the disk. */
const limit = disk === null ? '' : `echo $$ > "${disk.processes}" && `;

/**
 * Runs `use` with a new agent of the release in `checkout`, as on a server that is migrated once.
 */
async function withAgent<Result>(
  [from, to]: Move,
  { checkout, cache }: { readonly checkout: string; readonly cache: Cache },
  use: (
    input: MigrationRequest,
    agent: {
      readonly pid: number | undefined;
      readonly stateDir: string;
      readonly replica: ReplicaName;
    },
  ) => Promise<Result>,
): Promise<Result> {
  const host = `m${(agents += 1)}`;
  const replica = { cluster: host, member: 'n1' };
  const [stateDir, config, vaultDb] = [
    join(work, host),
    join(work, 'agent.json'),
    join(data, 'vault.db'),
  ];
  const replicas = existsSync(join(seed, 'vault.db')) ? { [`${host}/n1`]: { vaultDb } } : {};
  // The checks before the stop read the file, so only the hook can leave the cache cold.
  const stop = { exec: ['sh', '-c', `${cacheCommand(cache, vaultDb)}; ${clock.exec.at(-1)}`] };
  const hooks = { stop: cache === 'warm' ? clock : stop, repoint: { exec: ['true'] }, start };
  const signing = { enforce: false };
  writeFileSync(
    config,
    JSON.stringify({ host, stateDir, roots: [data], hooks, replicas, signing }),
  );
  const words = [
    'agent',
    '--config',
    config,
    '--address',
    dev.address,
    '--namespace',
    dev.namespace,
  ];
  const input: MigrationRequest = {
    replica,
    host,
    source: `${from}://${data}/raft`,
    target: `${to}://${data}/raft`,
    policy: { finalize: 'auto', allow: ['unchecked-group'], ...(from === to && { compact: true }) },
  };
  return withData(cache, async () => {
    const command = [process.execPath, join(checkout, 'bin/quorumshift.mjs'), ...words];
    const agent = spawn('sh', ['-c', `${limit}exec "$@"`, 'sh', ...command], { stdio: 'ignore' });
    const ended = once(agent, 'exit');
    try {
      return await use(input, { pid: agent.pid, stateDir, replica });
    } finally {
      agent.kill();
      await ended;
    }
  });
}

function migrate(move: Move, checkout: string, cache: Cache = 'warm'): Promise<Downtime> {
  return withAgent(move, { checkout, cache }, async (input, { pid, stateDir, replica }) => {
    await client.start(input);
    const { outcome, reason } = await client.result(replica);
    if (outcome !== 'finalized') throw new Error(`${nameOf(move)} was ${outcome}: ${reason}`);
    const ran = readFileSync(times, 'utf8').trim().split('\n').map(Number);
    const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
    return {
      seconds: (ran.at(-1) ?? Number.NaN) - (ran[0] ?? Number.NaN),
      megabytes: (Number(peak?.[1]) * 1024) / 1e6,
      steps: await stepSeconds(replicaDirectory(stateDir, replica).journal),
    };
  });
}

/** Describes a compaction's estimate, without the server's restart, and what the plan has cost. */
function planText(move: Move, cache: Cache): Promise<string> {
  return withAgent(move, { checkout: '.', cache }, async (input) => {
    const [beganMs, before] = [performance.now(), disk?.reads ?? 0];
    const { bytes, space } = await client.plan(input);
    const seconds = (performance.now() - beganMs) / 1000;
    const reads =
      disk === null ? '' : ` and ${Math.round((disk.reads - before) / seconds)} reads a second`;
    const estimate = ((space?.workMs ?? Number.NaN) / 1000).toFixed(1);
    return `  the plan estimates ${estimate} s for ${Math.round(bytes / 1e6)} MB, and takes ${seconds.toFixed(0)} s${reads}`;
  });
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

function nameOf([from, to, holds = `${values.bytes} log`]: Move): string {
  return `${from} to ${to}, ${holds}`;
}

/** Runs the migration, each reference and the other release in turn, in alternating order. */
async function printRow(
  name: string,
  migration: (checkout: string) => Promise<Downtime>,
  references: readonly (() => Promise<number>)[],
): Promise<void> {
  const { against, huge, runs } = values;
  const ours: Downtime[] = [];
  const theirs: Downtime[] = [];
  const earlier =
    against === undefined
      ? null
      : async () => {
          theirs.push(await migration(against));
          return theirs.at(-1)?.seconds ?? Number.NaN;
        };
  const others = [...references, earlier].map((run) => ({ run, seconds: [] as number[] }));
  const parts = [
    async () => ours.push(await migration('.')),
    ...others.map(
      ({ run, seconds }) =>
        async () =>
          !huge && run && seconds.push(await run()),
    ),
  ];
  for (let run = 0; run < (huge ? 1 : Number(runs)); run += 1) {
    for (const part of run % 2 === 0 ? parts : parts.toReversed()) await part();
  }
  const ratios = others.map(({ seconds: to }) =>
    to.length === 0 ? '' : median(to.map((other, i) => (ours[i]?.seconds ?? 0) / other)).toFixed(2),
  );
  const seconds = median(ours.map((run) => run.seconds)).toFixed(2);
  const peakOf = (all: readonly Downtime[]) =>
    Math.max(...all.map((run) => run.megabytes)).toFixed(0);
  const megabytes = `${peakOf(ours)}${theirs.length > 0 ? ` (the other: ${peakOf(theirs)})` : ''}`;
  console.log(`| ${[name, seconds, ...ratios, megabytes].join(' | ')} |`);
  for (const all of values.steps ? [ours, theirs] : [])
    if (all.length > 0) console.log(`  ${stepsText(all)}`);
}

async function measureMoves(): Promise<void> {
  console.log('| move | seconds | to a round trip | to the other release | peak MB |');
  console.log('| --- | ---: | ---: | ---: | ---: |');
  for (const move of values.huge ? hugeMoves : moves) {
    if (!new RegExp(values.only.replaceAll(',', '|')).test(nameOf(move))) continue;
    const [from, , , write = (at) => writeSource(from, at, parseByteSize(values.bytes))] = move;
    mkdirSync(seed);
    await write(join(seed, 'raft'));
    await printRow(nameOf(move), (checkout) => migrate(move, checkout), [
      () => roundTripSeconds(seed),
    ]);
    if (from === move[1] && !values.huge) console.log(await planText(move, 'warm'));
    rmSync(seed, { recursive: true, force: true });
  }
}

/**
 * Measures the compaction of `vault.db`. Both references time bbolt's `Compact`, which validates
 * nothing, until its result is durable.
 */
async function measureVaultDb(): Promise<void> {
  const [oracle, file] = [join(work, 'oracle'), join(data, 'vault.db')];
  const move: Move = ['boltdb', 'boltdb'];
  await bash(`go build -C ${oracleModule} -buildvcs=false -o "${oracle}" .`);
  console.log(
    '| file | seconds | to `bbolt compact` | to one without syncs | to the other release | peak MB |',
  );
  console.log('| --- | ---: | ---: | ---: | ---: | ---: |');
  for (const keys of [Number(values.keys), Math.round(Number(values.keys) / 10)]) {
    mkdirSync(seed);
    await writeSmallValues(join(seed, 'raft'), keys, { expiredPercent: disk === null ? 0 : 70 });
    const megabytes = Math.round(statSync(join(seed, 'vault.db')).size / 1e6);
    for (const cache of disk === null ? (['warm', 'cold'] as const) : (['evicted'] as const)) {
      const name = `${megabytes} MB, ${cache}`;
      if (!new RegExp(values.only.replaceAll(',', '|')).test(name)) continue;
      const compact = (how: string) => () =>
        withData(cache, async () => {
          const script = `${limit}"${oracle}" ${how} "${file}" "${file}.new" && sync "${file}.new"`;
          return (await measure({ script, scratch: work })).wallSeconds;
        });
      await printRow(name, (checkout) => migrate(move, checkout, cache), [
        compact('compact-as-command'),
        compact('compact'),
      ]);
      console.log(await planText(move, cache));
    }
    rmSync(seed, { recursive: true });
  }
}

const clock = { exec: ['sh', '-c', `date +%s.%N >> "${times}"`] };
// As a program would, `start` locks the file of its backend until the probe has seen the lock.
const lock = `cd "${data}/raft"; for f in raft.db wal/wal-meta.db; do [ ! -f $f ] || setsid -f flock $f sleep 2 >/dev/null 2>&1; done`;
const start = { exec: ['sh', '-c', `${clock.exec.at(-1)}; ${lock}`] };
const idle = {
  host: 'idle',
  stateDir: join(work, 'dev'),
  roots: [work],
  signing: { enforce: false },
};
const dev = await startDev({
  config: agentConfigSchema.parse(idle),
  log: () => {},
  agentOutput: () => {},
});
const temporal = await connectClient(dev);
const client = new MigrationClient({ client: temporal, identity: 'bench' });
try {
  console.log(`${machineText()}\n`);
  await (values.vault ? measureVaultDb() : measureMoves());
} finally {
  await temporal.connection.close();
  await dev.stop();
  disk?.remove();
  rmSync(work, { recursive: true, force: true });
}
