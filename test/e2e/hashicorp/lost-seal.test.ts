/** Real Vault servers lose their transit seal just before a compaction that nobody watches. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { ServerEnvironment } from './server-environment.ts';
import { TransitSeal } from './transit-seal.ts';

test.skipIf(missing('temporal') || missing('openssl') || missing('vault'))(
  'no server is stopped without its seal, and one that was returns with it [SITE-10] [AVAIL-3] [OPS-18]',
  { timeout: timeLimits.exhaustive },
  async () => {
    const seal = await TransitSeal.create();
    const environment = await ServerEnvironment.start('vault', seal.stanza);
    const { servers, files } = environment;
    const policy = await readFile('examples/rollout/compaction.yaml', 'utf8');
    const plan = async (): Promise<string> => {
      const args = ['cluster', 'plan', 'vault', ...files];
      return (await runCli(args, { env: environment.env })).stdout.toString();
    };
    const notified = async (count: number): Promise<string[]> =>
      eventually(
        `notification ${count}`,
        async () => {
          const lines = await readFile(environment.path('notices'), 'utf8').catch(() => '');
          const texts = lines.split('\n').slice(0, -1);
          return (
            texts.length >= count &&
            texts.map((line) => (JSON.parse(line) as { text: string }).text)
          );
        },
        { limitMs: timeLimits.journey },
      );

    await writeFile(files[3] ?? '', policy.replace(/^minReclaimable.*/m, 'minReclaimable: 30'));
    expect(await plan()).toContain('write "30%"');
    await writeFile(files[3] ?? '', policy.replace(/^minReclaimable.*/m, ''));
    expect(
      (await plan()).match(/^ +not checked: .*a standby does not test its seal$/gm),
    ).toHaveLength(2);
    const former = join(servers.dir, 'n1/config/former.hcl');
    const gone = `http://127.0.0.1:${await freePorts(1)}`;
    await writeFile(
      former,
      seal.stanza.replace(seal.address, gone).replace('{', '{ disabled = "true"'),
    );
    expect(await plan()).toMatch(
      /refused seal available.*disabled transit.*\n.*remove the disabled/,
    );
    await rm(former);
    expect(await plan()).not.toMatch(/refused|warning/);

    await seal.kill();
    expect(await plan()).toMatch(
      /refused seal available.*is unreachable.*--allow unavailable-seal/s,
    );
    await seal.start();
    expect(await plan()).toMatch(/refused seal available.*is sealed/);
    await seal.kill();

    await environment.succeed(['cluster', 'start', 'vault', ...files, '--allow=unavailable-seal']);
    const [first = ''] = await notified(1);
    expect(first).toMatch(/^n\d is down since \d\d:\d\d UTC; vault has 2 of 3 voters\. /);
    const member = first.slice(0, 2);
    await environment.untilMember(
      member,
      'its rollback has failed',
      ({ view, waiting }) => view?.rollingBack === true && waiting?.kind === 'failed',
    );
    const failed = await servers.pidOf(member);
    await eventually('a repeated start', async () => (await servers.pidOf(member)) !== failed);
    await environment.untilMoreWrites();

    await seal.start();
    await seal.unseal();
    const texts = await notified(2);
    expect(texts).toEqual([
      first,
      expect.stringMatching(`^${member} serves again; vault has 3 of 3`),
    ]);
    await environment.untilMember(
      member,
      'it is rolled back',
      ({ outcome }) => outcome === 'rolled-back',
    );
    const status = await environment.succeed(['cluster', 'status', 'vault']).catch(String);
    expect(status).toMatch(/not started +needs a stop/);
    if (process.env['QUORUMSHIFT_SHOW_OUTPUT'] === '1') console.log(texts, status);

    await environment.succeed(['cluster', 'resume', 'vault']);
    await environment.until('all soak', ({ waiting }) => waiting?.kind === 'soak');
    await servers.stopWriting();
    await servers.checkWrites();
  },
);
