import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { verifyStore } from '../../control/audit/audit-verification.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import { tableKeys } from '../../control/store/store-schema.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { runCli } from '../cli/run-cli.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { missing } from '../setup/toolchain.ts';
import {
  alter,
  auditFact,
  locationOf,
  manyRollouts,
  onBothDatabases,
  openAgain,
  postgresStores,
  tamper,
  withStore as withSqlite,
} from './open-store.ts';

const golden = 'test/golden/control';
const token = { role: 'admin', createdBy: 'alice', expiresAt: null } as const;

/** The token's secret and the pinned configuration's digest in the golden files. */
const goldenSecret = `qs_${'a'.repeat(43)}`;
const goldenSnapshot = '1cfc43e592f898effe89d9d7e8674c54a4fc390b48819af6ad634e78a1f63f67';
const goldenPause = {
  id: '0123abcd',
  kind: 'paused',
  subject: 'cluster/kv',
  by: 'ann',
  reason: 'a repair',
  atMs: 5,
};

async function expectGolden(store: ControlStore, { version = 3 } = {}): Promise<void> {
  expect(await verifyStore(store)).toMatchObject({ ok: true });
  const reasons = (await store.audit.page({ limit: 3 })).map(({ reason }) => reason);
  expect(reasons).toEqual(['', 'a\0b \uffff0', 'whole \u{1f600}']);
  expect(await store.tokens.verify(goldenSecret)).toMatchObject({ name: 'ci', labels: null });
  const limited = await store.tokens.verify(`qs_limited_${'b'.repeat(43)}`);
  expect(limited?.labels).toEqual(version >= 6 ? { team: 'a' } : undefined);
  const fleets = await store.rollouts.fleetsOf({ cluster: 'kv', rolloutId: 'r1' });
  expect(fleets).toEqual(version >= 2 ? ['f'] : []);
  expect(await store.inventories.current()).toMatchObject({ revision: 1 });
  const cluster = await store.snapshots.cluster({ snapshot: goldenSnapshot, cluster: 'kv' });
  expect(cluster).toMatchObject({ members: [{ host: 'm1' }] });
  expect(await store.operations.find({ principal: 'p', key: 'k' })).toMatchObject({ body: '{}' });
  const results = await store.rollouts.results({ fleet: 'f', rolloutId: 'r1', clusters: ['kv'] });
  expect(results).toHaveLength(version >= 2 ? 1 : 0);
  expect(await store.schedules.list('default')).toHaveLength(version >= 3 ? 1 : 0);
  expect(await store.health.clusters()).toHaveLength(version >= 4 ? 1 : 0);
  expect((await store.health.history('kv')).sizes).toHaveLength(version >= 4 ? 1 : 0);
  const kept = (await store.runs.withId('r1')).map(({ run }) => run?.kind);
  expect(new Set(kept)).toEqual(new Set(version >= 7 ? ['cluster', 'fleet'] : []));
  const frozen = (await store.freezes.open()).map(({ labels }) => labels);
  expect(frozen.filter(Boolean)).toEqual(version >= 8 ? [{ env: 'prod' }] : []);
  const ofApply = [await store.inventories.applied(), await store.freezes.applied()];
  expect(ofApply).toMatchObject(version >= 9 ? [['kv'], [{ name: 'sale' }]] : [[], []]);
  const report = await store.reports.get({ subject: 'fleet/f', id: null });
  expect(report?.members[0]?.freedBytes).toBe(version >= 9 ? 46 : undefined);
  const reason = await store.origins.reason({ subject: 'fleet/f', id: 'r1' });
  const skips = Object.fromEntries(await store.origins.skips());
  expect([reason, skips]).toEqual(version >= 10 ? ['ticket 7', { weekly: 1 }] : [null, {}]);
  const decisions = await store.decisions.withId('r1');
  expect(decisions).toEqual(version >= 10 ? [goldenPause] : []);
  await store.audit.append(auditFact('next'));
}

