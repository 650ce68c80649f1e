/** A real cluster in situations in which a migration could take it down. */
import { readFile, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import type { MigrationStatus } from '../../../workflows/messages.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { ServerEnvironment } from './server-environment.ts';

const waitsFor = (reason: RegExp) => (status: MigrationStatus) =>
  reason.test(status.waiting?.reason ?? '');
const isRolledBack = ({ outcome }: { outcome: string | null }) => outcome === 'rolled-back';

async function edit(file: string, change: (text: string) => string): Promise<void> {
  await writeFile(file, change(await readFile(file, 'utf8')));
}

describe.skipIf(missing('temporal') || missing('openssl'))(
  'a cluster',
  { timeout: timeLimits.journey },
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
  },
);
