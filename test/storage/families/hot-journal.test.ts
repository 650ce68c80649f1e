import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';

/** Dies in a transaction of which the database file already holds a part. */
const killed = `
  const Database = require('libsql');
  const db = new Database(process.argv[1]);
  db.exec("PRAGMA journal_mode=truncate; PRAGMA cache_size=2; BEGIN; CREATE TABLE more(x BLOB)");
  for (let i = 0; i < 64; i += 1) db.exec('INSERT INTO more VALUES (randomblob(100000))');
  process.kill(process.pid, 'SIGKILL');
`;

test('a SQLite database whose writer died half way is not read before a writer has undone that [FAM-9]', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-journal-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const families = defaultFamilies();
  const uris = families.expand(`sqlite://${directory}/a`);
  await (await families.open(uris, 'create', { files })).close();
  const file = join(directory, 'a/db/state.sqlite');
  await once(spawn(process.execPath, ['-e', killed, file], { stdio: 'inherit' }), 'exit');
  expect((await stat(`${file}-journal`)).size).toBeGreaterThan(0);
  await expect(families.open(uris, 'read-only', { files })).rejects.toMatchObject({
    code: expect.stringMatching(/^(io\.failed|data\.corrupt)$/),
  });
  const written = await families.open(uris, 'read-write', { files });
  expect(written.state().lastIndex).toBe(0n);
  await written.close();
  await (await families.open(uris, 'read-only', { files })).close();
});