/** Unpacks the store of this version into a new directory beside `controlDir`, and returns it. */
function unpack(controlDir: string, version: number): string {
  const directory = `${controlDir}-${version}`;
  const archive = `${golden}/store-${version}.tar.gz`;
  execFileSync('tar', ['-xzf', archive, `--one-top-level=${directory}`]);
  return directory;
}

/** Returns a function that runs a command with a configuration that names this store. */
function commandsOf(location: { readonly controlDir: string }) {
  const file = `${location.controlDir}.yaml`;
  writeFileSync(file, JSON.stringify(location));
  return async (...args: string[]) => {
    const { code, stdout, stderr } = await runCli([...args, '--control-config', file]);
    return `${code} ${stdout.toString('utf8')}${stderr}`;
  };
}

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  'a SQLite store of version %i opens with all its data',
  (version) =>
    withSqlite(async (_, beside) => {
      const controlDir = unpack(beside, version);
      const store = await openControlStore({ controlDir });
      await expectGolden(store, { version });
      await store.close();
      const database = connect(join(controlDir, 'control.db'), (db) => db);
      const tables = database.prepare("SELECT name FROM sqlite_master WHERE type = 'table'").raw();
      // A table that is not listed would be missing from backups.
      expect(new Set(tables.all().flat())).toEqual(new Set(Object.keys(tableKeys)));
      database.close();
    }),
);

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
  'a command reads all the data in a store of version %i [OPS-23]',
  (version) =>
    withSqlite(async (_, beside) => {
      const store = await openControlStore({ controlDir: unpack(beside, version), create: false });
      await expectGolden(store, { version });
      await store.close();
    }),
);

onBothDatabases(missing('postgres'), (withStore) => {
  test('a restore suspends every token until it is confirmed, and the audit log reports the lost lines', () =>
    withStore((old, oldDir) =>
      withStore(async (store, controlDir) => {
        const file = join(oldDir, 'backup');
        const leaked = await old.tokens.create({ ...token, name: 'leaked' });
        const good = await old.tokens.create({ ...token, name: 'good' });
        const snapshot = await old.snapshots.put(manyRollouts(1100));
        await old.audit.append(auditFact('kept'));
        expect(await commandsOf(locationOf(oldDir))('backup', file)).toMatch(
          /^0 wrote 1,?104 rows/,
        );
        expect(statSync(file).mode & 0o777).toBe(0o600);
        await old.tokens.revoke('leaked');
        for (const id of ['lost', 'lost too']) await old.audit.append(auditFact(id));
        // The database is lost, but the machine that wrote those lines still has its audit head.
        const witness = await openControlStore({ ...locationOf(controlDir), controlDir: oldDir });
        onTestFinished(() => witness.close());
        if (!store.isShared) {
          writeFileSync(join(controlDir, 'audit.head'), readFileSync(join(oldDir, 'audit.head')));
        }

        const run = commandsOf(locationOf(controlDir));
        expect(await run('restore', file)).toMatch(
          /^0 restored .*suspended tokens: good, leaked.*freeze list/s,
        );
        if (store.isShared) await witness.audit.append(auditFact('after'));
        expect(await store.tokens.verify(good.secret)).toBeNull();
        expect(await run('token', 'confirm', 'good')).toBe('0 token good (admin) is valid\n');
        expect(await store.tokens.verify(good.secret)).not.toBeNull();
        expect(await store.tokens.verify(leaked.secret)).toBeNull();
        expect(await store.snapshots.page({ snapshot, from: 1099, limit: 5 })).toMatchObject({
          clusters: [{ cluster: 'c1099' }],
        });
        expect((await run('audit', 'verify')).split('\n').slice(0, 3)).toEqual([
          expect.stringMatching(/^0 line 2: the store was restored .* followed line 1 are lost/),
          expect.stringMatching(/^line 3: the log had reached line 3 before the restore in line 2/),
          expect.stringMatching(/^restored .* may be incomplete/),
        ]);
      }),
    ));

  test('a backup of format 1 is restored, unless it is damaged or the store is not empty', () =>
    withStore(async (store, controlDir) => {
      const restore = (file: string) => store.copies.restore({ file, by: 'alice', reason: '' });
      const file = `${golden}/backup-1.jsonl`;
      const whole = readFileSync(file, 'utf8');
      const damaged = join(controlDir, 'damaged');
      for (const [text, says] of [
        [whole.replace('"view"', '"admin"'), 'its checksum is wrong'],
        [whole.replace(/.*\n$/, ''), 'its end is missing'],
        [whole.slice(0, 120), 'line 2 is damaged'],
        [whole.replace('"version":1', '"version":2'), 'a newer release'],
        ['SQLite format 3', 'did not write it'],
      ] as const) {
        writeFileSync(damaged, text);
        await expect(restore(damaged)).rejects.toThrow(says);
      }
      await restore(file);
      await store.tokens.confirm('ci');
      await expectGolden(store);
      await expect(restore(file)).rejects.toMatchObject({ code: 'store.not-empty' });
      await expect(store.copies.backup(damaged)).rejects.toThrow('it exists');
    }));

  test('each time the database loses its newest audit lines, it refuses changes until restore --in-place', () =>
    withStore(async (store, controlDir) => {
      const { secret } = await store.tokens.create({ ...token, name: 'ci' });
      for (const id of ['a', 'b', 'c']) await store.audit.append(auditFact(id));
      tamper(controlDir, 'DELETE FROM audit WHERE seq > 1');
      const refused = { code: 'audit.broken' };
      await expect(store.audit.append(auditFact('d'))).rejects.toMatchObject(refused);
      const said = await commandsOf(locationOf(controlDir))('restore', '--in-place');
      expect(said).toMatch(/^0 .*had reached line 3/s);
      expect(await store.tokens.verify(secret)).toBeNull();
      expect(await store.audit.append(auditFact('d'))).toMatchObject({ seq: 4 });
      alter(controlDir, 'DELETE FROM audit WHERE seq > 3');
      await expect(store.audit.append(auditFact('e'))).rejects.toMatchObject(refused);
    }));
});

