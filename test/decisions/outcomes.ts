/** What a story of stories.ts can expect of its last part. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

import { expect } from 'vitest';

import { messageOf } from '../../core/errors.ts';
import type { Side } from '../../core/migration/losses.ts';
import type { Phase } from '../../core/phases.ts';
import { readJournal } from '../../storage/binding/record/journal.ts';
import { readAnyFence } from '../../storage/files/fence-text.ts';
import type { Machine } from './machine.ts';

export interface Observed {
  readonly disks: readonly string[];
  readonly record: object;
}

interface Outcome {
  readonly machine: Machine;
  /** Null if it has succeeded. */
  readonly error: unknown;
  readonly before: Observed;
  readonly after: Observed;
}

export interface Check {
  (outcome: Outcome): void | Promise<void>;
  /** What it expects, for the name of its test. */
  readonly results?: readonly string[];
}

export function stating(result: string, check: Check): Check {
  return Object.assign((outcome: Outcome) => check(outcome), { results: [result] });
}

export const succeeds: Check = stating('succeeds', ({ error }) => expect(error).toBeNull());

export const touchesNothing: Check = stating('touches nothing', ({ before, after }) =>
  expect(after.disks).toEqual(before.disks),
);

export const recordsNothing: Check = stating('records nothing', ({ before, after }) =>
  expect(after.record).toEqual(before.record),
);

export function all(...checks: readonly Check[]): Check {
  const each: Check = async (outcome) => {
    for (const check of checks) await check(outcome);
  };
  return Object.assign(each, {
    results: [...new Set(checks.flatMap(({ results = [] }) => results))],
  });
}

/** It throws, possibly after a part of its work. */
export function fails(code: string, text = ''): Check {
  return stating(`fails with ${code}`, ({ error }) => {
    expect(error, messageOf(error)).toMatchObject({ code });
    expect(messageOf(error)).toContain(text);
  });
}

/** It throws, and has changed neither the disks nor the record. */
export function refuses(code: string, text = ''): Check {
  return stating(`refuses with ${code}`, all(fails(code, text), touchesNothing, recordsNothing));
}

/** It refuses until an operator accepts one of exactly these losses. */
export function asks(choices: string, text = ''): Check {
  return stating(
    `asks for ${choices}`,
    all(refuses('migration.needs-choice', text), ({ error }) =>
      expect(error).toHaveProperty('details.choices', choices),
    ),
  );
}

/** The step leads to `phase`, with these facts in its result. An undefined one must be absent. */
export function goesTo(phase: Phase, facts: Readonly<Record<string, unknown>> = {}): Check {
  return stating(
    `goes to ${phase}`,
    all(succeeds, ({ machine: { record } }) => {
      const result = record?.migration?.results.at(-1) ?? record?.lastEnded?.last;
      expect(result?.next, JSON.stringify(result?.info)).toBe(phase);
      for (const [name, value] of Object.entries(facts))
        expect(result?.info[name]).toEqual(
          value instanceof RegExp ? expect.stringMatching(value) : value,
        );
    }),
  );
}

/** The step touches nothing, and the rollback examines both copies again. */
export function looksAgain(reason: RegExp): Check {
  return all(goesTo('rollback-fence', { reason }), touchesNothing);
}

/** Exactly these copies exist, as {@link Machine.copies} names them. */
export function leaves(...copies: readonly string[]): Check {
  return stating(`leaves ${copies.join(' and ') || 'no copy'}`, ({ machine }) =>
    expect(machine.copies()).toEqual(copies.toSorted()),
  );
}

export function records(part: object): Check {
  return stating(
    `records ${Object.keys(part).join(' and ')}`,
    all(succeeds, ({ machine }) => expect(machine.record).toMatchObject(part)),
  );
}

/** The side opens, and its log ends at this index. */
export function holds(side: Side, lastIndex: bigint): Check {
  return stating(
    `the ${side} ends at ${lastIndex}`,
    all(succeeds, async ({ machine }) => {
      const instance = await machine.open(side, 'read-only');
      expect(instance.state().lastIndex).toBe(lastIndex);
      await instance.close();
    }),
  );
}

/** Each path of the side has a fence, which says this of its data and where it is. */
export function fences(side: Side, content: 'directory' | 'nothing' | 'deleted', tag = ''): Check {
  return stating(
    `fences the ${side}`,
    all(succeeds, async ({ machine }) => {
      for (const path of machine.paths(side))
        expect(await readAnyFence(machine.files, path)).toMatchObject({
          holds: content,
          parked: expect.stringContaining(`.quorumshift-${tag}`),
        });
    }),
  );
}

/** @param path below the disks' mount points, as `old/raft/id` @param text null if it is absent */
export function hasFile(path: string, text: string | null = ''): Check {
  return stating(`${text === null ? 'has no' : 'has'} ${path}`, ({ machine }) => {
    const file = join(machine.root, 'data', path);
    expect(existsSync(file) ? readFileSync(file, 'utf8') : null).toEqual(
      text === null ? null : expect.stringContaining(text),
    );
  });
}

export function runsOn(side: Side, more: object = {}): Check {
  return stating(`runs on the ${side}`, (outcome) =>
    records({ primary: { uris: outcome.machine[side] }, ...more })(outcome),
  );
}

export function journals(line: object): Check {
  return stating(
    `journals ${Object.keys(line).join(' and ')}`,
    all(succeeds, async ({ machine: { files, store } }) => {
      expect((await readJournal(files, store.directory.journal)).at(-1)).toMatchObject(line);
    }),
  );
}

export function rejects(text: string): Check {
  return stating(`rejects with "${text}"`, ({ error }) =>
    expect(error).toHaveProperty('message', expect.stringContaining(text)),
  );
}

/** For a refusal that opens or closes a side, which rewrites some of its files. */
export function keepsBoth(code: string, text = ''): Check {
  return all(fails(code, text), recordsNothing, leaves('old', 'new'));
}

/** After `hooks note their URIs`. The URIs of the source and the target are never exchanged. */
export function tellsHook(side: Side): Check {
  return stating(`gives its hook the ${side}`, ({ machine: m }) =>
    expect(readFileSync(`${m.root}/uris`, 'utf8')).toBe(
      `${m[side].log} ${m.source.log} ${m.target.log}`,
    ),
  );
}

export const hidesTarget: Check = stating('gives the target a private parent', ({ machine }) =>
  expect(statSync(`${machine.disk('target')}/raft`).mode & 0o777).toBe(0o700),
);
