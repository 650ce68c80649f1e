/**
 * Continues what an earlier release left open: a `migrate` of Vault servers that are unsealed by
 * hand, and a scheduled rollout whose control machine follows docs/operate/upgrade.md.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { packageVersion } from '../../../cli/package-version.ts';
import { earlierRelease } from '../../setup/earlier-release.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { releaseArchive } from '../../setup/release-archive.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import {
  controlPrograms,
  ControlShell,
  guideBlock,
  shown,
  startTemporal,
  startWebhook,
} from './control-machine.ts';
import { InstalledCluster } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import { expectUninstalled, patienceMs, startMigrate } from './migrate-journey.ts';

const command = 'vault --to wal --ssh admin@vault-1 --token-file token --soak 1 --yes';

test.skipIf(missing('machines') || missing('temporal') || missing('vault')).for([
  [1, '6acfd42', 'finalize', 'finalized'],
  [2, '6acfd42', 'rollback', 'rolled-back'],
  [3, '6acfd42', 'finalize', 'finalized'],
  [3, '0764423', 'finalize', 'finalized'],
  [1, '0764423', 'rollback', 'rolled-back'],
  [3, '30e71aa', 'finalize', 'finalized'],
  [1, '30e71aa', 'rollback', 'rolled-back'],
  [3, 'c980ecb', 'finalize', 'finalized'],
  [1, 'c980ecb', 'rollback', 'rolled-back'],
  [3, '952c719', 'finalize', 'finalized'],
  [1, '952c719', 'rollback', 'rolled-back'],
  [3, 'd4cdd9c', 'finalize', 'finalized'],
  [1, 'd4cdd9c', 'rollback', 'rolled-back'],
] as const)(
  'a migration of %i servers that release %s began continues with the current release, and ends with a %s',
  { timeout: timeLimits.longJourney },
  async ([size, release, decision, outcome]) => {
    const bin = await earlierRelease(release);
    const cluster = await InstalledCluster.start('vault', { size, isPlain: true });
    onTestFinished(() => cluster.network.close());
    const earlier = startMigrate(cluster, command, { bin });
    await earlier.until('is sealed');
    await earlier.kill();

    /**
     * Runs `quorumshift migrate` and returns its outcome. The operator unseals a server only when
     * the command asks for it.
     */
    async function outcomeOf(words: string): Promise<string> {
      const { said, result, before } = startMigrate(cluster, words);
      let answered = 0;
      const unsealing = eventually(
        'a result',
        async () => {
          const asked = said.text.split('vault operator unseal" on').length - 1;
          if (asked > answered) await cluster.unseal();
          answered = asked;
          return said.out !== '';
        },
        { limitMs: patienceMs },
      );
      await before(unsealing).catch(() => {});
      return (await result()).outcome;
    }

    expect(await outcomeOf(command)).toBe('soaked');
    expect(await outcomeOf(`${command} --${decision}`)).toBe(outcome);
    const log = decision === 'finalize' ? 'wal/wal-meta.db' : 'raft.db';
    for (const server of cluster.servers) await server.run(`test -f /opt/vault/data/raft/${log}`);
    expect(await cluster.network.operator.run('find state -name "temporal-*.db"')).toBe('');
    await expectUninstalled(cluster);
    await expect.poll(() => cluster.lostKeys()).toEqual([]);
  },
);

