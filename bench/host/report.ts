/**
 * docs/internals/benchmarks-host.md, and what it is made of (docs/internals/benchmarks-host.json).
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { aimText, formatted, isMet, valueOf, type Figure, type Section } from './figures.ts';

const docs = fileURLToPath(new URL('../../../docs/', import.meta.url));
const stored = join(docs, 'benchmarks-host.json');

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
    'Written by `npm run bench:host` from docs/internals/benchmarks-host.json; do not edit by hand.',
    ...sections.flatMap(({ title, machine, figures }) => [
      `## ${title}`,
      `On ${machine}.`,
      table(figures),
    ]),
    '## How',
    how(),
  ];
  return `${parts.join('\n\n')}\n`;
}

function table(figures: readonly Figure[]): string {
  const head = '| what | figure | aim | judgement | measured | of each |';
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

function how(): string {
  return (
    '- The storage host and the load generator (Go, with the store of integrations/go) are ' +
    "processes of their own on one machine. raft-wal and raft-boltdb run in the load generator's " +
    'process.\n' +
    '- The braft cluster is examples/braft, with each node and each storage host a process of its ' +
    'own. Its figures are of whole writes, which two nodes of three have made durable. All of ' +
    'these clusters run at once, beside whatever else the machine does: compare them only with ' +
    'one another.\n' +
    '- Whatever is compared runs in rounds of alternating order. Each round gives one ratio, and ' +
    'the figure is the median of all rounds, unless the table says otherwise.\n' +
    '- Payloads do not compress, and every append is durable when it is answered.'
  );
}