describe.runIf(isExhaustive && !missing('postgres'))('a move to PostgreSQL', () => {
  const { withStore } = postgresStores();

  test('move-store copies all data to PostgreSQL, and no process can use the SQLite store afterwards', () =>
    withStore(async (_, beside) => {
      const location = { ...locationOf(beside), controlDir: unpack(beside, 3) };
      const { controlDir } = location;
      const running = await openControlStore({ controlDir });
      onTestFinished(() => running.close());
      await expect(openControlStore(location)).rejects.toMatchObject({ code: 'store.not-moved' });
      expect(await commandsOf(location)('move-store')).toMatch(/^0 moved 12 rows/);
      const moved = { code: 'store.moved' };
      await expect(running.tokens.verify(goldenSecret)).rejects.toMatchObject(moved);
      await expect(running.audit.append(auditFact('late'))).rejects.toMatchObject(moved);
      await expect(openControlStore({ controlDir })).rejects.toMatchObject(moved);
      const store = await openControlStore(location);
      await expectGolden(store);
      await store.close();
    }));

  test('an interrupted move to PostgreSQL can be repeated, unless the database holds different data', () =>
    withStore(async (_, beside) => {
      const location = { ...locationOf(beside), controlDir: unpack(beside, 2) };
      const takeOver = async () => {
        const store = await openControlStore({ ...location, isMoving: true });
        try {
          return await store.copies.takeOver();
        } finally {
          await store.close();
        }
      };
      const setBack = () => {
        rmSync(location.controlDir, { recursive: true });
        unpack(beside, 2);
      };
      const first = await takeOver();
      setBack();
      expect(await takeOver()).toEqual(first);
      setBack();
      const source = await openAgain(location.controlDir);
      await source.audit.append(auditFact('since'));
      await expect(takeOver()).rejects.toMatchObject({ code: 'store.not-empty' });
      expect(await verifyStore(source)).toMatchObject({ ok: true, lines: 4 });
      await source.close();
    }));
});
