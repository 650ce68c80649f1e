/** `migrate` between architectures, from a release's package, and from a laptop that sleeps. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { runTool } from '../../../storage/os/run-command.ts';
import { releasePackage } from '../../setup/release-archive.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing, toolchains } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { InstalledCluster, type ClusterOptions } from './installed-cluster.ts';
import type { Machine } from './machine.ts';
import {
  expectUninstalled,
  holdNext,
  patienceMs,
  startMigrate,
  underWrites,
  untilRescued,
} from './migrate-journey.ts';
import {
  arm64Installation,
  canEmulate,
  emulator,
  mirrorFor,
  turnIntoArm64,
  withoutLinux,
} from './other-platforms.ts';

const command = 'vault --compact --ssh admin@vault-1 --soak 1 --yes';
const isMissing = missing('machines') || missing('temporal') || missing('vault');
const journey = { timeout: 2 * timeLimits.longJourney };

async function startCluster(options?: ClusterOptions): Promise<InstalledCluster> {
  const cluster = await InstalledCluster.start('vault', options);
  onTestFinished(() => cluster.network.close());
  return cluster;
}

test.skipIf(isMissing || !canEmulate)(
  'an arm64 operator compacts x86-64 servers, and one on x86-64 takes over',
  journey,
  async () => {
    const cluster = await startCluster();
    const variables = await mirrorFor(cluster.network);
    const laptop = { ...(await arm64Installation(cluster.network)), variables };
    const offline = { ...variables, NODEJS_ORG_MIRROR: 'http://127.0.0.1:1' };
    const refused = await startMigrate(cluster, command, { ...laptop, variables: offline }).ended;
    expect(refused).toMatchObject({ code: 3, text: expect.stringContaining('--node-archive') });
    expect(refused.text).not.toContain('uploading');
    await expectUninstalled(cluster);

    const expectUnharmed = underWrites(cluster);
    const migrate = startMigrate(cluster, command, laptop);
    expect((await migrate.result()).outcome).toBe('soaked');
    const { text } = migrate.said;
    expect(text.match(/downloading Node|packing the agent/g)).toHaveLength(2);
    expect(text).toMatch(/agent for Linux x86_64 .*\n.*127.0.0.1.*linux-x64.tar.gz.*\n.*koffi/);

    const finalize = `${command} --finalize --state-dir other`;
    expect((await startMigrate(cluster, finalize).ended).text).toMatch(/@arm-laptop.*--take-over/);
    const { outcome } = await startMigrate(cluster, `${finalize} --take-over`).result();
    expect(outcome).toBe('finalized');
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);

test.skipIf(isMissing || !canEmulate)(
  'the arm64 server of a mixed cluster is compacted through an interruption, and rolled back [AVAIL-6]',
  journey,
  async () => {
    const cluster = await startCluster({ shared: emulator() });
    const arm = cluster.servers[2] as Machine;
    await turnIntoArm64(arm);
    await cluster.untilHealthy();
    const shell = { variables: await mirrorFor(cluster.network) };
    const expectUnharmed = underWrites(cluster);
    const untilStopped = await holdNext({ program: 'vault', servers: [arm] }, 'ExecStopPost');
    const first = startMigrate(cluster, command, shell);
    await first.before(untilStopped());
    expect(first.said.text).toMatch(/for Linux aarch64 \(admin@vault-3\)\n.*runs on Node from/);
    expect(first.said.text).not.toContain('for Linux x86_64');
    await arm.run('grep -qa /srv/qemu /proc/$(systemctl show -P MainPID quorumshift-migrate)/maps');
    await first.kill();
    await arm.run('rm /run/hold');
    await untilRescued(arm);

    const second = startMigrate(cluster, command, shell);
    const { outcome, members } = await second.result();
    expect(second.said.text).not.toMatch(/downloading|uploading/);
    expect([outcome, ...members.map(({ state }) => state)].join()).toBe('soaked,open,open,open');
    const back = await startMigrate(cluster, `${command} --rollback`, shell).result();
    expect(back.outcome).toBe('rolled-back');
    await expectUninstalled(cluster);
    await expectUnharmed();
  },
);

test.skipIf(isMissing || missing('cc'))(
  'an ordinary user installs the release’s package without a registry, and migrates with it',
  journey,
  async () => {
    const cluster = await startCluster();
    const { operator } = cluster.network;
    const file = await releasePackage(join(operator.directory, 'release'));
    const asUser = 'setpriv --reuid nobody --regid nogroup --clear-groups';
    const home = join(operator.directory, 'home');
    const installed = await operator.run(`
      chmod 755 .; mkdir home state cache; chown -R nobody home state cache id tls
      cp ${process.env[toolchains.temporal]} temporal
      cd release; sha256sum --check ${file}.sha256
      export HOME=${home} npm_config_cache=${home}/.npm
      unset npm_config_userconfig
      ${asUser} npm install -g --prefix ${home} --offline --foreground-scripts ${file}`);
    expect(installed).not.toMatch(/^> |gyp|script/m);

    const variables = { HOME: home, QUORUMSHIFT_TEMPORAL_BIN: `${operator.directory}/temporal` };
    const prefix = await withoutLinux(cluster.network, asUser.split(' '));
    const shell = { prefix, variables, bin: `${home}/bin/quorumshift` };
    const expectUnharmed = underWrites(cluster);
    const trusting = `${command} --trust-local-users`;
    const migrate = startMigrate(cluster, trusting, shell);
    expect((await migrate.result()).outcome).toBe('soaked');
    expect(migrate.said.text).not.toContain('downloading');
    const { outcome } = await startMigrate(cluster, `${trusting} --finalize`, shell).result();
    expect(outcome).toBe('finalized');
    await expectUninstalled(cluster);
    await expectUnharmed();
    const { stdout } = await runTool('tar', ['-tzf', file], { maxBuffer: Infinity });
    for (const platform of ['darwin-arm64', 'darwin-x64', 'linux-arm64', 'linux-x64'])
      expect(stdout).toMatch(new RegExp(String.raw`koffi-${platform}/.*\.node`));
  },
);

/** Stops a process and its descendants, as a closed lid does. @returns a function to wake them */
function suspend(pid = 0): () => void {
  process.kill(pid, 'SIGSTOP');
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  const others = children.map((child) => suspend(Number(child)));
  return () => {
    for (const wake of others) wake();
    process.kill(pid, 'SIGCONT');
  };
}

