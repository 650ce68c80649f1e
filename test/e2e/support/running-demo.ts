/** `quorumshift demo` as a visitor runs it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { ApiConnection } from '../../../client/http/api-connection.ts';
import type { FleetView } from '../../../core/view/fleet-view.ts';
import { program } from '../../cli/run-cli.ts';
import { pidsNaming } from './dev-process.ts';
import { eventually } from './eventually.ts';

/** Its temporary directory is below `parent`. */
export async function spawnDemo(env: NodeJS.ProcessEnv = {}) {
  const parent = await mkdtemp(join(tmpdir(), 'demo-'));
  const child = spawn(process.execPath, [program, 'demo', '--api-port', '0'], {
    env: { ...process.env, TMPDIR: parent, NO_COLOR: '1', ...env },
  });
  const ended = once(child, 'close').then(([code]) => code as number | null);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  }
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
    // The test does not wait for the demo's sweeper.
    for (const pid of await pidsNaming(join(parent, 'quorumshift-demo-'))) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // It has ended by itself.
      }
    }
    await rm(parent, { recursive: true, force: true, maxRetries: 5 });
  });
  const said = (pattern: RegExp) =>
    eventually(`the demo says ${pattern}`, async () => {
      const found = pattern.exec(output);
      if (found === null && child.exitCode !== null) throw new Error(output);
      return found;
    });
  return { child, parent, ended, said, output: () => output };
}

export async function startDemo(env: NodeJS.ProcessEnv = {}) {
  const demo = await spawnDemo(env);
  const [, address = '', url = '', token = ''] = await demo.said(/Open ((\S+)\/#token=(\S+))/);
  const api = new ApiConnection({ url, token });
  const path = { fleet: 'prod' };
  return {
    ...demo,
    address,
    url,
    api,
    type: (line: string) => void demo.child.stdin.write(`${line}\n`),
    approve: () => api.steer('/v1/fleets/{fleet}/approve', { path }),
    until: (what: string, isSo: (view: FleetView) => boolean) =>
      eventually(what, async () => {
        const asked = api.calls.GET('/v1/fleets/{fleet}', { params: { path } });
        return isSo((await api.answered(asked)).summary);
      }),
  };
}
