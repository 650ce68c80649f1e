import { deepStrictEqual, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, test } from 'vitest';

import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { rejectsWith } from '../../../storage/testing/conformance-env.ts';
import { importIt } from './golden-lives.ts';

const directory = 'test/golden/databases';
const archives = readdirSync(directory).filter((name) => name.endsWith('.tar.gz'));

interface KeptDigest {
  /** Whether an import stopped half way: then it is the digest of what it imports. */
  readonly unfinished: boolean;
  readonly root: string;
}

const families = defaultFamilies();
const context = { files: nodeFileLayer };
let root = '';

beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorumshift-golden-'));
});

afterAll(async () => {
  await rm(root, { recursive: true, force: true });
});

async function unpacked(archive: string) {
  const copy = join(root, archive);
  await mkdir(copy);
  execFileSync('tar', ['xzf', join(directory, archive), '-C', copy]);
  const uris = families.expand(`${archive.split('-')[0]}://${copy}/instance`);
  return { family: families.familyOf(uris), uris };
}

describe('a database that an earlier release left', () => {
  test.each(archives)('%s opens whole, as often as one likes', async (archive) => {
    const text = readFileSync(join(directory, archive.replace('.tar.gz', '.digest.json')), 'utf8');
    const kept: KeptDigest = JSON.parse(text);
    const { family, uris } = await unpacked(archive);
    if (kept.unfinished) {
      await rejectsWith('instance.staging', () => family.open(uris, 'read-write', context));
      await importIt({ family, uris });
    }
    for (const mode of ['read-write', 'read-only', 'read-write'] as const) {
      const instance = await family.open(uris, mode, context);
      const digest = await digestInstance(instance);
      await instance.close();
      deepStrictEqual({ mode, root: digest.root }, { mode, root: kept.root });
    }
  });

  test('each engine has one of every kind', () => {
    for (const engine of ['rocksdb-6.17', 'sqlite-3']) {
      ok(archives.filter((name) => name.startsWith(engine)).length >= 4, engine);
    }
  });
});
