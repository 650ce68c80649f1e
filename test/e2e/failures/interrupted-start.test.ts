import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { describe, expect, onTestFinished, test } from 'vitest';

import { freePort } from '../../setup/free-ports.ts';
import { missing } from '../../setup/toolchain.ts';
import { makeDevPlace, pidsNaming, startDev } from '../support/dev-process.ts';
import { eventually } from '../support/migration-environment.ts';

const quickstart = fileURLToPath(new URL('../../../cli/quickstart.js', import.meta.url));

describe.skipIf(missing('temporal'))('Ctrl-C leaves no process behind', () => {
  test('of a dev that still starts', async () => {
    const place = await makeDevPlace();
    const outcome = startDev(place).then(
      () => 'ready',
      () => 'ended',
    );
    const database = join(place.stateDir, 'temporal');
    await eventually('its server', async () => (await pidsNaming(database)).length > 0);
    const [pid = 0] = await pidsNaming(join(place.root, 'agent.json'));
    process.kill(pid, 'SIGINT');
    expect(await outcome).toBe('ended');
    await eventually('no process', async () => (await pidsNaming(place.root)).length === 0);
  });

  test('of the quickstart, which does not say that it has gone well', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-interrupted-'));
    onTestFinished(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));
    // Nothing listens there, so the migration begins only if the shell's server is ignored.
    const address = `127.0.0.1:${await freePort()}`;
    const child = spawn(process.execPath, [quickstart], {
      env: { ...process.env, TEMPORAL_ADDRESS: address, TMPDIR: directory },
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const ended = once(child, 'close');
    let said = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (said += text));
    await eventually('a migration', async () => said.includes('Migrate it to RocksDB'));
    child.kill('SIGINT');
    expect(await ended).toEqual([130, null]);
    expect(said).not.toContain('What to try next');
    await eventually('no process', async () => (await pidsNaming(directory)).length === 0);
  });
});
