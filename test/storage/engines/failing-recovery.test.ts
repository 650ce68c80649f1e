/** RocksDB reports success after it has failed to read a write-ahead log. */
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { rocksdbFamily as family } from '../../../storage/families/rocksdb/family.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { seed } from '../../setup/sampling.ts';
import { missing } from '../../setup/toolchain.ts';
import type { EngineFault } from './fault-shim.ts';
import { toldIn } from './operation-trace.ts';
import { atPlaces, inPlace, openedAt } from './survivors.ts';
import { digestsBelow, TracedDisk } from './traced-disk.ts';
import { long, testTimeoutMs, TracedProcesses } from './traced-process.ts';
import { stateText } from './workloads.ts';

vi.setConfig({ testTimeout: testTimeoutMs });

const scheme = 'rocksdb';
let processes: TracedProcesses;
let killed: { root: string; state: string };

/** As after a kill during a flush: 20 entries in a table, a log of two blocks, and a later log. */
async function killedDatabase(): Promise<typeof killed> {
  const [running, { root }] = [processes.freshPlace(scheme), processes.freshPlace(scheme)];
  await (await family.open(family.expand(running.uri), 'create', { files })).close();
  const instance = await family.open(family.expand(running.uri), 'read-write', { files });
  const logIn = (place: string) => {
    const db = join(place, 'instance/db');
    return join(
      db,
      readdirSync(db)
        .toSorted()
        .findLast((name) => name.endsWith('.log')) ?? '',
    );
  };
  let cut = 0;
  for (let index = 1n; index <= 20n; index += 1n) {
    // The first entry gets a block of its own, which no opening has cached when it is searched.
    const payload = Buffer.alloc(index === 1n ? 70_000 : 3000, Number(index));
    const list = [{ index, term: 1n, type: 2, payload }];
    await applyToInstance(instance, { entries: { after: index - 1n, list } });
    if (index === 2n) await family.inProcess?.flush?.(instance);
    if (index === 17n) cut = statSync(logIn(running.root)).size;
  }
  cpSync(running.root, root, { recursive: true });
  const state = stateText(await dumpState(instance));
  await instance.close();
  const log = readFileSync(logIn(root));
  writeFileSync(logIn(root), log.subarray(0, cut));
  writeFileSync(join(root, 'instance/db/000030.log'), log.subarray(cut));
  return { root, state };
}

function killedCopy(): { root: string; disk: TracedDisk } {
  const [{ root }, disk] = [processes.freshPlace(scheme), TracedDisk.holding(killed.root)];
  disk.moveTo(root);
  return { root, disk };
}

async function expectEverything(uri: string): Promise<void> {
  for (const mode of ['read-only', 'read-write'] as const) {
    const found = await openedAt(uri, mode);
    expect(typeof found === 'string' ? found : stateText(found)).toBe(killed.state);
  }
  expect(readdirSync(`${new URL(uri).pathname}/db`)).not.toContain('quorumshift-recovery');
}

function expectAfterPowerLoss(disk: TracedDisk, choice: number): Promise<void> {
  return processes.withPlace(scheme, ({ root, uri }) => {
    disk.losePower(seed + choice, root);
    return expectEverything(uri);
  });
}

/** Fails each call of a kind in an opening of its own. Counts the failures that RocksDB hid. */
async function failEach(
  workload: 'read' | 'recover',
  how: Pick<EngineFault, 'kind' | 'code'>,
): Promise<number> {
  const atOnce = how.kind === 'read' ? 96 : 16;
  for (let first = 1, hidden = 0; ; first += atOnce) {
    const cases = Array.from({ length: atOnce }, (_, i) => ({ ...killedCopy(), nth: first + i }));
    const runs = await processes.run(
      cases.map(({ root, nth }) => ({
        scheme,
        workload,
        seed,
        root,
        fault: { ...how, nth, always: false },
      })),
    );
    for (const [i, { root, disk, nth }] of cases.entries()) {
      const { records = [], uri = '' } = runs[i] ?? {};
      const [result = '', ...rest] = toldIn(records);
      if (!rest.includes('the fault has happened')) return hidden;
      const isHidden = result.includes('RocksDB has skipped');
      hidden += Number(isHidden);
      await inPlace(`call ${nth}: ${result}`, async () => {
        if (result.startsWith('opened')) expect(result).toBe(`opened ${killed.state}`);
        else expect(result).toMatch(/"code":"(io\.|E[A-Z]+")/);
        if (isHidden) expect(digestsBelow(root)).toEqual(digestsBelow(killed.root));
        if (workload === 'read') return;
        disk.play(records);
        await expectEverything(uri);
        await expectAfterPowerLoss(disk, nth);
      });
      rmSync(root, { recursive: true });
    }
  }
}

describe.skipIf(missing('cc'))('opening RocksDB after a kill', () => {
  beforeAll(async () => {
    processes = new TracedProcesses();
    killed = await killedDatabase();
  });

  afterAll(() => processes.removeAll());

  test.each(['read', 'recover'] as const)(
    'to %s fails if a log cannot be opened or read, and changes nothing [FAM-11] [I1]',
    async (workload) => {
      // RocksDB opens two logs, and reads three blocks.
      expect(await failEach(workload, { kind: 'log-read', code: 'EMFILE' })).toBe(5);
    },
  );

  test('to read does not report any failed read as damage [FAM-11]', async () => {
    expect(await failEach('read', { kind: 'read', code: 'EIO' })).toBeGreaterThan(0);
  });

  test.runIf(long).each([
    ['recover', 'read', 'EIO'],
    ['recover', 'open', 'ENOSPC'],
    ['recover', 'write', 'ENOSPC'],
    ['recover', 'write', 'EIO'],
    ['recover', 'sync', 'EIO'],
    ['recover', 'rename', 'EIO'],
    ['recover', 'unlink', 'EIO'],
    ['recover', 'mkdir', 'ENOSPC'],
    ['recover', 'link', 'EIO'],
  ] as const)(
    'to %s loses nothing if any %s fails with %s [FAM-11] [I1]',
    async (workload, kind, code) => {
      await failEach(workload, { kind, code });
    },
  );

  test('loses nothing in a power loss at any point [FAM-11] [I1]', async () => {
    const { root, disk } = killedCopy();
    const { records } = await processes.runOne({ scheme, workload: 'recover', seed, root });
    const dense = records.flatMap((record, i) =>
      record.kind === 'rename' && !record.to.includes('quorumshift-recovery') ? [i + 1] : [],
    );
    let played = 0;
    await atPlaces({ total: records.length, places: 4, dense }, async (k) => {
      disk.play(records.slice(played, k));
      played = k;
      for (let i = 0; i < (long ? 4 : 1); i += 1) await expectAfterPowerLoss(disk, 4 * k + i);
    });
  });

  test('succeeds without links, and frees a partial table on a full disk', async () => {
    const faults: EngineFault[] = [
      { kind: 'link', nth: 1, code: 'EPERM', always: true },
      { kind: 'mkdir', nth: 1, code: 'ENOSPC', always: false },
    ];
    const cases = faults.map((fault) => ({
      scheme,
      workload: 'recover' as const,
      seed,
      fault,
      root: killedCopy().root,
    }));
    for (const { root } of cases) writeFileSync(join(root, 'instance/db/000031.sst'), 'partial');
    const runs = await processes.run(cases);
    for (const { records } of runs)
      expect(toldIn(records)).toEqual([`opened ${killed.state}`, 'the fault has happened']);
    expect(runs[1]?.records.find(({ kind }) => kind === 'remove')).toMatchObject({
      path: expect.stringContaining('db/000031.sst'),
    });
  });
});
