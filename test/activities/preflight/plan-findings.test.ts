import { execFileSync, spawnSync } from 'node:child_process';
import { cp, mkdir, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { gatherFindings } from '../../../activities/preflight/findings.ts';
import { checkHooks } from '../../../activities/preflight/hook-checks.ts';
import { instanceUris } from '../../../cli/options/instance-options.ts';
import { findingText } from '../../../cli/text/plan-text.ts';
import { hooksSchema } from '../../../schemas/agent-config.ts';
import { mayFormat, mountImage } from '../../setup/full-disk.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { replica } from '../steps/machine-driver.ts';
import { families, mountNew, planMachine } from './plan-machine.ts';

test.runIf(mayMount()).each([
  [14, ['free inodes']],
  [200, []],
  [0, []],
])('a target disk limited to %i inodes fails the checks %j [ROLL-2]', async (limit, checks) => {
  const { data, plan } = await planMachine();
  await mountNew(join(data, 'new'), ['-t', 'tmpfs', '-o', `nr_inodes=${limit}`]);
  const findings = await plan({ target: `sqlite://${data}/new/second` });
  expect(findings.filter(({ ok }) => !ok).map(({ check }) => check)).toEqual(checks);
});

test.runIf(mayFormat('ext4')).each(['root', 'nobody'])(
  'a plan refuses a full source disk owned by %s, and passes once the amount that it names is freed [SPACE-8]',
  async (owner) => {
    const { data, plan } = await planMachine();
    const disk = join(data, 'old');
    mountImage(disk, 'ext4');
    await cp(`${data}/first`, `${disk}/kv`, { recursive: true });
    execFileSync('chown', ['-R', owner, disk]);
    // fallocate fails once it has taken every block, including those reserved for root.
    spawnSync('fallocate', ['--length=400M', `${disk}/filler`]);
    const source = families.expand(`local://${disk}/kv`);
    const findings = await plan({ source });
    expect(findings).toMatchObject([{ check: 'room to leave', ok: false }]);
    const [, mib] = /free at least (\d+) MiB/.exec(findings[0]?.measured ?? '') ?? [];
    await truncate(`${disk}/filler`, (await stat(`${disk}/filler`)).size - Number(mib) * 2 ** 20);
    execFileSync('sync', ['--file-system', disk]);
    expect(await plan({ source })).toEqual([]);
  },
);

test('a plan with stop and start hooks but no repoint hook passes with a warning', async () => {
  const { plan } = await planMachine();
  const hook = { exec: ['/bin/true'] };
  const findings = await plan({ hooks: { stop: hook, start: hook } });
  expect(findings).toMatchObject([{ check: 'repoint hook', ok: true }]);
  expect(findings.map(findingText).join('')).toMatch(/warning.*no "repoint".*\n.*what to do: add/);
  expect(await plan({ hooks: { stop: hook, start: hook, repoint: hook } })).toEqual([]);
  expect(await plan()).toEqual([]);
});

test('a plan with a stop hook but no start hook is refused, unless start is set to "none" [SITE-19]', async () => {
  const { plan, context } = await planMachine();
  const [stop, repoint] = [{ exec: ['/bin/true'] }, { exec: ['/bin/true'] }];
  const refusal = { check: 'start hook', ok: false };
  expect(await plan({ hooks: { stop, repoint } })).toMatchObject([refusal]);
  expect(await plan({ hooks: { stop, repoint, start: 'none' } })).toEqual([]);

  const replicas = { 'c1/m1': { hooks: hooksSchema.parse({ stop, repoint }) } };
  const config = { ...context.config, hooks: hooksSchema.parse({ stop, start: stop }), replicas };
  const { findings, check } = gatherFindings();
  await checkHooks({ ...context, config }, { replica, mode: 'live' }, check);
  expect(findings).toMatchObject([{ ok: true }]);
  await checkHooks({ ...context, config }, { replica, mode: 'stopped' }, check);
  expect(findings.at(-1)).toMatchObject(refusal);
});

describe('a local path with white space [FAM-9]', () => {
  const apart = (base: string) => ({
    log: `local://${base}/log`,
    meta: `local://${base}/raft_meta`,
    snapshot: `local://${base}/snapshot`,
  });

  test('a command refuses a local:// path with a space if that directory exists, and names both paths', async () => {
    const { data, source } = await planMachine();
    const typed = `${data}/fir st`;
    expect(instanceUris(families, `local://${typed}`)).toEqual(source);
    await mkdir(typed);
    const both = new RegExp(`resolves to "${data}/first".* but "${typed}" exists`);
    expect(() => instanceUris(families, `local://${typed}`)).toThrow(both);
    expect(() => instanceUris(families, undefined, apart(typed))).toThrow(both);
    expect(instanceUris(families, `local://${data}/first`)).toEqual(source);
    expect(instanceUris(families, `sqlite://${typed}`).log).toBe(`sqlite://${typed}`);
  });

  test('the agent refuses an existing local:// path with a space, and warns of a path that differs only by one', async () => {
    const { data, plan } = await planMachine();
    await mkdir(`${data}/fir st`);
    await mkdir(`${data}/sec ond`);
    expect(await plan({ source: apart(`${data}/fir st`) })).toMatchObject([
      { ok: false, code: 'uri.ambiguous' },
    ]);
    expect(await plan()).toMatchObject([{ ok: true, measured: expect.stringContaining('fir st') }]);
  });
});
