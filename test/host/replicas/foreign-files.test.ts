/** A storage host that once ran as root, and then starts as the service's user. */
import { execFileSync, spawnSync } from 'node:child_process';
import { rm } from 'node:fs/promises';

import { expect, onTestFinished, test } from 'vitest';

import { makeHostPlace, startHost, type HostPlace } from '../support/host-process.ts';

const nobody = 65534;

/** Starts and stops a storage host without root's rights, and returns its errors. */
function startAsService({ config }: HostPlace): string {
  // The checkout may be in root's home, so a first storage host loads every module.
  const script = `
    import { readFileSync, mkdtempSync, rmSync } from 'node:fs';
    import { StorageHost } from './dist/host/storage-host.js';
    import { hostConfigSchema } from './dist/schemas/host-config.js';
    import { defaultFamilies } from './dist/storage/families/registry.js';
    import { nodeFileLayer as files } from './dist/storage/files/node-file-layer.js';
    import { dirname } from 'node:path';
    const log = (line, _, level) => level === 'error' && console.log(line);
    const run = async (text) => {
      const config = hostConfigSchema.parse(JSON.parse(text));
      await (await StorageHost.start({ config, files, families: defaultFamilies(), log })).stop();
    };
    const [text, place] = [readFileSync(process.argv[1], 'utf8'), dirname(process.argv[1])];
    const other = mkdtempSync(place + '-');
    for (const _ of ['create', 'open']) await run(text.replaceAll(place, other));
    rmSync(other, { recursive: true });
    process.setgroups([]); process.setgid(${nobody}); process.setuid(${nobody});
    await run(text).catch((error) => console.log(error.message));
    process.exit();`;
  const { stdout, stderr } = spawnSync(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    config,
  ]);
  return `${String(stdout)}${String(stderr)}`;
}

test.runIf(process.geteuid?.() === 0).each(['SIGKILL', 'SIGTERM'] as const)(
  'the files that root has left after %s are named, and the printed command repairs them',
  async (signal) => {
    const place = await makeHostPlace({ n1: 'rocksdb' });
    onTestFinished(() => rm(place.directory, { recursive: true }));
    execFileSync('chown', ['-R', `${nobody}:${nobody}`, place.directory]);
    await (await startHost(place)).end(signal);
    const said = startAsService(place);
    if (signal === 'SIGKILL') expect(said).toContain(`${place.socket} (user 0)`);
    else expect(said).toMatch(/kv\/n1 is not served: .*n1\/db\/\S+ \(user 0\)/);
    execFileSync('sh', ['-ec', /chown .*'/.exec(said)?.[0] ?? 'false']);
    expect(startAsService(place)).toBe('');
  },
);
