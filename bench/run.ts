/**
 * Compares quorumshift with tar, lz4 and openssl on one generated braft directory:
 *
 *     npm run bench -- --bytes 1GiB --pairs 5
 *     npm run bench -- --only "import into" --kinds text
 *     npm run bench -- --bytes 64MiB --pairs 1 --only export
 *     npm run bench -- --only fleet --pairs 3
 *     npm run bench -- --only hashicorp
 *     npm run bench -- --only memory
 *
 * It prints the figures of docs/internals/benchmarks.md.
 * Pairs run as A B, B A, A B, … in one process, so that what the machine does besides hits both.
 * With Go, raft-wal's own way to copy a log is compared, too.
 * Needs three to five times `--bytes` of disk under `--work`; `memory`, which is measured only when
 * it is named, 25 times.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { findTemporalBinary } from '../worker/dev/temporal-server-source.ts';
import { writeBraftDirectory } from './braft-directory.ts';
import { parseByteSize } from './byte-size.ts';
import { benchmarkCases, quorumshift, type BenchmarkCase, type Workplace } from './cases.ts';
import { measureFleet } from './fleet.ts';
import { measureLostFleet } from './lost-fleet.ts';
import { measureHashicorp } from './hashicorp.ts';
import { bash, machineText, measure, type Measurement } from './measure.ts';
import { measureMemory } from './memory.ts';
import type { PayloadKind } from './payload-source.ts';
import {
  caseTable,
  cpuTable,
  fleetTable,
  memoryTable,
  type CaseResult,
  type Pair,
} from './report.ts';
import { measureUnits } from './unit-costs.ts';

const { values } = parseArgs({
  options: {
    bytes: { type: 'string', default: '1GiB' },
    'entry-bytes': { type: 'string', default: '1024' },
    pairs: { type: 'string', default: '5' },
    seed: { type: 'string', default: '1' },
    /** Only cases whose name has one of these in it, split at commas. */
    only: { type: 'string', default: '' },
    kinds: { type: 'string', default: 'text,random' },
    work: { type: 'string', default: tmpdir() },
    /** Has no effect, because every run prints its tables. */
    print: { type: 'boolean', default: false },
  },
});

const pairs = Number(values.pairs);
const seed = Number(values.seed);
const entryBytes = parseByteSize(values['entry-bytes']);
const workload = { size: values.bytes, entryBytes, seed };
const wanted = values.only.split(',');
const isWanted = (name: string) => wanted.some((part) => name.includes(part));
const hasGo = await bash('command -v go').then(
  () => true,
  () => false,
);
const cases = benchmarkCases.filter(
  ({ name, needsGo = false }) => isWanted(name) && (hasGo || !needsGo),
);
const work = mkdtempSync(join(values.work, 'quorumshift-bench-'));
try {
  print(machineText());
  for (const kind of kindsOf(values.kinds)) {
    if (cases.length > 0) await runKind(kind);
    if (wanted.includes('memory'))
      print(memoryTable(await measureMemory({ ...workload, kind, work })));
  }
  if (isWanted('hashicorp') && hasGo) print(await measureHashicorp({ work, pairs }));
  if (isWanted('fleet rollout'))
    print(fleetTable(await measureFleet({ bin: await temporal(), pairs, log })));
  if (isWanted('lost fleet')) print(await measureLostFleet({ bin: await temporal(), work }));
} finally {
  rmSync(work, { recursive: true, force: true });
}

function print(block: string): void {
  console.log(`\n${block.trimEnd()}\n`);
}

function log(line: string): void {
  console.log(line);
}

async function temporal(): Promise<string> {
  return (await findTemporalBinary({ env: process.env, install: true, log })).binary;
}

function kindsOf(text: string): PayloadKind[] {
  return text.split(',').map((kind) => {
    if (kind !== 'text' && kind !== 'random') throw new TypeError(`no such payload: ${kind}`);
    return kind;
  });
}

async function runKind(kind: PayloadKind): Promise<void> {
  const at = await prepare(kind);
  const results: CaseResult[] = [];
  const costs = await measureUnits({ source: at.source, kind, scratch: work });
  for (const benchmark of cases) {
    console.log(`measuring ${benchmark.name}`);
    results.push({ benchmark, pairs: await runCase(benchmark, at) });
  }
  print(caseTable(results, kind));
  print(cpuTable(results, costs, parseByteSize(values.bytes)));
  print(`The disk alone writes 1 GiB in ${costs.diskSeconds.toFixed(2)} s.`);
  rmSync(join(work, kind), { recursive: true });
}

/** The inputs of every case, made once and synced. */
async function prepare(kind: PayloadKind): Promise<Workplace> {
  const place = join(work, kind);
  const at = {
    source: join(place, 'source'),
    twin: join(place, 'twin'),
    image: join(place, 'image'),
    archive: join(place, 'archive.tar.lz4'),
    output: join(place, 'output'),
    wal: join(place, 'wal'),
    migrate: join(place, 'migrate'),
  };
  console.log(`generating ${values.bytes} of ${kind} in ${place}`);
  const bytes = parseByteSize(values.bytes);
  // The same seed: the twin has the same state.
  for (const directory of [at.source, at.twin]) {
    writeBraftDirectory({ directory, bytes, entryBytes, kind, seed });
  }
  await bash(quorumshift(`export "local://${at.source}" --image "${at.image}"`));
  if (cases.some(({ name }) => name === 'verify local with rocksdb')) {
    await bash(quorumshift(`import --image "${at.image}" "rocksdb://${at.twin}-rocksdb"`));
  }
  if (cases.some(({ needsGo }) => needsGo)) {
    const module = fileURLToPath(new URL('../../bench/load', import.meta.url));
    await bash(`cd "${module}" && go build -o "${at.migrate}" ./migrate`);
    await bash(`"${at.migrate}" fill "${at.source}/log" "${at.wal}"`);
  }
  await bash(`tar -C "${at.source}" -c . | lz4 -q -c > "${at.archive}"; sync`);
  return at;
}

async function runCase(benchmark: BenchmarkCase, at: Workplace): Promise<Pair[]> {
  const runs = { ours: benchmark.ours(at), reference: benchmark.reference(at) };
  // Not counted: the page cache and the program's own pages become warm for both.
  await runOnce(runs.reference, at);
  await runOnce(runs.ours, at);
  const done: Pair[] = [];
  for (let round = 0; round < pairs; round++) {
    if (round % 2 === 0) {
      const ours = await runOnce(runs.ours, at);
      done.push({ ours, reference: await runOnce(runs.reference, at) });
    } else {
      const reference = await runOnce(runs.reference, at);
      done.push({ ours: await runOnce(runs.ours, at), reference });
    }
  }
  return done;
}

/** What the run before left to be written must not be paid for by the next. */
async function runOnce(script: string, at: Workplace): Promise<Measurement> {
  if (existsSync(at.output)) rmSync(at.output, { recursive: true });
  await bash('sync');
  return measure({ script, scratch: work });
}
