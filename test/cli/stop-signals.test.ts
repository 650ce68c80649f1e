/** A supervisor may stop a service as soon as that has said that it is ready, or that it waits. */
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { makeDevPlace, pidsNaming, startDev } from '../e2e/support/dev-process.ts';
import { makeHostPlace } from '../host/support/host-process.ts';
import { isExhaustive } from '../setup/sampling.ts';
import { startTestServer } from '../setup/test-server.ts';
import { missing } from '../setup/toolchain.ts';
import { runCli } from './run-cli.ts';

/** An environment in which a process gets SIGTERM before its write of this text returns. */
function stoppedAt(text: string): NodeJS.ProcessEnv {
  const script = `
    const write = process.stderr.write.bind(process.stderr);
    process.stderr.write = (line, ...rest) => {
      const result = write(line, ...rest);
      if (String(line).includes(${JSON.stringify(text)})) process.kill(process.pid);
      return result;
    };`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script)}` };
}

describe('SIGTERM at the moment of the ready line', () => {
  test('lets a storage host close its replicas and remove its socket', async () => {
    const { directory, config, socket } = await makeHostPlace({ n1: 'local' });
    onTestFinished(() => rm(directory, { recursive: true }));
    const ended = await runCli(['host', '--config', config], { env: stoppedAt('is ready') });
    expect(ended).toMatchObject({ code: 0 });
    expect(existsSync(socket)).toBe(false);
  });

  describe.runIf(isExhaustive && !missing('temporal'))('drains', () => {
    test.for([
      ['agent', 'agent.json'],
      ['control', 'control.json'],
      ['api', 'control.json'],
    ] as const)('%s', async ([command, file]) => {
      const { root } = await makeDevPlace();
      const control = { controlDir: join(root, 'control'), api: { listen: '127.0.0.1:0' } };
      await writeFile(join(root, 'control.json'), JSON.stringify(control));
      const server = await startTestServer();
      onTestFinished(() => server.kill());
      const target = ['--address', server.address, '--namespace', 'default'];
      const args = [command, '--config', join(root, file), ...target];
      const { code, stderr } = await runCli(args, { env: stoppedAt('is ready') });
      expect(stderr).toContain('is ready');
      expect(code).toBe(0);
    });

    test('dev, with its agent and its server', async () => {
      const place = await makeDevPlace();
      const dev = await startDev(place, stoppedAt('the API is ready'));
      expect(await dev.ended).toEqual([0, null]);
      expect(await pidsNaming(place.root)).toEqual([]);
    });
  });
});

test.runIf(isExhaustive && !missing('temporal'))(
  'SIGTERM ends a control worker that has reached Temporal, and waits for PostgreSQL',
  async () => {
    const { root, port } = await makeDevPlace();
    const config = join(root, 'control.json');
    const postgres = { url: `postgres://quorumshift@127.0.0.1:${port}/store` };
    await writeFile(config, JSON.stringify({ controlDir: join(root, 'control'), postgres }));
    const server = await startTestServer();
    onTestFinished(() => server.kill());
    const target = ['--address', server.address, '--namespace', 'default'];
    const args = ['control', '--wait', '--config', config, ...target];
    const { code, stderr } = await runCli(args, { env: stoppedAt('waiting:') });
    expect(stderr).toContain(postgres.url);
    expect(code).toBe(0);
  },
);
