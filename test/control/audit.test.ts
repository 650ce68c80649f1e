import { spawn } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

import { describe, expect, test } from 'vitest';

import { lineAfter, type AuditHead } from '../../control/audit/audit-chain.ts';
import { auditLines, verifyExport, verifyStore } from '../../control/audit/audit-verification.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { missing } from '../setup/toolchain.ts';
import { appendMany, entry } from './audit-entries.ts';
import {
  alter,
  locationOf,
  onBothDatabases,
  openAgain,
  withStore as withSqlite,
} from './open-store.ts';

onBothDatabases(missing('postgres'), (withStore) => {
  test('two writers that are killed repeatedly lose no durable line, and leave an intact chain [I18]', () =>
    withStore(async (store, controlDir) => {
      const durable: string[] = [];
      for (let round = 0; round < (isExhaustive ? 8 : 2); round += 1) {
        const writers = ['a', 'b'].map((name) => startWriter(controlDir, `${name}${round}`));
        await Promise.all(writers.map(({ wrote }) => wrote(10 + round * 7)));
        durable.push(...(await Promise.all(writers.map(({ kill }) => kill()))).flat());
        const verdict = await verifyStore(store);
        expect(verdict).toMatchObject({ ok: true, problem: null });
      }
      const present = new Set<string>();
      for await (const { id } of auditLines(store)) present.add(id);
      expect(durable.filter((id) => !present.has(id))).toEqual([]);
      expect(present.size).toBeGreaterThanOrEqual(durable.length);
    }));
});

