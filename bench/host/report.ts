/**
 * docs/internals/benchmarks-host.md, and what it is made of (docs/internals/benchmarks-host.json).
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { aimText, formatted, isMet, valueOf, type Figure, type Section } from './figures.ts';

const docs = fileURLToPath(new URL('../../../docs/internals/', import.meta.url));
const stored = join(docs, 'benchmarks-host.json');

const method = [
  '- The storage host and the load generator are separate processes on one machine. The load ' +
    'generator uses the store in integrations/go, or runs raft-wal or raft-boltdb in its own ' +
    'process. Appended payloads are incompressible, and every append is durable when it is ' +
    'acknowledged.',
  '- Comparisons run in rounds, in alternating order. Each round gives one ratio, and the value ' +
    'is the median unless the row says otherwise. Sections were measured separately, so compare ' +
    'figures only within a section.',
  '- In a live migration, one client appends 1 KiB entries, one at a time. **The cutover pause ' +
    'that clients see** is the longest append during a cutover. The next rows show the longest ' +
    'append in an interval of the same length without a cutover. The pause inside the storage ' +
    'host is only the time for which it holds writes back.',
  '- The braft cluster is examples/braft, with one process for each node and each storage host. ' +
    'Its figures are for complete writes, which two of three nodes have made durable. All ' +
    'variants of the cluster share one machine with other work, so compare them only with each ' +
    'other.',
].join('\n');

const missedGoals = [
  '- **Appends, relative to raft-wal and raft-boltdb.** These stores write inside the Raft ' +
    'process. With a storage host, the request and the response cross a socket and wake several ' +
    'threads. A minimal Node server already takes as long as the goal allows.',
  '- **Dual write of single small appends.** Syncing two files at once takes longer than syncing ' +
    'one.',
  '- **Append p99 during a bootstrap.** The copy competes with the appends for CPU. Opening and ' +
    "closing stores causes many small syncs, which share the file system's journal with the " +
    'appends, and a second process starts.',
  '- **The cutover pause that clients see.** Just before the cutover, the storage host compares ' +
    'the writes since the proof and prepares the record, concurrently with the appends.',
].join('\n');

/** Sections of a run replace theirs; the others stay. `titles` is the order of all. */
export function save(measured: readonly Section[], titles: readonly string[]): void {
  const before = existsSync(stored)
    ? (JSON.parse(readFileSync(stored, 'utf8')) as readonly Section[])
    : [];
  const sections = titles.flatMap(
    (title) => [...measured, ...before].find((section) => section.title === title) ?? [],
  );
  writeFileSync(stored, `${JSON.stringify(sections, null, 1)}\n`);
  writeFileSync(join(docs, 'benchmarks-host.md'), hostDocument(sections));
}

export function hostDocument(sections: readonly Section[]): string {
  const parts = [
    '# Benchmarks of the storage host',
    '`npm run bench:host` generates this page from benchmarks-host.json. Do not edit it by hand.',
    '## Method',
    method,
    ...sections.flatMap(({ title, machine, figures }) => [
      `## ${title}`,
      `Measured on ${machine}.`,
      table(figures),
    ]),
    '## Why some goals are missed',
    missedGoals,
  ];
  return `${parts.join('\n\n')}\n`;
}

function table(figures: readonly Figure[]): string {
  const head = '| measurement | value | goal | result | raw values | samples |';
  const ruler = '| --- | ---: | ---: | --- | --- | --- |';
  return [head, ruler, ...figures.map((figure) => `| ${cells(figure).join(' | ')} |`)].join('\n');
}

function cells(figure: Figure): string[] {
  const met = isMet(figure);
  const judgement = met === null ? '' : met ? 'met' : '**missed**';
  const { name, measured = '', samples } = figure;
  return [
    name,
    formatted(figure, valueOf(figure)),
    aimText(figure),
    judgement,
    measured,
    each(samples),
  ];
}

/** A few one by one; of many the ends. */
function each(samples: readonly number[]): string {
  const text = (value: number) => value.toFixed(2);
  if (samples.length === 1) return '';
  if (samples.length <= 7) return samples.map(text).join(', ');
  return `${text(Math.min(...samples))} to ${text(Math.max(...samples))}`;
}
