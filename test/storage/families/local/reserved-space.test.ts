import { describe, expect, test } from 'vitest';

import { hasCode } from '../../../../core/errors.ts';
import { createLocalFamily } from '../../../../storage/families/local/family.ts';
import { recordHeaderBytes } from '../../../../storage/families/local/format/record.ts';
import { readWhole, writeSynced } from '../../../../storage/files/durable-files.ts';
import { appendOf } from '../../../../storage/testing/conformance-env.ts';
import { CrashFileLayer } from '../../../../storage/testing/crash-file-layer.ts';
import { allowedStates, modelAfter } from '../../../../storage/testing/crash-situations.ts';
import { everyCrash } from '../../../../storage/testing/every-crash.ts';
import { dumpState, type StateDump } from '../../../../storage/testing/state-dump.ts';
import {
  applyToInstance,
  dumpModel,
  type ModelMutation,
} from '../../../../storage/testing/state-model.ts';
import { seed } from '../../../setup/sampling.ts';

/** Some 800 of the entries below have space; with one more, the first segment is closed. */
const entriesOfSegment = 820;
const family = createLocalFamily({ maxSegmentBytes: entriesOfSegment * 324 - 1 });
const uris = family.expand('local:///data/a');
const segment = '/data/a/log/log_inprogress_00000000000000000001';
const pageBytes = 4096;

/** Appends one by one, as of a node with one client: the last of them are written into space. */
function singly(count: number, payloadBytes = 300): ModelMutation[] {
  return Array.from({ length: count }, (_, i) => entryOf(BigInt(i), payloadBytes));
}

function entryOf(after: bigint, payloadBytes: number): ModelMutation {
  const payload = Buffer.alloc(payloadBytes, `entry ${after + 1n} `);
  return { entries: { after, list: [{ index: after + 1n, term: 1n, type: 2, payload }] } };
}

async function grown(files: CrashFileLayer, mutations: readonly ModelMutation[]) {
  const instance = await family.open(uris, 'create', { files });
  for (const mutation of mutations) await applyToInstance(instance, mutation);
  return instance;
}

async function dumped(files: CrashFileLayer, mode: 'read-only' | 'read-write'): Promise<StateDump> {
  const instance = await family.open(uris, mode, { files });
  try {
    return await dumpState(instance);
  } finally {
    await instance.close();
  }
}

async function bytesOf(files: CrashFileLayer): Promise<Buffer> {
  return (await readWhole(files, segment, 1e9)) ?? Buffer.alloc(0);
}

describe('a log that grows by single entries', () => {
  test('has space beyond them, which a kill leaves and no reader sees [I1]', async () => {
    const files = new CrashFileLayer(seed);
    const before = singly(40);
    await grown(files, before);
    const recordBytes = 40 * (24 + 300);
    expect((await bytesOf(files)).length).toBeGreaterThan(recordBytes);
    const killed = files.afterCrash(seed);
    const whole = dumpModel(modelAfter(before));
    const reader = await family.open(uris, 'read-only', { files: killed });
    expect(reader.warnings).toEqual([]);
    await reader.close();
    expect(await dumped(killed, 'read-only')).toEqual(whole);
    expect(await dumped(killed, 'read-write')).toEqual(whole);
    expect((await bytesOf(killed)).length).toBe(recordBytes);
  });

  test('ends with its records once it is closed, or a large append follows [FAM-9]', async () => {
    const files = new CrashFileLayer(seed);
    const instance = await grown(files, singly(40));
    await applyToInstance(instance, entryOf(40n, 10_000));
    const recordBytes = 40 * (24 + 300) + 10_024;
    expect((await bytesOf(files)).length).toBe(recordBytes);
    for (let after = 41n; after < 70n; after += 1n) {
      await applyToInstance(instance, entryOf(after, 300));
    }
    expect((await bytesOf(files)).length).toBeGreaterThan(recordBytes + 29 * 324);
    await instance.close();
    expect((await bytesOf(files)).length).toBe(recordBytes + 29 * 324);
  });

  test('drops a torn record that would have ended 8 bytes before a sector [LOG-1]', async () => {
    const files = new CrashFileLayer(seed);
    const lostFrom = 4 * pageBytes;
    const payloadBytes = lostFrom + 504 - 40 * 324 - recordHeaderBytes;
    await grown(files, [...singly(40), entryOf(40n, payloadBytes)]);
    const survivor = files.afterCrash(seed);
    await writeSynced(survivor, segment, (await bytesOf(survivor)).fill(0, lostFrom));
    expect(await dumped(survivor, 'read-write')).toEqual(dumpModel(modelAfter(singly(40))));
  });

  test('goes on without space on a disk that has no room for it', async () => {
    const files = new CrashFileLayer(seed);
    const instance = await grown(files, singly(16));
    files.failAt({ operation: 'write', code: 'ENOSPC', nth: 1 });
    await applyToInstance(instance, entryOf(16n, 300));
    expect((await bytesOf(files)).length).toBe(17 * 324);
    await instance.close();
    expect(await dumped(files, 'read-write')).toEqual(dumpModel(modelAfter(singly(17))));
  });

  test('is not cut off where another program has written into its space meanwhile', async () => {
    const files = new CrashFileLayer(seed);
    const idle = await grown(files, singly(40));
    const braft = await family.open(uris, 'read-write', { files: withoutLocks(files) });
    await applyToInstance(braft, entryOf(40n, 300));
    await braft.close();
    await idle.close();
    expect(await dumped(files, 'read-write')).toEqual(dumpModel(modelAfter(singly(41))));
  });
});

