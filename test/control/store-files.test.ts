import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';

import { openControlStore } from '../../control/store/control-store.ts';
import { ControlTables } from '../../control/store/control-tables.ts';
import { LogCheckpoints } from '../../control/store/log-checkpoints.ts';
import { connect } from '../../storage/engines/sqlite-connection.ts';

const service = 64_001;
const mebibyte = 1024 * 1024;
let root = '';

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-control-'));
});

afterEach(() => rm(root, { recursive: true }));

test('a new store opens while another process holds its write lock for a moment', async () => {
  const slowWriter = `
    const db = new (require('libsql'))(process.argv[1]);
    db.exec('BEGIN IMMEDIATE');
    console.log('locked');
    setTimeout(() => db.exec('ROLLBACK'), 500);`;
  const other = spawn(process.execPath, ['-e', slowWriter, join(root, 'control.db')], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(other.stdout, 'data');
  const tables = ControlTables.open(root);
  onTestFinished(() => tables.close());
  expect(tables.one('PRAGMA journal_mode')).toMatchObject({ journal_mode: 'wal' });
});

describe('the write-ahead log', () => {
  test('is not checkpointed by a commit, nor while another connection may restart it', () => {
    const file = join(root, 'control.db');
    const [writer, other] = [connect(file, (db) => db), connect(file, (db) => db)];
    writer.exec('PRAGMA journal_mode=WAL; PRAGMA busy_timeout=0');
    const checkpoints = new LogCheckpoints(file, writer);
    onTestFinished(() => [checkpoints, other, writer].forEach((open) => void open.close()));
    const before = readFileSync(file);

    writer.exec(`CREATE TABLE big AS SELECT zeroblob(${5 * mebibyte})`);
    other.exec('BEGIN IMMEDIATE');
    expect(() => checkpoints.runIfDue()).toThrow('locked');
    expect(readFileSync(file).equals(before)).toBe(true);

    other.exec('ROLLBACK');
    checkpoints.runIfDue();
    expect(statSync(file).size).toBeGreaterThan(5 * mebibyte);
  });

  test.each(['in a change', 'alone'])('stays short with two writers, each write %s', (how) => {
    const [first, second] = [ControlTables.open(root), ControlTables.open(root)];
    onTestFinished(() => [first, second].forEach((tables) => tables.close()));
    first.run('CREATE TABLE big(x)');
    for (let i = 0; i < 12; i += 1) {
      const tables = i % 2 === 0 ? first : second;
      const write = () => tables.run('INSERT INTO big VALUES (zeroblob(?))', mebibyte);
      if (how === 'alone') write();
      else tables.change(write);
      expect(statSync(`${first.file}-wal`).size).toBeLessThan(6 * mebibyte);
    }
    expect(first.one('SELECT count(*) AS rows FROM big')).toEqual({ rows: 12 });
  });
});

describe.runIf(process.getuid?.() === 0)('a store that root writes', () => {
  /**
   * Writes to the store, and returns the distinct owners of its directory and files while it is
   * still open.
   */
  async function ownersAfterWrite(controlDir: string): Promise<number[]> {
    const store = await openControlStore({ controlDir });
    try {
      const fact = { id: 'a', by: 'root', action: 'token', subject: 'ci', reason: '', digests: [] };
      await store.audit.append(fact);
      const names = ['', ...readdirSync(controlDir)];
      return [...new Set(names.map((name) => statSync(join(controlDir, name)).uid))];
    } finally {
      await store.close();
    }
  }

  test("in the service's directory belongs to the service, new directories too", async () => {
    chownSync(root, service, service);
    expect(await ownersAfterWrite(join(root, 'state', 'control'))).toEqual([service]);
    expect(statSync(join(root, 'state')).uid).toBe(service);
  });

  test('is given to the service where an earlier release left it to root', async () => {
    const controlDir = join(root, 'control');
    mkdirSync(controlDir);
    expect(await ownersAfterWrite(controlDir)).toEqual([0]);
    chownSync(controlDir, service, service);
    expect(await ownersAfterWrite(controlDir)).toEqual([service]);
  });
});
