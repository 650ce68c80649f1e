/** Real clusters in the situations in which a migration could take them down, or keep them down. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import type { MigrationStatus } from '../../../workflows/messages.ts';
import { missing } from '../../setup/toolchain.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const waitsFor = (reason: RegExp) => (status: MigrationStatus) =>
  reason.test(status.waiting?.reason ?? '');
const isRolledBack = ({ outcome }: { outcome: string | null }) => outcome === 'rolled-back';

async function edit(file: string, change: (text: string) => string): Promise<void> {
  await writeFile(file, change(await readFile(file, 'utf8')));
}

describe.skipIf(missing('temporal') || missing('openssl'))(
  'a cluster',
  { timeout: 600_000 },
  () => {
    test.skipIf(missing('vault'))(
      'of Vault accepts writes with a sealed server and a failing probe [AVAIL-1]',
      async () => {
        const environment = await ServerEnvironment.start('vault');
        const { servers } = environment;
        const replica = { probeEverySeconds: 2, probeFailures: 1 };
        await edit(environment.path('rollout/policy.yaml'), (text) =>
          stringify({ ...parse(text), replica }),
        );
        const broken = environment.path('broken');
        await edit(environment.path('rollout/machines/n2/vault-hooks'), (text) =>
          text.replace(
            '\n',
            `\n[ "$QUORUMSHIFT_PHASE" != soak ] || [ ! -e ${broken} ] || exit 1\n`,
          ),
        );
        const untilSealed = (member: string) =>
          environment.until(
            `${member} is sealed`,
            ({ waiting }) => waiting?.reason.startsWith(`${member}: it is sealed`) === true,
          );
        await environment.command('start');
        await untilSealed('n2');
        await servers.unseal();
        await untilSealed('n3');

        const pid = await servers.pidOf('n2');
        await writeFile(broken, '');
        await environment.untilMember(
          'n2',
          'its rollback waits',
          waitsFor(/cannot spare.*n3: it is sealed/),
        );
        await environment.commandFor('n3', 'finalize', '--yes');
        await environment.untilMember(
          'n3',
          'finalize waits',
          waitsFor(/the source is kept until the node serves/),
        );
        const source = `boltdb://${servers.raftDir('n1')}?snapshots=external`;
        await environment.commandFor('n1', 'start', '--host=n1', `--source=${source}`, '--compact');
        await environment.untilMember(
          'n1',
          'a single migration waits',
          waitsFor(/n3 is not healthy/),
        );
        await environment.commandFor('n1', 'abandon');
        await environment.untilMoreWrites();
        expect(await servers.pidOf('n2')).toBe(pid);

        await servers.unseal();
        await environment.untilMember('n2', 'it is rolled back', isRolledBack);
        await environment.untilMember(
          'n3',
          'it is finalized',
          ({ outcome }) => outcome === 'finalized',
        );
        await environment.untilMoreWrites();
        await servers.unseal();
        await servers.stopWriting();
        await servers.checkWrites();
      },
    );

    test.skipIf(missing('consul'))(
      'of Consul is left to its operator, and is rolled back after all servers have died [AVAIL-2] [AVAIL-4]',
      async () => {
        const environment = await ServerEnvironment.start('consul');
        const { servers } = environment;
        for (const member of members) {
          const source = `--source=boltdb://${servers.raftDir(member)}`;
          const probes = `--probe-every=${member === 'n3' ? 1 : 0}`;
          await environment.commandFor(
            member,
            'start',
            `--host=${member}`,
            source,
            '--compact',
            probes,
            '--wait',
          );
        }
        const recovery = join(servers.raftDir('n3'), 'peers.json');
        await writeFile(recovery, '[]');
        await environment.untilMember('n3', 'it yields', waitsFor(/peers.json.*quorumshift adopt/));
        await rm(recovery);
        await environment.commandFor('n3', 'adopt', '--state-dir', join(servers.dir, 'n3/state'));
        const { reason } = await environment.untilMember(
          'n3',
          'it ends',
          ({ outcome }) => outcome === 'abandoned',
        );
        expect(reason).toContain('adopted');

        for (const member of members) process.kill(await servers.pidOf(member), 'SIGKILL');
        for (const member of ['n1', 'n2']) await environment.commandFor(member, 'rollback');
        for (const member of ['n1', 'n2'])
          await environment.untilMember(member, 'it is rolled back', isRolledBack);
        await environment.untilMoreWrites();
        await servers.systemctl('start', 'n3');
        await servers.stopWriting();
        await servers.checkWrites();
      },
    );
  },
);
