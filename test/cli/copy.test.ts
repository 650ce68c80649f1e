import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, open, readdir, rename, rm, stat, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, test } from 'vitest';

import { writeBraftDirectory } from '../../bench/braft-directory.ts';
import { copyOffline } from '../../storage/binding/offline/offline-copy.ts';
import { defaultFamilies } from '../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { fixtureUris, unpackFixture } from '../storage/families/local/braft-fixtures.ts';
import { jsonLines, program, runCli } from './run-cli.ts';

let directory: string;
let source: string;

const at = (scheme: string, name: string) => `${scheme}://${join(directory, name)}`;
const environment = () => ({ QUORUMSHIFT_STATE_DIR: join(directory, 'state') });
const cli = (...args: string[]) => runCli(args, { env: environment() });

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'quorumshift-copy-'));
  unpackFixture('full-1', join(directory, 'a'));
  source = at('local', 'a');
});

afterEach(() => rm(directory, { recursive: true, force: true }));

test('what braft wrote goes through every family and back, with one digest [BOOT-3] [EQ-1]', async () => {
  const way = [source, at('rocksdb', 'b'), at('sqlite', 'c'), at('local', 'd')];
  const exported = await cli('export', source, '--image', join(directory, 'image'), '-o', 'jsonl');
  const { digest, entries } = jsonLines(exported.stdout)[0] ?? {};
  for (let i = 0; i + 1 < way.length; i += 1) {
    const copied = await cli('copy', ...way.slice(i, i + 2), '-o', 'jsonl');
    expect(copied).toMatchObject({ code: 0, stderr: '' });
    expect(jsonLines(copied.stdout)).toMatchObject([{ t: 'copied', digest, entries }]);
  }
  expect((await cli('verify', source, at('local', 'd'))).code).toBe(0);
  expect(await readdir(directory)).toEqual(['a', 'b', 'c', 'd', 'image']);
});

test('a source of separate URIs with a shared store takes no argument', async () => {
  unpackFixture('merged-1', join(directory, 'merged'));
  const { groupId: group, ...uris } = fixtureUris('merged-1', join(directory, 'merged'));
  const named = Object.entries({ ...uris, group }).map(([name, uri]) => `--source-${name}=${uri}`);
  expect(await cli('copy', ...named, at('sqlite', 'b'))).toMatchObject({ code: 0, stderr: '' });
});

test.each([
  ['a log that its group may read', 'log', 0o750, 0o640],
  ['a private snapshot', 'snapshot', 0o700, 0o600],
  ['a read-only backup', 'log', 0o555, 0o644],
])('of %s, behind a link: only its readers can read the target', async (_, place, mode, wanted) => {
  const real = join(directory, 'real');
  await chmod(directory, 0o755);
  await rename(join(directory, 'a', place), real);
  await symlink(real, join(directory, 'a', place));
  await chmod(real, mode);
  expect((await cli('copy', source, at('sqlite', 'b'))).code).toBe(0);
  await chmod(real, 0o755);
  expect((await stat(join(directory, 'b/db/state.sqlite'))).mode & 0o777).toBe(wanted);
});

test('a target that is a link, shares a store or takes no snapshot is refused at once', async () => {
  const refusal = async (...more: string[]) => (await cli('copy', source, ...more)).stderr;
  const shared = [`--target-meta=${at('local-merged', 'm')}`, '--target-group=kv_0'];
  expect(await refusal(at('local', 'b'), ...shared)).toContain('use a migration');
  expect(await refusal(at('local', 'b'), '--target-snapshot=')).toContain('has a snapshot');
  await mkdir(join(directory, 'empty'));
  await symlink('empty', join(directory, 'link'));
  expect(await refusal(at('sqlite', 'link'))).toContain('[path.linked]');
  expect(await readdir(directory)).toEqual(['a', 'empty', 'link']);
});

test.each([
  ['the source itself', 'local', 'a', 'uri.invalid'],
  ['inside its log', 'sqlite', 'a/log/b', 'uri.invalid'],
  ['another node', 'local', 'other', 'instance.not-empty'],
])(
  'a target that is %s is refused, and nothing is made [BOOT-1]',
  async (_, scheme, name, code) => {
    unpackFixture('basic-1', join(directory, 'other'));
    const before = await readdir(directory, { recursive: true });
    expect((await cli('copy', source, at(scheme, name))).stderr).toContain(`error [${code}]`);
    expect(await readdir(directory, { recursive: true })).toEqual(before);
  },
);

