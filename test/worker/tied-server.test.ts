/** Without /proc, no later command could find a Temporal server that a killed one has left. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { isFreePort } from '../../worker/dev/temporal-server.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { freePort } from '../setup/free-ports.ts';
import { missing, toolchains } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))('a tied server ends when its parent is killed', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorumshift-tied-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const [bin, port] = [process.env[toolchains.temporal], await freePort()];
  const options = JSON.stringify({ bin, port, dbFile: join(directory, 'db'), isTied: true });
  const program = `import('${resolve('dist/worker/dev/temporal-server.js')}')
    .then((it) => it.startTemporalServer(${options})).then(() => console.log('ready'))`;
  const parent = spawn(process.execPath, ['-e', program], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void parent.kill('SIGKILL'));
  await once(parent.stdout, 'data');
  expect(await isFreePort(port)).toBe(false);
  parent.kill('SIGKILL');
  await eventually('the end of the server', () => isFreePort(port));
});
