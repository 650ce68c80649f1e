/**
 * Writes the golden databases that are missing, as archives, each with the digest of its state:
 * `node dist/test/storage/families/write-golden-databases.js`. Those that are there stay for ever:
 * they are what users have stored. A new format, or a new release of an engine, gets new ones
 * beside them. `rocksdb-format7-7.8` is `rocksdb-format6-tree` after its conversion, written on by
 * the C++ store with RocksDB 7.8, which was then killed.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { digestInstance } from '../../../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { goldenLives, importedState, liveGolden } from './golden-lives.ts';

const directory = 'test/golden/databases';
const families = defaultFamilies();
const context = { files: nodeFileLayer };

async function live(uri: string, name: string): Promise<void> {
  const life = goldenLives.find((known) => known === name);
  if (life === undefined) throw new Error(`no life has the name "${name}"`);
  const uris = families.expand(uri);
  const kill = () => process.kill(process.pid, 'SIGKILL');
  await liveGolden(life, { family: families.familyOf(uris), uris }, kill);
}

/** Of the state that the archive must open as; a copy is opened, so that it stays as it is. */
async function digestOf(archive: string, scheme: string): Promise<string> {
  const copy = await mkdtemp(join(tmpdir(), 'quorumshift-golden-'));
  execFileSync('tar', ['xzf', archive, '-C', copy]);
  const uris = families.expand(`${scheme}://${copy}/instance`);
  const unfinished = existsSync(join(copy, 'instance', 'quorumshift-staging.json'));
  const instance = unfinished
    ? await importedState()
    : await families.open(uris, 'read-write', context);
  const { root, parts } = await digestInstance(instance);
  await instance.close();
  await rm(copy, { recursive: true });
  return `${JSON.stringify({ unfinished, root, ...parts }, null, 2)}\n`;
}

async function writeAll(engines: readonly string[]): Promise<void> {
  await mkdir(directory, { recursive: true });
  for (const engine of engines) {
    const [scheme = ''] = engine.split('-');
    for (const life of goldenLives) {
      const archive = join(directory, `${engine}-${life}.tar.gz`);
      if (existsSync(archive)) continue;
      const root = await mkdtemp(join(tmpdir(), 'quorumshift-golden-'));
      const script = fileURLToPath(import.meta.url);
      const uri = `${scheme}://${root}/instance`;
      const { status, signal } = spawnSync(process.execPath, [script, '--live', uri, life], {
        stdio: 'inherit',
      });
      if (status !== 0 && signal !== 'SIGKILL') throw new Error(`${engine} ${life}: ${status}`);
      execFileSync('tar', ['czf', archive, '--owner=0', '--group=0', '-C', root, 'instance']);
      await writeFile(archive.replace('.tar.gz', '.digest.json'), await digestOf(archive, scheme));
      await rm(root, { recursive: true });
      console.log(`wrote ${archive}`);
    }
  }
}

const [, , first, uri, life] = process.argv;
if (first === '--live' && uri !== undefined && life !== undefined) await live(uri, life);
else await writeAll(process.argv.slice(2));
