/** An enrolled Vault loses its transit seal, under real systemd, which restarts it by itself. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { releaseArchive } from '../../setup/release-archive.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import {
  controlPrograms,
  ControlShell,
  guideBlock,
  startTemporal,
  startWebhook,
} from './control-machine.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';

const payments = (first: string): string =>
  `vault --ssh admin@${first} --cluster payments --token-file vault-token --ca-file ca.pem`;

test.skipIf(missing('machines') || missing('temporal') || missing('vault'))(
  'a server returns with its seal, and enroll and the notifications say what it waits for [SITE-10] [AVAIL-3] [ENROLL-1] [OPS-18]',
  { timeout: timeLimits.exhaustive },
  async () => {
    const release = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
    onTestFinished(() => rm(release, { recursive: true }));
    await releaseArchive(release);
    const shared = { ...controlPrograms(), '/srv/release': release };
    const vault = await InstalledCluster.start('vault', { others: ['control'], shared });
    const { network, servers } = vault;
    onTestFinished(() => network.close());
    const shell = await ControlShell.open(network, network.machines[3] as Machine);
    await Promise.all([startTemporal(shell.machine), startWebhook(shell.machine)]);
    await shell.run(`cp /srv/release/*.gz .
      ${await guideBlock('--first')}
      echo ${vault.token} >vault-token
      sed '/^minReclaimable/d' /opt/quorumshift/examples/rollout/compaction.yaml >policy.yaml`);
    await shell.enroll(payments('vault-1'));
    const route = (verb: 'add' | 'del'): Promise<unknown> =>
      Promise.all(
        servers.map((one) => one.run(`ip route ${verb} unreachable ${network.operator.address}`)),
      );
    const notified = (count: number): Promise<string[]> =>
      eventually(
        `notification ${count}`,
        async () => {
          const lines = (await shell.run('cat notifications || true')).match(/.*/g) ?? [];
          const ofRun = lines.filter((line) => line.includes('"subject":"fleet/prod"'));
          return ofRun.length >= count && ofRun;
        },
        { limitMs: timeLimits.longJourney },
      );

    await route('add');
    const plan = await shell.attempt('quorumshift cluster plan payments --policy policy.yaml');
    expect.soft(plan.text).toMatch(/refused seal available.*is unreachable/);
    await shell.run('quorumshift fleet start prod --policy policy.yaml --allow unavailable-seal');
    const [first = ''] = await notified(1);
    const [, letter = ''] =
      /"raft_(.) is down since .* UTC; payments has 2 of 3 voters/.exec(first) ?? [];
    expect(letter, first).not.toBe('');
    const [down, other] = ['abc'.indexOf(letter) + 1, letter === 'a' ? 2 : 1];
    await shell.machine.until(
      `. /root/variables; quorumshift status payments/raft_${letter} -o json | grep -A9 '"kind": *"failed"' | grep -q hook.failed`,
    );

    const { checks } = await shell.enroll(payments(`vault-${other}`));
    expect.soft(JSON.stringify(checks)).toMatch(/^(?!.*remove-peer).*is being migrated/);
    expect.soft(await shell.refusal(payments(`vault-${down}`))).toContain('is being migrated');
    await shell.attempt('quorumshift fleet health --check');

    await route('del');
    const all = await notified(2);
    if (process.env['QUORUMSHIFT_SHOW_OUTPUT'] === '1')
      console.log(await shell.run('cat notifications'));
    expect(all[1]).toContain(`raft_${letter} serves again`);
    expect((await shell.run('cat notifications')).split('\n')).toEqual(all);
    await shell.run(/quorumshift fleet resume prod --lift none/.exec(all[1] ?? '')?.[0] ?? 'false');
    await shell.machine.until(
      '. /root/variables; quorumshift fleet status prod | grep -q "1 soaking"',
    );
  },
);
