/**
 * A whole live migration, from the mirror to finalize: the longest append that a client sees, and
 * the bytes that the storage host reads.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import { parseByteSize } from '../byte-size.ts';
import type { Figure } from './figures.ts';
import { HostProcess } from './host-process.ts';
import { LoadProcess } from './load-process.ts';
import type { Setting } from './setting.ts';

/** One append at a time, so that every pause delays one. */
const shape = { inFlight: 1, entries: 1, entryBytes: 1024 };
const member = 'n1';

/** The client takes a snapshot and truncates this often, which keeps the log at its size. */
const truncateEveryMs = 10_000;

interface Subject {
  readonly host: HostProcess;
  readonly load: LoadProcess;
  readonly entries: number;
}

interface Interval {
  readonly name: string;
  readonly seconds: number;
  readonly longestMs: number;
  readonly readBytes: number;
}

export async function measureWholeMigration(
  setting: Setting,
  [source, target]: readonly [string, string],
): Promise<Figure[]> {
  const logBytes = parseByteSize(setting.quick ? '16MiB' : '1GiB');
  const entries = logBytes / shape.entryBytes;
  const steps = await withReplica(setting, { source, entries }, async (subject) => {
    const { host } = subject;
    return measureSteps(subject, {
      mirror: () => host.mirror(member, `${target}://${host.directory}/target`),
      validation: () => host.prove(member),
      cutover: () => host.cutOver(member),
      'full validation in the soak': () => host.prove(member),
      finalize: () => host.finalize(member),
    });
  });
  // A maximum grows with the time observed, so an equal replica runs for just as long.
  const without = await withReplica(setting, { source, entries }, (subject) =>
    measureSteps(subject, { idle: () => delay(totalOf(steps).seconds * 1000) }),
  );
  return figuresOf(steps, { ...totalOf(without), name: 'no migration' }, logBytes);
}

/** Serves a new replica whose log has that many entries. */
async function withReplica(
  setting: Setting,
  { source, entries }: { readonly source: string; readonly entries: number },
  measure: (subject: Subject) => Promise<Interval[]>,
): Promise<Interval[]> {
  const directory = join(setting.work, 'whole');
  const host = await HostProcess.start(directory, { [member]: source });
  const load = new LoadProcess(setting.load, { store: 'host', socket: host.socket, member });
  try {
    const bulk = { ...shape, entries: 512 };
    await load.start(bulk);
    for (let written = 0; written < entries; await delay(20))
      written += (await load.take()).appends * bulk.entries;
    await load.stop();
    await load.keep(entries);
    await load.run(shape, setting.quick ? 0.5 : 5);
    setting.log(`${source}: the log has ${entries} entries`);
    return await measure({ host, load, entries });
  } finally {
    await load.end();
    await host.stop();
    rmSync(directory, { recursive: true });
  }
}

/** Runs the steps in order while the client appends and truncates. */
async function measureSteps(
  { host, load, entries }: Subject,
  steps: Readonly<Record<string, () => Promise<unknown>>>,
): Promise<Interval[]> {
  const intervals: Interval[] = [];
  // A failed truncation ends the load generator, which the next request reports.
  const truncating = setInterval(() => void load.keep(entries).catch(() => {}), truncateEveryMs);
  try {
    for (const [name, step] of Object.entries(steps)) {
      const before = host.readBytes();
      await load.start(shape);
      await step();
      // Stopping waits for the last append, so a pause counts for the step that caused it.
      const { seconds, longest } = await load.stop();
      intervals.push({
        name,
        seconds,
        longestMs: longest / 1000,
        readBytes: host.readBytes() - before,
      });
    }
    return intervals;
  } finally {
    clearInterval(truncating);
  }
}

function totalOf(steps: readonly Interval[]): Interval {
  return {
    name: 'whole migration',
    seconds: steps.reduce((sum, { seconds }) => sum + seconds, 0),
    longestMs: Math.max(...steps.map(({ longestMs }) => longestMs)),
    readBytes: steps.reduce((sum, { readBytes }) => sum + readBytes, 0),
  };
}

function figuresOf(steps: readonly Interval[], without: Interval, logBytes: number): Figure[] {
  const whole = totalOf(steps);
  const all = [whole, without, ...steps];
  return [
    {
      name: 'longest append, relative to no migration',
      unit: 'ratio',
      samples: [whole.longestMs / without.longestMs],
      aim: { atMost: 2 },
    },
    ...all.map(({ name, longestMs, seconds }): Figure => ({
      name: `longest append: ${name}`,
      unit: 'ms',
      samples: [longestMs],
      measured: `in ${seconds.toFixed(1)} s`,
    })),
    ...all.map(({ name, readBytes }): Figure => ({
      name: `bytes read, relative to the log: ${name}`,
      unit: 'ratio',
      samples: [readBytes / logBytes],
      measured: `${(readBytes / 2 ** 20).toFixed(0)} MiB`,
    })),
  ];
}
