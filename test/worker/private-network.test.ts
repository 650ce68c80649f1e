import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

import { expect, onTestFinished, test } from 'vitest';

import { spawnPrivately, whyNoPrivateNetwork } from '../../worker/dev/private-network.ts';
import { freePorts } from '../setup/free-ports.ts';

test.skipIf(process.getuid?.() !== 0 || (await whyNoPrivateNetwork()) !== null)(
  'only its own user reaches a private server, which ends with its parent',
  async () => {
    const port = await freePorts(2);
    const serve = `for (const p of [${port + 1}, ${port}]) http.createServer((_, r) => r.end('inside')).listen(p, '127.0.0.1')`;
    const child = await spawnPrivately([process.execPath, '-e', serve], {
      ports: [port],
      outputFd: 2,
    });
    onTestFinished(() => void child.kill());
    const ask = (at: number, uid: number) =>
      promisify(execFile)('/usr/bin/curl', ['-s', '--noproxy', '*', `127.0.0.1:${at}`], {
        uid,
        cwd: '/',
      }).then(
        ({ stdout }) => stdout,
        ({ code }: { code: unknown }) => (typeof code === 'number' ? 'closed' : code),
      );
    await expect.poll(() => ask(port, 0)).toBe('inside');
    expect(await ask(port, 65_534)).toBe('closed');
    expect(await ask(port + 1, 0)).toBe('closed');
    child.disconnect();
    await once(child, 'exit');
  },
);