/** braft takes none. */
function withoutLocks(files: CrashFileLayer): CrashFileLayer {
  return new Proxy(files, {
    get: (target, name) => {
      if (name === 'lock') return async () => ({ release: async () => {} });
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

describe(`a crash at every operation (seed ${seed}) of an append`, () => {
  test.each([
    ['that is the first to get space', 16],
    ['into space', 40],
    ['that needs more space', 808],
    ['that closes the segment with its space', entriesOfSegment],
  ])('%s: the old log, or a prefix of the new one; all once acknowledged [LOG-1]', async (_, n) => {
    const history = singly(n);
    const mutation = appendOf(BigInt(n), 10);
    const allowed = allowedStates(modelAfter(history), mutation).map(dumpModel);
    await everyCrash({
      seed,
      prepare: (files) => grown(files, history),
      run: (_files, instance) => applyToInstance(instance, mutation),
      check: async (survivor, { ended }) => {
        const seen = await dumped(survivor, 'read-only').catch((error: unknown) => {
          if (hasCode(error, 'log.unfinished-write')) return null;
          throw error;
        });
        const found = await dumped(survivor, 'read-write');
        if (ended) expect(found).toEqual(allowed.at(-1));
        else expect(allowed).toContainEqual(found);
        if (seen !== null) expect(seen).toEqual(found);
      },
    });
  });

  // The end mark that is replaced, or the new one, may lie on both pages.
  test.each(['first', 'second'] as const)(
    'of which only the %s page is kept: the old log, or the new one [LOG-1]',
    async (kept) => {
      for (let onFirst = 1; onFirst < 40; onFirst += 3) {
        for (const payloadBytes of [onFirst - recordHeaderBytes - 10, onFirst, 500]) {
          if (payloadBytes < 0) continue;
          const { history, append, files } = await lastAppendTorn({ kept, onFirst, payloadBytes });
          const allowed = allowedStates(modelAfter(history), append).map(dumpModel);
          const found = await dumped(files, 'read-write');
          expect(allowed, `${onFirst} bytes, ${payloadBytes}`).toContainEqual(found);
        }
      }
    },
  );
});

/** An append into space, whose first `onFirst` bytes lie on another page than the rest. */
async function lastAppendTorn(torn: {
  readonly kept: 'first' | 'second';
  readonly onFirst: number;
  readonly payloadBytes: number;
}) {
  const files = new CrashFileLayer(seed);
  const history = singly(24);
  const end = 24 * (recordHeaderBytes + 300);
  const boundary = Math.ceil(end / pageBytes) * pageBytes;
  history.push(entryOf(24n, boundary - torn.onFirst - end - recordHeaderBytes));
  const instance = await grown(files, history);
  const append = entryOf(25n, torn.payloadBytes);
  const before = Buffer.from(await bytesOf(files));
  await applyToInstance(instance, append);
  const after = await bytesOf(files);
  const [first, second] = torn.kept === 'first' ? [after, before] : [before, after];
  const file = await files.open(segment, 'read-write');
  await file.write(Buffer.concat([first.subarray(0, boundary), second.subarray(boundary)]), 0);
  await file.sync();
  return { history, append, files: files.afterCrash(seed) };
}
