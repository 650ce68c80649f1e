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
 */
const env = { GLIBC_TUNABLES: 'glibc.malloc.tcache_count=0:glibc.malloc.perturb=118' };
const noDatabase = 'x'.repeat(40_000);

async function scratch(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-freed-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  return directory;
}

test('a damaged SQLite database is refused, and its connection closed once', async () => {
  const directory = await scratch();
  const families = defaultFamilies();
  const uri = `sqlite://${directory}/a`;
  await (await families.open(families.expand(uri), 'create', { files })).close();
  await writeFile(join(directory, 'a/db/state.sqlite'), noDatabase);
  const { code, stderr } = await runCli(['inspect', uri], { env });
  expect(stderr).toContain('file is not a database');
  expect(code).not.toBeNull();
});

test('so is a damaged control store', async () => {
  const directory = join(await scratch(), 'control');
  await mkdir(directory);
  await writeFile(join(directory, 'control.db'), noDatabase);
  const { code, stderr } = await runCli(['token', 'list', '--control-dir', directory], { env });
  expect(stderr).toContain('file is not a database');
  expect(code).not.toBeNull();
});
