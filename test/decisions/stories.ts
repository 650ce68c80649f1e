/**
 * Tables of decisions. A story lists what happens to a machine, and its last part is the decision
 * under test: `at swap, target loses an entry, swap`. A part is one of these:
 *
 * - `at <phase>` runs the migration until that phase is next.
 * - `<phase>` does the same, and then runs that step.
 * - `<phase> is killed` runs that step, whose result then does not reach the record.
 * - An event, such as those of events.ts.
 * - `<part> fails` requires that part to be refused, and continues.
 *
 * Stories with the same beginning share it through a copy of the disks, so most run a single step.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import { isPhase } from '../../core/phases.ts';
import { treeOf, type Machine, type World } from './machine.ts';
import { all, type Check, type Observed } from './outcomes.ts';

export type Events<M extends Machine = Machine> = Readonly<Record<string, (machine: M) => unknown>>;

type Table = (subject: string, stories: Readonly<Record<string, Check | readonly Check[]>>) => void;

/** Returns the function that declares tables for one kind of machine. */
export function storiesOn<M extends Machine>(
  create: (root: string) => M,
  events: Events<M>,
): Table {
  const directory = mkdtempSync(join(tmpdir(), 'stories-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  // Records and fences hold absolute paths, so every story runs in the same directory.
  const root = join(directory, 'machine');
  const uses = new Map<string, number>();
  const saved = new Map<string, { readonly copy: string; readonly world: World }>();

  async function play(machine: M, part: string): Promise<unknown> {
    const event = events[part];
    if (event !== undefined) return event(machine);
    if (part.endsWith(' fails'))
      return expect(play(machine, part.replace(/ fails$/, ''))).rejects.toHaveProperty('code');
    const phase = part.replace(/^at | is killed$/, '');
    if (!isPhase(phase)) throw new Error(`"${part}" is neither a phase nor an event`);
    await machine.runTo(phase);
    if (part.endsWith(' is killed')) return machine.stepWithoutResult(phase);
    return phase === part ? machine.step(phase) : undefined;
  }

  async function prepare(parts: readonly string[]): Promise<M> {
    rmSync(root, { recursive: true, force: true });
    const machine = create(root);
    const beginnings = beginningsOf(parts);
    const known = beginnings.findLastIndex((beginning) => saved.has(beginning));
    const start = saved.get(beginnings[known] ?? '');
    if (start === undefined) await machine.install();
    else {
      execFileSync('cp', ['-a', start.copy, root]);
      machine.world = structuredClone(start.world);
      await machine.restart();
    }
    for (const [i, beginning] of [...beginnings.entries()].slice(known + 1)) {
      await play(machine, parts[i] ?? '');
      const isFork = uses.get(beginning) !== (uses.get(beginnings[i + 1] ?? '') ?? 1);
      if (!isFork || !machine.canBeSavedAfter(beginning)) continue;
      const copy = join(directory, String(saved.size));
      execFileSync('cp', ['-a', root, copy]);
      saved.set(beginning, { copy, world: structuredClone(machine.world) });
      await machine.restart();
    }
    return machine;
  }

  return (subject, stories) => {
    describe.each([subject])('%s', () => {
      for (const [story, checks] of Object.entries(stories)) {
        const parts = story.split(', ');
        const last = parts.pop() ?? '';
        if (isPhase(last)) parts.push(`at ${last}`);
        for (const key of beginningsOf(parts)) uses.set(key, (uses.get(key) ?? 0) + 1);
        const check = all(...[checks].flat());
        const results = check.results?.join(', ') ?? '';
        if (results === '') throw new Error(`"${story}" names no result: use stating()`);
        test.each([`${story}: ${results}`])('%s', async () => {
          const machine = await prepare(parts);
          const before = observe(machine);
          const error: unknown = await play(machine, last).then(
            () => null,
            (thrown: unknown) => thrown,
          );
          const outcome = { machine, error, before, after: observe(machine) };
          await check(outcome);
        });
      }
    });
  };
}

function beginningsOf(parts: readonly string[]): string[] {
  return parts.map((_, i) => parts.slice(0, i + 1).join(', '));
}

function observe({ root, record }: Machine): Observed {
  // An attempt raises the fencing token before it checks anything.
  return { disks: treeOf(join(root, 'data')), record: { ...record, token: null, revision: null } };
}
