/** Snapshots whose tree is not just their listed files (FAM-9). */
import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';

import type { SnapshotFileName } from '../contracts.ts';
import { byPathBytes } from '../snapshots/snapshot-path.ts';
import {
  rejectsWith,
  snapshotOf,
  withSubject,
  type ConformanceCase,
  type ConformanceEnv,
} from './conformance-env.ts';
import { dumpState } from './state-dump.ts';
import {
  dumpModel,
  emptyModel,
  prepareSnapshot,
  type ModelFile,
  type ModelSnapshot,
} from './state-model.ts';

/** Has every kind of entry that braft can leave in a snapshot. */
export function wholeTreeOf(lastIncludedIndex: bigint, label: string): ModelSnapshot {
  const userMeta = Buffer.from([0x0a, 1, 7]);
  const file = (path: string, more: Partial<ModelFile> = {}): ModelFile => {
    const isEmpty = path.endsWith('/') || more.listing === 'absent';
    const content = Buffer.from(isEmpty ? '' : `${path} of ${label}`);
    return { path, content, userMeta: null, ...more };
  };
  const files = [
    file('a/listed', { userMeta }),
    file('a/unlisted', { listing: 'unlisted' }),
    file('checkpoint/', { userMeta }),
    file('checkpoint/CURRENT'),
    file('checkpoint/empty/'),
    file('checkpoint/never', { listing: 'absent' }),
    file('empty/inner/', { listing: 'unlisted' }),
    file('nowhere/remote', { listing: 'absent', userMeta }),
    file('tables/000012.sst', { listing: 'unlisted' }),
  ];
  return { ...snapshotOf(lastIncludedIndex, label), files };
}

const keepsListing = ({ family }: ConformanceEnv) => family.limits.keepsListing === true;

export const treeCases: readonly ConformanceCase[] = [
  {
    name: 'unlisted files, directories and absent names: read back as such, or not claimed',
    clauses: ['FAM-9'],
    run: (env) =>
      withSubject(env, async (subject) => {
        const writer = await subject.instance.snapshots.begin(snapshotOf(4n, 'four').meta);
        await writer.abort();
        strictEqual(writer.keepsListing === true, keepsListing(env));
        if (!keepsListing(env)) return;
        await subject.apply({ snapshot: wholeTreeOf(4n, 'four') });
        await subject.reopen();
        await subject.apply({ snapshot: snapshotOf(5n, 'five') });
        await subject.reopen();
      }),
  },
  {
    name: 'an absent name with bytes, or an unlisted one with user metadata: refused',
    clauses: ['FAM-9', 'FAM-10'],
    run: (env) =>
      withSubject(env, async ({ instance }) => {
        const wrong: SnapshotFileName[] = [
          { path: 'a', userMeta: null, listing: 'absent' },
          { path: 'a', userMeta: Buffer.alloc(0), listing: 'unlisted' },
          { path: './a', userMeta: null, listing: 'unlisted' },
        ];
        for (const file of keepsListing(env) ? wrong : []) {
          const writer = await instance.snapshots.begin(snapshotOf(4n, 'four').meta);
          await rejectsWith('snapshot.invalid-path', () => writer.file(file, [Buffer.from('b')]));
          await writer.abort();
        }
      }),
  },
];

/** Only for a single family. */
export const storedTreeCases: readonly ConformanceCase[] = [
  {
    name: 'a whole tree that is prepared under a tag: found with its listing after a reopen',
    clauses: ['FAM-9', 'DUAL-7'],
    run: (env) =>
      withSubject(env, async (subject) => {
        if (!keepsListing(env)) return;
        const snapshot = wholeTreeOf(4n, 'four');
        await prepareSnapshot(subject.instance, snapshot, 'whole');
        await subject.reopen();
        const [found] = await subject.instance.snapshots.found();
        ok(found !== undefined);
        const named = ({ path, listing }: SnapshotFileName) => [path, listing];
        deepStrictEqual(found.files.map(named), snapshot.files.toSorted(byPathBytes).map(named));
      }),
  },
  {
    name: 'a whole tree that is imported: there after a checkpoint, a resumption and publishing',
    clauses: ['FAM-9'],
    run: async (env) => {
      if (!keepsListing(env)) return;
      const { family, context } = env;
      const [uris, snapshot] = [env.uris(), wholeTreeOf(4n, 'four')];
      const first = await family.stage(uris, context);
      await first.begin(5n);
      await first.setMeta(emptyModel.meta);
      const begin = async () => {
        const writer = await first.snapshot(snapshot.meta);
        strictEqual(writer.keepsListing, true);
        return writer;
      };
      await prepareSnapshot({ snapshots: { begin } }, snapshot);
      await first.checkpoint({ firstIndex: 5n, lastIndex: 4n, note: {} });
      await first.close();
      await (await family.stage(uris, context)).publish();
      const instance = await family.open(uris, 'read-only', context);
      const found = await dumpState(instance);
      await instance.close();
      deepStrictEqual(found, dumpModel({ ...emptyModel, firstIndex: 5n, snapshot }));
    },
  },
];