describe('the files of the audit log', () => {
  /** Writes a line as releases did that hashed what they were given. */
  function writeRaw(controlDir: string, head: AuditHead, reason: string): AuditHead {
    const fact = { role: null, outcome: null, ...entry(`raw${head.seq}`, { reason }) };
    const line = lineAfter(head, fact, new Date());
    const values = Object.entries({ ...line, digests: JSON.stringify(line.digests) });
    const names = values.map(([name]) => name).join(', ');
    const database = connect(join(controlDir, 'control.db'), (db) => db);
    database
      .prepare(`INSERT INTO audit(${names}) VALUES (${values.map(() => '?').join(', ')})`)
      .run(...values.map(([, value]) => value));
    database.close();
    return line;
  }

  test('lines that an earlier release hashed before truncating them verify, unless they were altered', () =>
    withSqlite(async (store, controlDir) => {
      let head: AuditHead = await store.audit.append(entry('a'));
      for (const reason of ['cut \u{d83d}', 'a\0b', '\u{d83d}\u{d83c} two']) {
        head = writeRaw(controlDir, head, reason);
      }
      await store.audit.append(entry('b'));
      const verdict = await verifyStore(store);
      expect(verdict).toMatchObject({ ok: true, lines: 5 });
      expect(verdict.explained.map(({ line }) => line)).toEqual([2, 4]);
      alter(
        controlDir,
        "DROP TRIGGER audit_stays; UPDATE audit SET reason = 'Cut \u{fffd}' WHERE seq = 2",
      );
      expect(await verifyStore(store)).toMatchObject({
        ok: false,
        problem: 'line 2: its content does not match its hash',
      });
    }));

  test('after an older database is put back, nothing is written until the loss is recorded', () =>
    withSqlite(async (store, controlDir) => {
      await appendMany(store, 5);
      await store.close();
      const backup = join(controlDir, 'backup');
      mkdirSync(backup);
      copyFileSync(join(controlDir, 'control.db'), join(backup, 'control.db'));
      const later = await openAgain(controlDir);
      await appendMany(later, 2, 5);
      await later.close();
      rmSync(join(controlDir, 'control.db'));
      copyFileSync(join(backup, 'control.db'), join(controlDir, 'control.db'));
      const restored = await openAgain(controlDir);
      await expect(restored.audit.append(entry('new'))).rejects.toMatchObject({
        code: 'audit.broken',
        message: expect.stringContaining('records line 7'),
      });
      rmSync(join(controlDir, 'audit.head'));
      expect((await restored.audit.append(entry('new'))).seq).toBe(6);
      expect(await verifyStore(restored)).toMatchObject({ ok: true, lines: 6 });
      await restored.close();
    }));

  test('a head that a power loss tore falls back to the previous one, and an unreadable head is reported', () =>
    withSqlite(async (store, controlDir) => {
      await appendMany(store, 5);
      const head = join(controlDir, 'audit.head');
      const torn = readFileSync(head);
      // Line 5 is in the second of two slots of 128 bytes.
      torn.fill(0, 128 + 40);
      writeFileSync(head, torn);
      expect((await store.audit.ends()).kept.seq).toBe(4);
      expect(await verifyStore(store)).toMatchObject({ ok: true, lines: 5 });
      await appendMany(store, 1, 5);
      expect((await store.audit.ends()).kept.seq).toBe(6);
      writeFileSync(head, Buffer.alloc(256));
      expect(await verifyStore(store)).toMatchObject({
        ok: false,
        problem: expect.stringContaining('audit.head is missing'),
      });
    }));

  test('a completely rewritten log is detected only against a head that was kept elsewhere', () =>
    withSqlite(async (store, controlDir) => {
      await appendMany(store, 5);
      const { head } = await verifyStore(store);
      await store.close();
      for (const name of ['control.db', 'audit.head']) rmSync(join(controlDir, name));
      const forged = await openAgain(controlDir);
      await appendMany(forged, 6, 100);
      expect(await verifyStore(forged)).toMatchObject({ ok: true });
      expect(await verifyStore(forged, head)).toMatchObject({
        ok: false,
        problem: expect.stringContaining('line 5'),
      });
      await forged.close();
    }));

  test('an export is verified without the store, and a change to it is detected', () =>
    withSqlite(async (store, controlDir) => {
      await appendMany(store, 2500);
      const lines: string[] = [];
      for await (const line of auditLines(store)) lines.push(JSON.stringify(line));
      const file = join(controlDir, 'audit.jsonl');
      writeFileSync(file, lines.join('\n'));
      expect(await verifyExport(file)).toEqual(await verifyStore(store));
      writeFileSync(file, lines.join('\n').replace('"e1200"', '"e1201"'));
      expect(await verifyExport(file)).toMatchObject({
        ok: false,
        lines: 1200,
        problem: expect.stringContaining('line 1201'),
      });
      // As a Windows shell writes what it redirects.
      const redirected = `\u{feff}${lines.join('\r\n')}`;
      for (const encoding of ['utf8', 'utf16le'] as const) {
        writeFileSync(file, Buffer.from(redirected, encoding));
        expect(await verifyExport(file)).toEqual(await verifyStore(store));
      }
      writeFileSync(file, Buffer.from(`${lines[0]}\n\u{e4}`, 'latin1'));
      await expect(verifyExport(file)).rejects.toThrow(/audit.jsonl.*it is not UTF-8/);
      await expect(verifyExport(join(controlDir, 'none'))).rejects.toThrow('does not exist');
    }));
});

function startWriter(controlDir: string, name: string) {
  const program = resolve('dist/test/control/audit-writer.js');
  const child = spawn(
    process.execPath,
    [program, controlDir, name, locationOf(controlDir).postgres?.url ?? ''],
    {
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  );
  const closed = new Promise((done) => child.once('close', done));
  let output = '';
  let heard = () => {};
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    heard();
  });
  const ids = () => output.split('\n').slice(0, -1);
  return {
    wrote: (count: number) =>
      new Promise<void>((done) => {
        heard = () => (ids().length >= count ? done() : undefined);
        heard();
      }),
    kill: async () => {
      child.kill('SIGKILL');
      await closed;
      return ids();
    },
  };
}
