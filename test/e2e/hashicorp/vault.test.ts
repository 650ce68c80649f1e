/** Unmodified Vault servers change their log store, while a client writes. */
import { stat, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually } from '../support/eventually.ts';
import { members } from './server-cluster.ts';
import { ServerEnvironment } from './server-environment.ts';

const wrongToken = 'hvs.not-a-token-of-this-cluster';
const sealedIn = (reason = '') => /^(n\d): it is sealed/.exec(reason)?.[1];
const onAll = (store: string) => members.map(() => store);

/** Unseals each of the next servers only after the rollout has said that it waits for that one. */
async function unsealInTurn(
  environment: ServerEnvironment,
  { count, doneStage }: { readonly count: number; readonly doneStage: string },
): Promise<void> {
  const unsealed: string[] = [];
  while (unsealed.length < count) {
    const status = await environment.until(
      'the rollout waits for a sealed server',
      ({ waiting }) => {
        const member = sealedIn(waiting?.reason);
        return member !== undefined && !unsealed.includes(member);
      },
    );
    unsealed.push(sealedIn(status.waiting?.reason) ?? '');
    const done = status.members.filter(({ stage }) => stage === doneStage);
    expect(done.map(({ member }) => member)).toEqual(unsealed.toSorted());
    expect(status.members.filter(({ stage }) => stage === 'moving')).toEqual([]);
    await environment.servers.unseal();
  }
}

async function untilOnWal(environment: ServerEnvironment): Promise<void> {
  await unsealInTurn(environment, { count: 3, doneStage: 'soaking' });
  await environment.until('all soak', ({ waiting }) => waiting?.kind === 'soak');
  expect(await environment.servers.openStores()).toEqual(onAll('wal/wal-meta.db'));
  await environment.untilMoreWrites();
}

describe.skipIf(missing('temporal') || missing('openssl') || missing('vault'))('Vault', () => {
  // In the gate, e2e/machines/migrate makes this journey, and the next test unseals by hand.
  test.runIf(isExhaustive)(
    'goes to WAL and back, and loses no write',
    { timeout: timeLimits.longJourney },
    async () => {
      const environment = await ServerEnvironment.start('vault');
      const { servers } = environment;
      expect(await environment.planWithToken(wrongToken)).toMatch(/denies .* to the token in/);

      await environment.command('start');
      await environment.killAgentOnTheWay();
      await untilOnWal(environment);

      await environment.command('rollback');
      await unsealInTurn(environment, { count: 2, doneStage: 'rolled-back' });
      await environment.until('it is rolled back', ({ outcome }) => outcome === 'rolled-back');
      await servers.unseal();
      expect(await servers.openStores()).toEqual(onAll('raft.db'));
      await environment.untilMoreWrites();
      await environment.expectNothingLost(wrongToken);
    },
  );

  test(
    'gets the free space of vault.db back [CUT-17]',
    { timeout: timeLimits.longJourney },
    async () => {
      const environment = await ServerEnvironment.start('vault');
      const { servers } = environment;
      await servers.bloat();
      await writeFile(
        environment.path('rollout/policy.yaml'),
        'compact: true\nreplica: { deleteSource: true }',
      );
      await environment.command('start');
      await environment.killAgentOnTheWay();
      await unsealInTurn(environment, { count: 3, doneStage: 'soaking' });
      await environment.until('all soak', ({ waiting }) => waiting?.kind === 'soak');
      await environment.untilMoreWrites();
      await environment.command('finalize');
      expect((await environment.endNotice()).match(/n\d: \S+ MiB freed, downtime/g)).toHaveLength(
        3,
      );
      for (const member of members) {
        const { blocks } = await stat(`${servers.raftDir(member)}/../vault.db`);
        expect(blocks * 512).toBeLessThan(9_000_000);
      }
      await servers.stopWriting();
      await servers.checkWrites();
    },
  );

  test.runIf(isExhaustive)(
    'is warned of a snapshot that undoes a compaction, and is told of it afterwards [CUT-17]',
    { timeout: timeLimits.longJourney },
    async () => {
      const environment = await ServerEnvironment.start('vault');
      const { servers } = environment;
      const policy = environment.path('rollout/policy.yaml');
      await writeFile(policy, 'compact: true\nreplica: { bytesPerSecond: 4096 }');
      expect(await environment.succeed(['cluster', 'plan', 'vault', ...environment.files])).toMatch(
        /retains only 500[^]*raise "trailing_logs"/,
      );

      await writeFile(policy, 'compact: true\nreplica: { deleteSource: true }');
      await environment.command('start');
      const { waiting } = await environment.until('a server is sealed', (status) =>
        Boolean(sealedIn(status.waiting?.reason)),
      );
      const behind = sealedIn(waiting?.reason) ?? '';
      const cuts = async () => (await servers.logs()).join('').split('compacting logs').length;
      for (const count of [700, 250]) {
        const before = await cuts();
        await servers.fill(count);
        await eventually('both other logs are cut', async () => (await cuts()) >= before + 2);
      }
      await unsealInTurn(environment, { count: 3, doneStage: 'soaking' });
      await environment.until('all soak', (status) => status.waiting?.kind === 'soak');
      await environment.command('finalize');
      await environment.until('it is finalized', ({ outcome }) => outcome === 'finalized');
      for (const member of members) {
        const status = await environment.succeed(['status', `vault/${member}`]);
        expect(status.includes('has replaced the compacted'), status).toBe(member === behind);
      }
      await servers.stopWriting();
      await servers.checkWrites();
    },
  );
});
