/** The store of an earlier release is converted only by a write, and after a backup [OPS-23]. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { FreezeTable } from '../../control/freezes/freeze-table.ts';
import { PostgresDatabase } from '../../control/postgres/postgres-database.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { ControlTables } from '../../control/store/control-tables.ts';
import { convertStore, UnconvertedStore } from '../../control/store/store-conversion.ts';
import type { VersionedDatabase } from '../../control/store/store-database.ts';
import { columnsOf, currentVersion, tableKeys } from '../../control/store/store-schema.ts';
import { TokenTable } from '../../control/store/token-table.ts';
import { runCli } from '../cli/run-cli.ts';
import { missing } from '../setup/toolchain.ts';
import { alter, auditFact, locationOf, onBothDatabases, openAgain } from './open-store.ts';

const token = { name: 'ci', role: 'admin', createdBy: 'ann', expiresAt: null } as const;

interface Earlier {
  readonly database: VersionedDatabase;
  /** The headers of the backups that conversions have saved. */
  readonly saved: () => unknown[];
  readonly run: (...args: string[]) => Promise<string>;
}

function headerOf(file: string): unknown {
  return JSON.parse(readFileSync(file, 'utf8').split('\n')[0] ?? '');
}

/** Turns the store into one of version 5, which lacks some columns and tables. */
async function setBack(store: ControlStore): Promise<Earlier> {
  const { controlDir, postgres } = locationOf(store.controlDir);
  await store.tokens.create(token);
  await store.audit.append(auditFact('a'));
  await store.close();
  alter(
    controlDir,
    `DROP TABLE change_freeze; DROP TABLE kept_run; ALTER TABLE token DROP COLUMN labels;
     ALTER TABLE rollout DROP COLUMN schedule; ALTER TABLE run_report DROP COLUMN parent;
     ALTER TABLE notice DROP COLUMN run_id; ALTER TABLE notice DROP COLUMN is_end;
     ${postgres ? 'UPDATE store_version SET version = 5' : 'PRAGMA user_version=5'}`,
  );
  const database = postgres
    ? PostgresDatabase.open(postgres, { create: false })
    : ControlTables.open(controlDir);
  onTestFinished(() => database.close());
  const config = `${controlDir}.yaml`;
  writeFileSync(config, JSON.stringify({ controlDir, postgres }));
  return {
    database,
    saved: () =>
      readdirSync(controlDir)
        .filter((name) => name.startsWith('before-conversion-'))
        .map((name) => headerOf(join(controlDir, name))),
    run: async (...args) => {
      const { code, stdout, stderr } = await runCli([...args, '--control-config', config]);
      return `${code} ${stdout.toString()}${stderr}`;
    },
  };
}

describe('the store of an earlier release [OPS-23]', () => {
  onBothDatabases(missing('postgres'), (withStore) => {
    test('an old store is backed up and converted by the first command that writes, and by none that reads', () =>
      withStore(async (store, controlDir) => {
        const { database, saved, run } = await setBack(store);
        const backup = `${controlDir}.jsonl`;
        expect(await run('token', 'list')).toMatch(/^0 .*\nci +admin/);
        expect(await run('audit', 'verify')).toMatch(/^0 ok/);
        expect(await run('backup', backup)).toMatch(/^0 wrote 2 rows/);
        expect(headerOf(backup)).toMatchObject({ schema: 5 });
        expect([database.version(), saved()]).toEqual([5, []]);

        expect(await run('token', 'revoke', 'ci')).toMatch(/^0 revoked/);
        expect([database.version(), saved()]).toMatchObject([currentVersion, [{ schema: 5 }]]);
        const [name = ''] = readdirSync(controlDir).filter((one) => one.endsWith('.jsonl'));
        const rows = (file: string): string[] => readFileSync(file, 'utf8').split('\n').slice(1);
        expect(rows(join(controlDir, name))).toEqual(rows(backup));
        expect(statSync(join(controlDir, name)).mode & 0o777).toBe(0o600);
      }));

    test('an old store can be read during a dump, and while the running release changes it', () =>
      withStore(async (store, controlDir) => {
        const { database } = await setBack(store);
        const { postgres } = locationOf(controlDir);
        const opened = postgres ? null : ControlTables.open(controlDir);
        // A read that asked for a lock would wait for this change, which waits for the read.
        database.change(() => {
          // Takes the lock that pg_dump holds on each table.
          database.all('SELECT count(*) FROM token');
          const stored =
            opened ?? PostgresDatabase.open(postgres ?? { url: '' }, { create: false });
          onTestFinished(() => stored.close());
          const unconverted = new UnconvertedStore(stored, controlDir);
          expect(new TokenTable(unconverted).list()).toMatchObject([{ name: 'ci', labels: null }]);
          expect(new FreezeTable(unconverted).open(['kv'])).toEqual([]);
        });
      }));

    test('before its conversion, an old store can be queried for every column of the current schema', () =>
      withStore(async (store, controlDir) => {
        const { database } = await setBack(store);
        const columns = Object.keys(tableKeys).flatMap((table) =>
          columnsOf(table).map(({ name }) => `${table}.${name}`),
        );
        const unconverted = new UnconvertedStore(database, controlDir);
        for (const column of columns)
          unconverted.all(`SELECT ${column} FROM ${column.replace(/\..*/, '')}`);
        convertStore(database, controlDir);
        const stored = database.columns().filter((column) => !column.startsWith('store_'));
        expect(columns.toSorted()).toEqual(stored.toSorted());
      }));

    test('when two services open an old store at once, it is backed up only once', () =>
      withStore(async (store, controlDir) => {
        const { database, saved } = await setBack(store);
        const services = await Promise.all([openAgain(controlDir), openAgain(controlDir)]);
        for (const service of services) await service.close();
        expect([database.version(), saved()]).toMatchObject([currentVersion, [{ schema: 5 }]]);
      }));

    test('if no backup can be saved, an old store stays unconverted but accepts a freeze and a revocation', () =>
      withStore(async (store, controlDir) => {
        const { database } = await setBack(store);
        const absent = join(controlDir, 'absent');
        const refusal = expect.objectContaining({ code: 'store.not-converted' });
        expect(() => convertStore(database, absent)).toThrow(refusal);

        const unconverted = new UnconvertedStore(database, absent);
        const [tokens, freezes] = [new TokenTable(unconverted), new FreezeTable(unconverted)];
        const scope = { cluster: null, labels: null, fromMs: null, untilMs: null };
        freezes.put({ id: 'f', by: 'ann', reason: '', createdMs: 1, ...scope });
        tokens.revoke('ci');
        expect(() => tokens.create({ ...token, labels: { team: 'a' } })).toThrow(refusal);
        expect(freezes.open()).toMatchObject([{ id: 'f' }]);
        expect(database.version()).toBe(5);

        mkdirSync(absent);
        convertStore(database, absent);
        expect(new FreezeTable(database).open()).toMatchObject([{ id: 'f' }]);
        expect(new TokenTable(database).list()).toMatchObject([{ revokedAt: expect.any(Number) }]);
      }));
  });
});