test.skipIf(isMissing)(
  'a command that is suspended through a copy and through a whole soak continues, and soaks again',
  journey,
  async () => {
    const cluster = await startCluster();
    const soakMs = 90_000;
    const expectUnharmed = underWrites(cluster);
    const untilStopped = await holdNext(cluster, 'ExecStopPost');
    const migrate = startMigrate(cluster, command.replace('--soak 1', `--soak ${soakMs / 1000}`));
    const stopped = await migrate.before(untilStopped());
    let wake = suspend(migrate.pid);
    await stopped.run('rm /run/hold');
    await untilRescued(stopped);
    await cluster.untilHealthy();
    wake();

    await migrate.until('the soak ends at');
    wake = suspend(migrate.pid);
    const endMs = Date.now() + soakMs + 30_000;
    await eventually('the soak’s time', async () => Date.now() > endMs, { limitMs: patienceMs });
    await cluster.untilHealthy();
    wake();
    expect((await migrate.result()).outcome).toBe('soaked');
    // The last server had soaked only for a moment.
    expect(Date.now() - endMs).toBeGreaterThan(soakMs / 2);
    expect(migrate.said.text).toContain('connected again');
    expect((await startMigrate(cluster, `${command} --finalize`).result()).outcome).toBe(
      'finalized',
    );
    await expectUnharmed();
  },
);