test('a source that a process writes is refused, and the process is named', async () => {
  const [segment = ''] = await readdir(join(directory, 'a/log'));
  const file = await open(join(directory, 'a/log', segment), 'r+');
  const refused = await cli('copy', source, at('rocksdb', 'b'));
  await file.close();
  expect(refused.stderr).toMatch(new RegExp(`instance.locked.*pid ${process.pid} `));
  expect(await readdir(directory)).toEqual(['a']);
});

test('a source that has lost term and vote is copied only by force [FAM-10]', async () => {
  await rm(join(directory, 'a/raft_meta/raft_meta'));
  const { stderr } = await cli('copy', source, at('sqlite', 'b'));
  expect(stderr).toMatch(/state.unsound.*the stored term is 1, but the log has term \d+/);
  expect(await readdir(directory)).toEqual(['a']);
  const forced = await cli('copy', source, at('sqlite', 'b'), '--force');
  expect(forced).toMatchObject({ code: 0, stderr: expect.stringContaining('no node could start') });
});

test('a source that changes during the copy: nothing lets the target open, until it is made anew [EQ-3]', async () => {
  const families = defaultFamilies();
  const target = at('rocksdb', 'b');
  const copying = copyOffline({
    source: families.expand(source),
    target: { families, files, uris: families.expand(target) },
    force: false,
    during: async (pass, work) => {
      const result = await work({});
      if (pass !== 'copy') return result;
      await rm(join(directory, 'a'), { recursive: true });
      unpackFixture('node-killed', join(directory, 'a'));
      return result;
    },
  });
  await expect(copying).rejects.toMatchObject({ code: 'copy.different' });
  expect((await cli('copy', source, target)).code).toBe(4);
  const image = join(directory, 'image');
  await cli('export', source, '--image', image);
  expect((await cli('import', '--image', image, target)).stderr).toContain('resume-mismatch');
  expect((await cli('inspect', target)).stderr).toContain('error [instance.');
  expect((await cli('copy', source, target, '--discard')).code).toBe(0);
  expect((await cli('copy', source, target)).code).toBe(0);
});

test('a copy that is partly in place when its source changes: the refusal names the way out', async () => {
  const families = defaultFamilies();
  const target = at('local', 'b');
  const exchange = (a: string, b: string) =>
    [a, b].includes(join(directory, 'b/log'))
      ? Promise.reject(new Error('cut off'))
      : files.exchange(a, b);
  const copying = copyOffline({
    source: families.expand(source),
    target: { families, files: { ...files, exchange }, uris: families.expand(target) },
    force: false,
    during: (_, work) => work({}),
  });
  await expect(copying).rejects.toThrow('cut off');
  await rm(join(directory, 'a'), { recursive: true });
  unpackFixture('node-killed', join(directory, 'a'));
  expect((await cli('copy', source, target)).stderr).toContain('[copy.different]');
  const inPlace = ['b/raft_meta', 'b/snapshot'].map((place) => join(directory, place));
  const refused = await cli('copy', source, target, '--discard');
  expect(refused.stderr).toContain(`first move ${inPlace.join(' and ')} away`);
  for (const place of inPlace) await rm(place, { recursive: true });
  expect((await cli('copy', source, target, '--discard')).code).toBe(0);
  expect((await cli('copy', source, target)).code).toBe(0);
});

test('a copy that is killed does not open, and the same command completes it [BOOT-4]', async () => {
  const log = { bytes: 64 * 1024 * 1024, entryBytes: 1024, kind: 'random', seed: 7 } as const;
  writeBraftDirectory({ directory: join(directory, 'large'), ...log });
  const both = [at('local', 'large'), at('rocksdb', 'b')];
  const env = { ...process.env, ...environment() };
  const child = spawn(process.execPath, [program, 'copy', ...both], { env, stdio: 'ignore' });
  const ended = once(child, 'exit');
  const names = async () => (await readdir(directory, { recursive: true })).join();
  await expect.poll(names, { interval: 2 }).toContain('checkpoint.json');
  child.kill('SIGKILL');
  expect(await ended).toEqual([null, 'SIGKILL']);
  expect((await cli('inspect', at('rocksdb', 'b'))).stderr).toContain('error [instance.');
  expect((await cli('copy', ...both)).code).toBe(0);
  expect((await cli('verify', ...both)).code).toBe(0);
});
