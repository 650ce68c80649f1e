/** A state moves from one family to another, in each of the ways that a migration moves it. */
import { deepStrictEqual, ok } from 'node:assert/strict';

import type { Instance, InstanceUris } from '../contracts.ts';
import { compareInstances } from '../equivalence/compare.ts';
import { copyState } from '../image/copy-state.ts';
import { bringForward } from '../replication/catch-up.ts';
import {
  appendOf,
  entriesOf,
  snapshotOf,
  voteA,
  withSubject,
  type ConformanceEnv,
  type Subject,
} from './conformance-env.ts';
import { moves } from './conformance-pairs.ts';
import { dumpState } from './state-dump.ts';
import { dumpModel } from './state-model.ts';

/** A case for two families. `run` rejects when the target does not come to hold the state. */
export interface MoveCase {
  readonly name: string;
  run(source: ConformanceEnv, target: ConformanceEnv): Promise<void>;
}

export const moveCases: readonly MoveCase[] = [
  {
    name: 'a copy of an empty instance equals its source',
    run: (source, target) =>
      withSubject(source, (subject) => withCopy(subject, target, async () => {})),
  },
  {
    name: 'a copy of a log, a vote and a snapshot equals its source',
    run: (source, target) =>
      withSubject(source, async (subject) => {
        await fill(subject);
        await withCopy(subject, target, async () => {});
      }),
  },
  {
    name: 'a copy catches up with each kind of mutation',
    run: (source, target) =>
      withSubject(source, async (subject) => {
        await fill(subject);
        await withCopy(subject, target, async (copy) => {
          for (const move of Object.values(moves)) {
            await subject.apply(move(subject.model));
            const options = { snapshot: 'copy-if-other', maxBytes: null } as const;
            ok(await bringForward(copy, subject.instance, options));
            deepStrictEqual(await dumpState(copy), dumpModel(subject.model));
          }
        });
      }),
  },
];

async function fill(subject: Subject): Promise<void> {
  await subject.apply({ ...appendOf(0n, 500), meta: { term: 2n, votedFor: voteA } });
  const large = entriesOf(501n, 502n, 2n).map((entry) => ({
    ...entry,
    payload: Buffer.alloc(3 * 1024 * 1024, `large entry ${entry.index}`),
  }));
  await subject.apply({ entries: { after: 500n, list: large } });
  await subject.apply({ snapshot: snapshotOf(200n, 'moved') });
  await subject.apply({ truncate: { firstKept: 150n } });
}

/** Copies the subject, runs `body` on the copy, and compares both after a reopen. */
async function withCopy(
  subject: Subject,
  target: ConformanceEnv,
  body: (copy: Instance) => Promise<void>,
): Promise<void> {
  const { family, context } = target;
  const uris: InstanceUris = target.uris();
  const staging = await family.stage(uris, context);
  await copyState(subject.instance, staging).catch(async (error: unknown) => {
    await staging.close();
    throw error;
  });
  await staging.publish();
  const copy = await family.open(uris, 'read-write', context);
  try {
    await body(copy);
  } finally {
    await copy.close();
  }
  const reopened = await family.open(uris, 'read-only', context);
  try {
    deepStrictEqual(await dumpState(reopened), dumpModel(subject.model));
    ok((await compareInstances(subject.instance, reopened)).equal, 'their digests differ');
  } finally {
    await reopened.close();
  }
}
