import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { runCli } from '../../cli/run-cli.ts';

/**
 * glibc then fills freed memory with 0x76, by which SQLite knows an open connection. A second close
 * follows what it finds there and ends the process: otherwise that happens only by chance.
 *
 * No thread may end in such a process. Node 20 then sometimes reads an addon's environment just
 * after freeing it (`EnqueueFinalizer` in node_api.cc), which fails if that memory has been filled.
 */
const filledMemory = { GLIBC_TUNABLES: 'glibc.malloc.tcache_count=0:glibc.malloc.perturb=118' };
const noDatabase = 'x'.repeat(40_000);

async function scratch(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-freed-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

test('a connection whose first use fails is closed once', async () => {
  const file = join(await scratch(), 'damaged.sqlite');
  await writeFile(file, noDatabase);
  const module = new URL('../../../storage/engines/sqlite-connection.js', import.meta.url);
  const script = `
    import { setImmediate } from 'node:timers/promises';
    import { connect } from ${JSON.stringify(module)};
    try {
      connect(process.argv[1], (db) => db.exec('PRAGMA journal_mode=WAL'));
    } catch (error) {
      console.log(error.message);
    }
    for (let round = 0; round < 3; round++) await setImmediate(gc());
    process.exit(0);`;
  const args = ['--expose-gc', '--input-type=module', '--eval', script, file];
  const ended = spawnSync(process.execPath, args, { env: filledMemory, encoding: 'utf8' });
  expect(ended).toMatchObject({ signal: null, status: 0, stdout: 'file is not a database\n' });
});

test('a damaged SQLite database is refused', async () => {
  const directory = await scratch();
  const families = defaultFamilies();
  const uri = `sqlite://${directory}/a`;
  await (await families.open(families.expand(uri), 'create', { files })).close();
  await writeFile(join(directory, 'a/db/state.sqlite'), noDatabase);
  const { code, stderr } = await runCli(['inspect', uri]);
  expect(stderr).toContain('file is not a database');
  expect(code).not.toBeNull();
});

test('so is a damaged control store', async () => {
  const directory = join(await scratch(), 'control');
  await mkdir(directory);
  await writeFile(join(directory, 'control.db'), noDatabase);
  const { code, stderr } = await runCli(['token', 'list', '--control-dir', directory]);
  expect(stderr).toContain('file is not a database');
  expect(code).not.toBeNull();
});
