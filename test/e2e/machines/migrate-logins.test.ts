/** A dry run of `migrate` on a server whose login, sudo or disk is unusual. */
import { readFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { packArchive } from '../../../remote/runtime/archives.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { expectUninstalled, patienceMs, startMigrate } from './migrate-journey.ts';

const isMissing = missing('machines') || missing('temporal') || missing('consul');

describe.skipIf(isMissing)('a dry run', { timeout: timeLimits.longJourney }, () => {
  let cluster: InstalledCluster;
  let server: Machine;

  beforeAll(async () => {
    cluster = await InstalledCluster.start('consul', { size: 1 });
    [server] = cluster.servers as [Machine];
  }, patienceMs);
  afterAll(() => cluster.network.close());

  /** @returns its exit code and its messages, after which the server has nothing of it */
  async function dryRun(more = '', variables: Record<string, string> = {}): Promise<string> {
    const words = `consul --compact --dry-run --ssh admin@consul-1 ${more}`.trim();
    const { code, text } = await startMigrate(cluster, words, { variables }).ended;
    await expectUninstalled(cluster);
    return `${code} ${text}`.replaceAll(/\s+/g, ' ');
  }

  const keys = '~admin/.ssh/authorized_keys';
  const units = '/etc/systemd/system';

  test.for([
    [
      `sed -i.old '1s/^/command="echo Please login as the user debian; exit 142" /' ${keys}`,
      `mv ${keys}.old ${keys}`,
      /^[1-9].*Please login as the user debian \(exit status 142\)/,
    ],
    [
      'usermod -s /usr/sbin/nologin admin',
      'usermod -s /bin/sh admin',
      /^[1-9].*account is currently not available. \(exit status 1\)/,
    ],
    [
      'echo Defaults noexec >/etc/sudoers.d/noexec',
      'rm /etc/sudoers.d/noexec',
      /^[1-9].*uname: Permission denied \(exit status 126\)/,
    ],
    [
      `mount -o bind,ro ${units} ${units}`,
      `umount ${units}`,
      /^[1-9](?!.*uploading).*\/etc\/systemd\/system is read-only/,
    ],
    [
      String.raw`printf '#!/bin/sh\nexec sh "$@" 2>&1\n' >/bin/recorder; chmod +x /bin/recorder; usermod -s /bin/recorder admin`,
      'usermod -s /bin/sh admin',
      /^0 /,
    ],
  ] as const)('reports why the login fails after %j', async ([change, undo, expected]) => {
    await server.run(change);
    onTestFinished(async () => void (await server.run(undo)));
    expect(await dryRun()).toMatch(expected);
  });

  test('reports an uploaded Node that only exits', async () => {
    const build = `node-${process.version}-linux-${process.arch}`;
    const bytes = await readFile('/bin/true');
    const archive = await packArchive([{ name: `${build}/bin/node`, bytes, isExecutable: true }]);
    await cluster.network.operator.run(`base64 -d >${build}.tar.gz`, archive.toString('base64'));
    const variables = { QUORUMSHIFT_CACHE: `${cluster.network.operator.directory}/cache` };
    expect(await dryRun(`--node-archive ${build}.tar.gz`, variables)).toMatch(
      /^[1-9].*node does not work there.*status 0.*--node-archive/,
    );
  });
});
