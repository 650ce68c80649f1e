import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { expect, test } from 'vitest';

import { sdkLogger } from '../../worker/temporal/temporal-runtime.ts';
import { program } from '../cli/run-cli.ts';
import { eventually } from '../e2e/support/eventually.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';

test.skipIf(missing('temporal'))(
  'a control worker whose server is gone says so in lines that programs can read',
  async () => {
    const server = await startTestServer();
    const worker = spawn(process.execPath, [program, 'control', '--log-format', 'json'], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, TEMPORAL_ADDRESS: server.address, TEMPORAL_NAMESPACE: 'default' },
    });
    const ended = once(worker, 'close');
    let text = '';
    for (const stream of [worker.stdout, worker.stderr]) {
      stream.setEncoding('utf8').on('data', (part: string) => (text += part));
    }
    try {
      await eventually('it is ready', async () => text.includes('is ready'));
    } finally {
      await server.kill();
    }
    try {
      await eventually('it misses its server', async () => text.includes('gRPC call'));
    } finally {
      worker.kill('SIGKILL');
      await ended;
    }
    const lines = text.split('\n').slice(0, -1);
    expect(lines.filter((line) => !line.startsWith('{"level":'))).toEqual([]);
  },
);

test('a warning is dropped if it repeats the last one, not if it is of another workflow', () => {
  const lines: string[] = [];
  const logger = sdkLogger((line) => lines.push(line));
  for (const run_id of ['r1', 'r1', 'r2']) {
    logger.warn('Failing workflow task', { sdkComponent: 'core', run_id });
  }
  expect(lines.map((line) => /r\d/.exec(line)?.[0])).toEqual(['r1', 'r2']);
});
