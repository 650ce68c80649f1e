/** The test files of `npm test`, `npm test -- --gate` and `npm test -- --all`. */
import { readdirSync, readFileSync } from 'node:fs';
import { relative } from 'node:path';

import { gateAndAll } from './long-files.ts';
import { onlyAll } from './outside-gate.ts';

const outsideGate = Object.keys(onlyAll);
const skipped = { quick: [...gateAndAll, ...outsideGate], gate: outsideGate, all: [] } as const;

export type Suite = keyof typeof skipped;

/** Whether an entry of those lists names this file, or a folder that contains it. */
export function matches(entry: string, file: string): boolean {
  return entry.endsWith('/') ? file.startsWith(entry) : file === entry;
}

/** Returns the path below `test/` of a compiled test's source. */
export function sourceOf(compiled: string): string {
  return relative('dist/test', compiled).replace(/\.js$/, '.ts');
}

/** Paths of the sources below `test/`. */
export function filesOf(suite: Suite): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.test.ts'))
    .filter((file) => !skipped[suite].some((entry) => matches(entry, file)));
}

/** The folders of each part that `.ci/run` can run alone. */
export function parts(): Record<string, string[]> {
  return JSON.parse(readFileSync('test/setup/parts.json', 'utf8'));
}

/** Returns the part that a file belongs to, which is the first part that has its folder. */
export function partOf(file: string): string | undefined {
  return Object.entries(parts()).find(([, folders]) =>
    folders.some((one) => file.startsWith(one)),
  )?.[0];
}
