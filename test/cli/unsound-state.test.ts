import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { unpackFixture } from '../storage/families/local/braft-fixtures.ts';
import { jsonLines, runCli } from './run-cli.ts';

/** braft deletes every segment of a log without `log_meta`. */
describe('a log whose log_meta is lost [FAM-10] [I5]', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-unsound-'));
  const source = `local://${directory}/a`;
  const image = join(directory, 'a.qsi');
  const lost = expect.stringContaining('log_meta is missing');
  const cli = (...args: readonly string[]) =>
    runCli([...args, '-o', 'jsonl'], { env: { QUORUMSHIFT_STATE_DIR: join(directory, 'state') } });
  const errorOf = ({ stderr }: { readonly stderr: string }) =>
    jsonLines(Buffer.from(stderr)).at(-1);

  beforeAll(() => {
    unpackFixture('basic-1', join(directory, 'a'));
    rmSync(join(directory, 'a/log/log_meta'));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  test('inspect names it', async () => {
    const { code, stdout } = await cli('inspect', source);
    expect(code).toBe(0);
    expect(jsonLines(stdout)).toContainEqual({ t: 'warning', text: lost });
  });

  test('export and verify refuse it, and leave nothing behind', async () => {
    const exported = await cli('export', source, '--image', image);
    expect(exported.code).toBe(5);
    expect(errorOf(exported)).toMatchObject({ code: 'state.unsound', message: lost });
    expect(existsSync(image)).toBe(false);
    const verified = await cli('verify', source, source);
    expect(verified.code).toBe(5);
    expect(errorOf(verified)).toMatchObject({ code: 'state.unsound', message: lost });
  });

  test('--force reads what is there, and the image carries what was left out', async () => {
    const exported = await cli('export', source, '--image', image, '--force');
    expect(exported.code).toBe(0);
    expect(jsonLines(exported.stdout)).toEqual([
      expect.objectContaining({ t: 'exported', entries: 0, problems: [lost] }),
    ]);
    const target = `sqlite://${directory}/b`;
    const refused = await cli('import', '--image', image, target);
    expect(refused.code).toBe(5);
    expect(errorOf(refused)).toMatchObject({ code: 'state.unsound', message: lost });
    const imported = await cli('import', '--image', image, target, '--force');
    expect(imported.code).toBe(0);
    expect(jsonLines(imported.stdout)).toEqual([
      expect.objectContaining({ t: 'imported', problems: [lost] }),
    ]);
    const verified = await cli('verify', source, target, '--force');
    expect(verified.code).toBe(0);
    expect(jsonLines(verified.stdout)).toEqual([
      expect.objectContaining({ t: 'verified', equal: true, problems: [lost] }),
    ]);
  });
});

test('a log that begins behind a snapshot which is gone: inspect names the missing entries [FAM-10]', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-unsound-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  unpackFixture('prefix-mid-1', directory);
  const { stdout } = await runCli(['inspect', `local://${directory}`, '-o', 'jsonl']);
  const text = expect.stringMatching(/^no node could start on it: entries 1\.\.\d+ are missing/);
  expect(jsonLines(stdout)).toContainEqual({ t: 'warning', text });
});