/** Installs a release by the production guide, with one Consul server, a schedule and a token. */
async function installedSite(release: string) {
  const archives = await mkdtemp(join(tmpdir(), 'quorumshift-release-'));
  onTestFinished(() => rm(archives, { recursive: true }));
  await releaseArchive(join(archives, 'earlier'), join(await earlierRelease(release), '../..'));
  await releaseArchive(join(archives, 'new'));
  const previous = join(await earlierRelease('d4cdd9c'), '../..');
  const shared = { ...controlPrograms(), '/srv/archives': archives, '/srv/0.16.0': previous };
  const consul = await InstalledCluster.start('consul', { size: 1, others: ['control'], shared });
  const { network } = consul;
  onTestFinished(() => network.close());
  const shell = await ControlShell.open(network, network.machines[1] as Machine);
  await Promise.all([startTemporal(shell.machine), startWebhook(shell.machine)]);
  await shell.run(`cd /srv/archives/earlier; ${await guideBlock('--first')}`);
  await shell.run(`echo ${consul.token} >token
    echo '{ compact: true, smallGroup: true, stopLeader: true, soakSeconds: 1 }' >policy.yaml`);
  await shell.enroll('consul --ssh admin@consul-1 --cluster catalog --token-file token');
  await shell.run(
    'quorumshift schedule create compaction --fleet prod --at $(date -ud 6hours +%FT%TZ) --follow-inventory --policy policy.yaml',
  );
  const token = await shell.run(`${await guideBlock('--role view')} -o json`);
  return { consul, shell, secret: (JSON.parse(token) as { secret: string }).secret };
}

test.skipIf(missing('machines') || missing('temporal') || missing('consul'))(
  'a control machine of release 0.8.0 can be upgraded, downgraded, and upgraded again during a soak by following the guide',
  { timeout: timeLimits.longJourney },
  async () => {
    const { consul, shell, secret } = await installedSite('c10f6d8');
    const follow = async (text: string): Promise<string> =>
      shell.run(`cd /srv/archives/new; ${await guideBlock(text, 'upgrade')}`);
    const untilPrinted = (line: string, text: string) =>
      expect
        .poll(async () => (await shell.attempt(line)).text, {
          timeout: patienceMs,
          interval: 5_000,
        })
        .toContain(text);
    const untilApiServes = () =>
      untilPrinted(
        `curl -sS --oauth2-bearer ${secret} http://127.0.0.1:8240/v1/schedules`,
        'compaction',
      );
    const earlierRead = '/opt/quorumshift-previous/bin/quorumshift token list';

    async function upgrade(): Promise<void> {
      for (const step of ['quorumshift backup', 'tar -xzf', 'setup control']) await follow(step);
      expect(await shell.run(earlierRead)).toContain('ann');
      await follow('systemctl start');
      await untilApiServes();
      expect((await shell.attempt(earlierRead)).text).toContain('store.unusable');
      await expect(follow('doctor --stored')).rejects.toThrow(
        /code 8.*release of consul-1: 0.8.0/s,
      );
    }

    await upgrade();
    await shell.run('quorumshift token create later --role view');
    await follow('test -d');
    // The changelog adds this step for a return to an older release than the previous one.
    await shell.run('node /srv/0.16.0/bin/quorumshift.mjs downgrade');
    for (const step of ['quorumshift restore', 'token confirm']) await follow(step);
    await untilApiServes();
    expect(await shell.run('quorumshift --version')).toBe('0.8.0');
    expect(await shell.run('quorumshift token list')).not.toContain('later');
    expect(await shell.run('quorumshift audit verify')).toContain('restored');
    await shell.run('quorumshift schedule trigger compaction');
    await untilPrinted('quorumshift fleet status prod', 'fleet finalize');

    const pids = await shown(consul.servers, 'consul', 'MainPID');
    await shell.run('mv before-upgrade.jsonl first-attempt.jsonl');
    await upgrade();
    await untilPrinted(
      `${await guideBlock('enroll consul', 'upgrade')} --yes`,
      'catalog is enrolled.',
    );
    expect(await consul.servers[0]?.run('quorumshift --version')).toBe(packageVersion());
    await follow('rm -r /opt');
    await shell.run('quorumshift fleet finalize prod --yes');
    await untilPrinted('quorumshift fleet status prod', '1 finalized');
    expect(await follow('doctor --stored')).not.toContain('0.8.0');
    expect(await shown(consul.servers, 'consul', 'MainPID')).toEqual(pids);
    expect(await consul.lostKeys()).toEqual([]);
  },
);
