/** ACLs and extended attributes go with a replica's state; the kernel says who may do what. */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';

import { readAttribute, writeAttribute } from '../../../storage/files/extended-attributes.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { appendOf } from '../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { runCli } from '../../cli/run-cli.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { replica, started } from '../../host/support/hosts-of-a-test.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { MachineDriver, migrationInput } from '../steps/machine-driver.ts';
import { families, mountNew, planMachine } from './plan-machine.ts';

const service = { uid: 64_001, gid: 64_001 };
const backup = { uid: 64_003, gid: 64_003 };
const ofOwningGroup = { uid: 64_002, gid: 0 };
const label = Buffer.from('kv').toString('base64');

/** As `setfacl -m u::rwX,u:<service>:rwX,u:<backup>:rX,g::-,o::-` writes it. */
function aclOf(kind: 'directory' | 'file'): string {
  const x = kind === 'directory' ? 1 : 0;
  const entries = [
    [1, 6 + x, -1],
    [2, 6 + x, service.uid],
    [2, 4 + x, backup.uid],
    [4, 0, -1],
    [16, 6 + x, -1],
    [32, 0, -1],
  ] as const;
  const words = entries.flatMap(([tag, rights, id]) => [tag | (rights << 16), id]);
  return Buffer.from(Int32Array.of(2, ...words).buffer).toString('base64');
}

function set(path: string, attributes: Record<string, string>): void {
  const fd = openSync(path, 'r');
  for (const [name, value] of Object.entries(attributes)) {
    expect(writeAttribute(fd, { name, value })).toBeNull();
  }
  closeSync(fd);
}

function treeOf(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return ['', ...names].map((name) => join(directory, name));
}

function share(directory: string): void {
  for (const path of treeOf(directory)) {
    const kind = statSync(path).isDirectory() ? 'directory' : 'file';
    set(path, { 'system.posix_acl_access': aclOf(kind), 'user.service': label });
    if (kind === 'directory') set(path, { 'system.posix_acl_default': aclOf(kind) });
  }
}

/** The paths on which `test <flag>` succeeds for the user. */
function allowed(user: typeof service, flag: '-r' | '-w', paths: readonly string[]): string[] {
  const script = `for path; do if test ${flag} "$path"; then echo "$path"; fi; done`;
  const found = execFileSync('sh', ['-c', script, 'sh', ...paths], { ...user, encoding: 'utf8' });
  return found.split('\n').slice(0, -1);
}

function expectShared(directory: string): void {
  const paths = treeOf(directory);
  expect(allowed(service, '-w', paths)).toEqual(paths);
  expect(allowed(backup, '-r', paths)).toEqual(paths);
  expect(allowed(backup, '-w', paths)).toEqual([]);
  expect(allowed(ofOwningGroup, '-r', paths)).toEqual([]);
  expect(readAttribute(directory, 'system.posix_acl_default')).toBe(aclOf('directory'));
  expect(readAttribute(directory, 'user.service')).toBe(label);
}

describe.runIf(process.getuid?.() === 0)("root's storage that a service has by an ACL", () => {
  test.each(['rocksdb', 'sqlite', 'local'])(
    'stays so in %s, and in what a rollback copies back [CUT-6]',
    async (scheme) => {
      const { data, source, context } = await planMachine();
      share(join(data, 'first'));
      const target = families.expand(`${scheme}://${data}/new/second`);
      let soaks = 0;
      await new MachineDriver(context, {
        name: scheme,
        input: migrationInput('m1', { source, target }),
        rollbackAt: 'soak',
        duringSoak: async () => {
          soaks += 1;
          expectShared(join(data, 'new'));
          const instance = await families.open(target, 'read-write', { files });
          await applyToInstance(instance, { ...appendOf(5n, 3, 3n), meta: { term: 3n } });
          await instance.close();
        },
      }).drive();
      expect(soaks).toBe(1);
      for (const name of ['log', 'raft_meta', 'snapshot']) expectShared(join(data, 'first', name));
    },
  );

  test('stays so in the mirror of a live migration', async () => {
    const place = await makeHostPlace({ n1: 'local' });
    execFileSync('chmod', ['755', place.directory]);
    await started(place);
    share(join(place.directory, 'n1'));
    const mirror = join(place.directory, 'mirror');
    expect((await replica(place, 'mirror', 'kv/n1', `sqlite://${mirror}`)).code).toBe(0);
    expectShared(mirror);
  });

  test("stays so in an offline copy, which names one file's own attribute as lost", async () => {
    const { data, plan } = await planMachine();
    share(join(data, 'first'));
    set(join(data, 'first/log/log_meta'), { 'user.checksum': label });
    const lost = expect.stringMatching(/user\.checksum of .*log_meta is not copied/);
    expect(await plan()).toMatchObject([{ check: 'ACLs kept', ok: true, measured: lost }]);
    const sides = [`local://${data}/first`, `rocksdb://${data}/second`];
    const copied = await runCli(['copy', '--state-dir', join(data, 'state'), ...sides]);
    expect(copied).toMatchObject({ code: 0, stderr: lost });
    expectShared(join(data, 'second'));
    expect(readAttribute(join(data, 'second/db/CURRENT'), 'user.service')).toBe(label);
  });

  test('is refused where a user may read only a part of it', async () => {
    const { data, plan } = await planMachine();
    share(join(data, 'first'));
    writeFileSync(join(data, 'first/snapshot/secret'), '', { mode: 0o600 });
    expect(await plan()).toMatchObject([
      { code: 'instance.acl-not-carried', measured: expect.stringContaining(`user:${backup.uid}`) },
    ]);
    share(join(data, 'first'));
    expect(await plan()).toEqual([]);
  });

  test.runIf(mayMount())('is refused a target without ACLs, before anything is made', async () => {
    const { data, plan } = await planMachine();
    share(join(data, 'first'));
    await mountNew(join(data, 'new'), ['-t', 'ramfs']);
    const target = `sqlite://${data}/new/second`;
    expect(await plan({ target })).toContainEqual(
      expect.objectContaining({ ok: false, code: 'instance.acl-not-carried' }),
    );
    const state = ['--state-dir', join(data, 'state')];
    const copied = await runCli(['copy', ...state, `local://${data}/first`, target]);
    expect(copied.stderr).toContain('[instance.acl-not-carried]');
    expect(readdirSync(join(data, 'new'))).toEqual([]);
  });
});
