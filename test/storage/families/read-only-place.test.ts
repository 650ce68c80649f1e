import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { jsonLines, program, runCli } from '../../cli/run-cli.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { treeFingerprint } from './local/braft-fixtures.ts';

/**
 * Returns the tree's fingerprint without the change times of inodes, because SQLite sets the owner
 * of its log to the owner that it already has.
 */
function contentOf(root: string): string[] {
  return treeFingerprint(root).map((line) => line.replace(/^(\S+ \S+ \S+) \S+/, '$1'));
}

describe.each(['local', 'rocksdb', 'sqlite'])('an instance of %s', (scheme) => {
  describe.each(['stopped', 'killed'])('whose process was %s', (end) => {
    let root: string;
    let uri: string;

    beforeAll(async () => {
      root = await mkdtemp(join(tmpdir(), 'quorumshift-read-only-'));
      uri = `${scheme}://${root}/a`;
      const script = fileURLToPath(new URL('./damage/ended-life.js', import.meta.url));
      await once(
        spawn(process.execPath, [script, uri, '1', '0', end], {
          stdio: ['pipe', 'ignore', 'inherit'],
        }),
        'exit',
      );
    });
    afterAll(() => rm(root, { recursive: true, force: true }));

    test('is inspected without leaving a file behind [FAM-9]', async () => {
      const before = contentOf(root);
      expect(await runCli(['inspect', uri])).toMatchObject({ code: 0, stderr: '' });
      expect(contentOf(root)).toEqual(before);
    });

    test.skipIf(!mayMount())('is inspected where nothing may be written [FAM-9]', async () => {
      const { stdout } = await runCli(['inspect', uri, '-o', 'jsonl']);
      const remount = 'mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"';
      const inspect = [process.execPath, program, 'inspect', uri, '-o', 'jsonl'];
      const there = execFileSync('unshare', ['--mount', 'sh', '-c', remount, root, ...inspect]);
      expect(jsonLines(there)).toEqual(jsonLines(stdout));
    });
  });
});
