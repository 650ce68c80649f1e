/** A fault of the machine, or of a setting, comes with the remedy for it, not a general one. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, expect, test } from 'vitest';

import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { listenFailure, systemFailure } from '../../storage/files/system-errors.ts';
import { unpackFixture } from '../storage/families/local/braft-fixtures.ts';
import { runCli } from './run-cli.ts';

let directory: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorumshift-remedies-'));
  unpackFixture('full-1', join(directory, 'a'));
});

afterAll(() => rm(directory, { recursive: true, force: true }));

/** What the command says on its standard error, with `{dir}` filled in. */
async function said(...args: readonly string[]): Promise<string> {
  const { stderr } = await runCli(args.map((arg) => arg.replaceAll('{dir}', directory)));
  return stderr;
}

test.each([
  ['an agent.json', ['agent', '--config', '{dir}/agent.json']],
  ["a host's file", ['host', '--config', '{dir}/host.json']],
  ['an inventory', ['inventory', 'validate', '{dir}/inventory.yaml']],
])('%s that is missing: to be written, or named', async (_what, args) => {
  const stderr = await said(...args);
  expect(stderr).toMatch(/^error \[file.unreadable\] Cannot read .*: it does not exist\n/);
  expect(stderr).toMatch(/\nwhat to do: Name a file that exists .*agent.md/);
});

test('a group id that is missing: where it is named', async () => {
  const shared = ['--meta', 'local-merged://{dir}/shared'];
  expect(await said('inspect', 'local://{dir}/a', ...shared)).toMatch(
    /^error \[uri.group-missing\] .*\nwhat to do: Name the group .* --group /,
  );
});

test('a RocksDB whose CURRENT is empty is damaged: a copy, or the peers', async () => {
  const image = join(directory, 'a.qsi');
  await runCli(['export', `local://${directory}/a`, '--image', image]);
  await runCli(['import', `rocksdb://${directory}/b`, '--image', image]);
  await writeFile(join(directory, 'b/db/CURRENT'), '');
  const stderr = await said('inspect', 'rocksdb://{dir}/b');
  expect(stderr).toMatch(/^error \[data.corrupt\] Cannot read ".*\/CURRENT" /);
  expect(stderr).toMatch(/\nwhat to do: Restore the file from a copy/);
});

test('a port that is taken: the address, and who listens there', async () => {
  const [first, second] = [createServer(), createServer()];
  await new Promise<void>((resolve) => first.listen(0, '127.0.0.1', resolve));
  try {
    const { port } = first.address() as AddressInfo;
    const refused = await new Promise((resolve) => {
      second.once('error', resolve).listen(port, '127.0.0.1');
    });
    const message = `Cannot listen at 127.0.0.1:${port}: another process listens there`;
    expect(systemFailure(refused)).toMatchObject({ code: 'listen.failed', message });
    expect(listenFailure(`127.0.0.1:${port}`, refused)).toMatchObject({ message });
  } finally {
    first.close();
  }
});

test('too few open files: the limit', () => {
  const refused = Object.assign(new Error("EMFILE: too many open files, open '/d/log'"), {
    code: 'EMFILE',
    syscall: 'open',
    path: '/d/log',
  });
  expect(systemFailure(refused)).toMatchObject({
    code: 'io.too-many-open-files',
    message: expect.stringContaining('"/d/log"'),
  });
});

test('a disk that is full, of a file that is open: which one', async () => {
  const full = await nodeFileLayer.open('/dev/full', 'read-write');
  try {
    const refused = await full.write(Buffer.from('a'), 0).catch((error: unknown) => error);
    expect(systemFailure(refused)).toMatchObject({
      code: 'io.failed',
      message: expect.stringMatching(/^Cannot write "\/dev\/full": .*no space left/),
    });
  } finally {
    await full.close();
  }
});
