import { execFile } from 'node:child_process';
import { readdir, rename, readFile, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { describe, expect, test } from 'vitest';

import type { FleetView } from '../../core/view/fleet-view.ts';
import { runInDemo } from '../docs/page-blocks.ts';
import { timeLimits } from '../setup/time-limits.ts';
import { missing } from '../setup/toolchain.ts';
import { pidsNaming } from './support/dev-process.ts';
import { eventually } from './support/eventually.ts';
import { spawnDemo, startDemo } from './support/running-demo.ts';
import { isExhaustive } from '../setup/sampling.ts';

/**
 * Runs the README's examples and returns their output. The shell has the alias and the variables
 * that the demo has printed.
 */
async function runReadmeExample(welcome: string, example = runInDemo): Promise<string> {
  const setup = welcome.match(/^ +(alias|export) .*/gm) ?? [];
  const blocks = (await readFile('README.md', 'utf8')).match(new RegExp(example, 'gm')) ?? [];
  const args = ['-e', '-O', 'expand_aliases', '-c', [...setup, ...blocks].join('\n')];
  return (await promisify(execFile)('bash', args)).stdout;
}

describe.skipIf(missing('temporal'))('the demo', { timeout: timeLimits.journey }, () => {
  const leftIn = async (parent: string) => [
    ...(await readdir(parent)),
    ...(await pidsNaming(parent)),
  ];
  const hasMovedIn = (wave: number) => (view: FleetView) =>
    Boolean(view.waves[wave]?.clusters[0]?.moved?.members);

  async function expectCleanEnd(demo: Awaited<ReturnType<typeof startDemo>>): Promise<void> {
    demo.child.kill('SIGINT');
    expect(await demo.ended, demo.output()).toBe(0);
    expect(demo.output()).toMatch(/Read back all [\d,]+ acknowledged writes of 18 replicas/);
    expect(await leftIn(demo.parent)).toEqual([]);
  }

  test('moves a member, and after Ctrl-C has lost and left nothing', async () => {
    const demo = await startDemo();
    await demo.until('a member has moved', hasMovedIn(0));
    await expectCleanEnd(demo);
  });

  test.runIf(isExhaustive)(
    'waits for approval, survives its faults, and after Ctrl-C has lost and left nothing',
    async () => {
      // The visitor's own server is not used.
      const demo = await startDemo({ TEMPORAL_ADDRESS: 'unused.invalid:7233' });
      await demo.said(/not a Raft implementation.*docs\/tutorials\/fleet\.md/s);
      await demo.until('a member has moved', hasMovedIn(0));
      for (const line of ['agent m9', 'agent', 'host', 'control']) demo.type(line);
      await demo.said(/There is no machine m9/);
      await demo.said(/(Restarted the .*){3}/s);
      await demo.said(/Next wave needs approval/);
      // Nobody has asked for this history before.
      const params = { path: { cluster: 'sessions', member: 'n2' } };
      const history = demo.api.calls.GET('/v1/migrations/{cluster}/{member}/history', { params });
      expect((await demo.api.answered(history)).samples).not.toEqual([]);
      expect(await runReadmeExample(demo.output())).toContain('5 clusters: 1 soaking');
      await expect
        .poll(() => demo.api.answered(demo.api.calls.GET('/v1/schedules')))
        .toMatchObject({ items: [{ schedule: 'weekly', fleet: 'staging' }] });
      await demo.approve();
      expect(await runReadmeExample(demo.output(), /npm run example migrate/)).toMatch(
        /^finalized$/m,
      );
      await demo.until('the second wave moves', hasMovedIn(1));
      await expectCleanEnd(demo);
    },
  );

  test.runIf(isExhaustive)(
    'tells writes that are gone from a replica that it cannot read, and keeps the files',
    async () => {
      const demo = await startDemo();
      demo.type('host m2');
      await demo.said(/Killed the storage host of m2/);
      const [root = ''] = await readdir(demo.parent);
      const log = join(demo.parent, root, 'm2', 'data', 'sandbox', 'local', 'log');
      const segment = (await readdir(log)).find((name) => name.startsWith('log_inprogress')) ?? '';
      expect((await stat(join(log, segment))).size).toBeGreaterThan(1024 * 1024);
      await truncate(join(log, segment), 1024 * 1024);
      const orders = join(demo.parent, root, 'm2', 'data', 'orders');
      await rename(orders, `${orders}-unmounted`);
      demo.type('quit');
      expect(await demo.ended).toBe(1);
      expect(demo.output().match(/\S+: writes are lost/g)).toEqual(['sandbox/n2: writes are lost']);
      expect(demo.output().match(/\S+: could not be read/g)).toEqual([
        'orders/n2: could not be read',
      ]);
      expect(demo.output()).toContain(`are kept in ${join(demo.parent, root)}.`);
      expect(await leftIn(demo.parent)).toEqual([root]);
    },
  );

  test('leaves nothing after kill -9', async () => {
    const demo = await spawnDemo();
    await eventually('some processes', async () => (await pidsNaming(demo.parent)).length > 3);
    demo.child.kill('SIGKILL');
    await eventually('nothing is left', async () => (await leftIn(demo.parent)).length === 0);
  });

  test('leaves nothing after Ctrl-C during its start', async () => {
    const demo = await spawnDemo();
    const hasBegun = async () => (await pidsNaming(demo.parent)).length > 2;
    await eventually('some processes', async () => demo.child.exitCode !== null || hasBegun());
    demo.child.kill('SIGINT');
    expect(await demo.ended, demo.output()).toBe(130);
    expect(await leftIn(demo.parent)).toEqual([]);
  });
});
