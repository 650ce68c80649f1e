import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { ClusterStatus } from '../../../workflows/messages.ts';
import { auditLines, told } from '../../setup/audit-lines.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, statusOf } from '../support/migration-environment.ts';
import { FleetEnvironment, storeless } from './fleet-environment.ts';

const away = 'waiting for the control plane’s store: it does not answer';

describe.skipIf(missing('temporal'))('the audit log of a cluster’s rollout', () => {
  let environment: FleetEnvironment;

  beforeAll(async () => {
    environment = await FleetEnvironment.create({
      machines: 3,
      clusters: ['one', 'asks', 'all'],
      withPrograms: ['one'],
    });
    await environment.run([...environment.machines, storeless]);
  });

  afterAll(async () => environment.close());

  const start = (cluster: string) =>
    environment.startCluster(cluster, { approval: 'per-cluster' }, 'r1');

  const until: FleetEnvironment['untilCluster'] = (...of) => environment.untilCluster(...of);

  const linesOf = (cluster: string) => auditLines(environment.controlDir, `cluster/${cluster}`);

  /** Kills the process `killed` with SIGKILL, and then starts the process `run`. */
  const replace = async (killed: string, run: string) => {
    await environment.kill(killed);
    await environment.run([run]);
  };

  const isAway = ({ waiting }: ClusterStatus) => waiting?.reason === away;

  test(
    'while the control store is down, no member begins but a pause and a rollback work, and after the worker is killed each audit line is written exactly once [OPS-3] [OPS-4] [I18]',
    { timeout: timeLimits.journey },
    async () => {
      const { clusters: client } = environment;
      const hold = await environment.holdStop('one');
      await environment.startCluster('one', {}, 'r1');
      const { waiting, members, rollout } = await until(
        'one',
        'it waits for the store',
        (status) => isAway(status) && status.stage === 'moving',
      );
      expect(waiting).toMatchObject({
        kind: 'host-unreachable',
        remedy: 'start "quorumshift control --config <file>"',
      });
      expect(new Set(members.map(({ stage }) => stage))).toEqual(new Set(['pending']));
      await client.pause('one');
      const paused = await until('one', 'it is paused', (status) => {
        return status.waiting?.kind === 'paused';
      });
      expect(paused.waiting?.reason).toBe(`an operator paused it; ${away}`);
      // The later pause overrides the resume, however late the audit lines are written.
      await client.resume('one');
      await client.pause('one');
      await replace(storeless, 'control');
      const before = await eventually('the lines are written', async () => {
        const lines = await linesOf('one');
        return lines.length >= 4 ? lines : null;
      });
      expect(before.map(told)).toEqual([
        `start by ${rollout.requestedBy}: r1: n1 on m1, n2 on m2, n3 on m3`,
        'pause by test: ',
        'resume by test: ',
        'pause by test: ',
      ]);
      const { waiting: why } = await until('one', 'nothing waits for the store', (status) => {
        return status.waiting?.reason.includes(away) !== true;
      });
      expect(why).toMatchObject({ kind: 'paused', reason: 'an operator paused it' });
      expect(before[0]?.reason).toContain(JSON.stringify(rollout.policy.waves));

      await client.resume('one');
      await hold.reached();
      await start('asks');
      await until('asks', 'approval', (status) => status.waiting?.kind === 'approval');
      await replace('control', storeless);
      await client.approve('asks');
      const asked = await until('asks', 'the approval is not on record', isAway);
      expect(asked.actions).toContain('approve');
      await client.abandon('asks', 'changed our minds');
      await hold.release();
      await until('one', 'the cutover is not on record', isAway);
      await client.rollback('one', { member: null, reason: 'changed our minds' });
      const back = await until('one', 'all are back', ({ members: all }) => {
        return all.every(({ stage }) => stage === 'rolled-back' || stage === 'skipped');
      });
      expect(back.outcome).toBe(null);
      await expect(client.pause('one')).rejects.toMatchObject({ code: 'rollout.illegal-action' });
      await environment.run(['control']);
      expect(await client.result('one')).toMatchObject({ outcome: 'rolled-back' });
      const all = await linesOf('one');
      expect(all.slice(before.length).map(told)).toEqual([
        'resume by test: ',
        'begin by quorumshift: n2 (r1-s1)',
        'stop-member by quorumshift: n2 (r1-s1)',
        'rollback by test: changed our minds',
        'take-back by test: n2 (r1-s1): changed our minds',
        'end by quorumshift: r1: rolled-back: changed our minds',
      ]);
      expect(new Set(all.map(({ digests }) => digests[0])).size).toBe(1);
      await client.result('asks');
      const actions = (await linesOf('asks')).map(({ action }) => action);
      expect(actions).toEqual(['start', 'approve', 'abandon', 'end']);
    },
  );

  test('a fleet that is stopped while an earlier resume waits for its audit line stays stopped [OPS-3] [I18]', async () => {
    const { client } = environment;
    await environment.kill(storeless);
    await replace('control', 'control');
    const files = await environment.files({ approval: 'per-wave' });
    await environment.cli('fleet', 'start', 'f', ...files, '--clusters', 'one', '--id', 'f1');
    await client.pause('f');
    const linesWith = (action: string) =>
      eventually(`the line of ${action}`, async () => {
        const lines = await auditLines(environment.controlDir, 'fleet/f');
        return lines.some((line) => line.action === action) ? lines : null;
      });
    await Promise.all([linesWith('start'), linesWith('pause')]);
    await replace('control', storeless);
    await client.resume('f');
    await client.stop('f', 'test');
    await environment.run(['control']);
    const lines = await linesWith('stop');
    expect(lines.slice(-2).map(told)).toEqual(['resume by test: ', 'stop by test: test']);
    const status = await statusOf(client, 'f');
    // The resume has ended only the pause that stood when it arrived.
    expect(status).toMatchObject({ stage: 'stopped', paused: false });
  });

  test.runIf(isLong)(
    'although the control worker is killed at each member and the store is down during the rollback, the audit log has every line once, in order, with its proof [OPS-1] [OPS-4]',
    { timeout: timeLimits.journey },
    async () => {
      const { clusters: client } = environment;
      await environment.kill(storeless);
      await replace('control', 'control');
      await start('all');
      await client.approve('all');
      for (const member of ['n2', 'n3', 'n1']) {
        await until('all', `${member} moves`, ({ members }) =>
          members.some((one) => one.member === member && one.stage === 'moving'),
        );
        await replace('control', 'control');
      }
      await until('all', 'all soak', ({ waiting }) => waiting?.kind === 'finalize');
      const forward = await linesOf('all');
      const moved = (member: string) => [
        `begin by quorumshift: ${member} (r1-s1)`,
        `stop-member by quorumshift: ${member} (r1-s1)`,
        expect.stringMatching(
          `^cutover by quorumshift: ${member} \\(r1-s1\\): proof of generation`,
        ),
      ];
      const own = forward.filter(({ by }) => by === 'quorumshift');
      expect(own.map(told)).toEqual([
        ...moved('n2'),
        ...moved('n3'),
        'transfer-leadership by quorumshift: n1 to n2, in term 3',
        ...moved('n1'),
      ]);
      expect(forward.map(({ action }) => action).filter((one) => one === 'approve')).toHaveLength(
        1,
      );
      const proofs: (string | undefined)[] = [];
      for (const member of ['n2', 'n3', 'n1']) {
        const record = await environment.storeOf('all', member).read();
        proofs.push(record?.migration?.proof?.digest);
      }
      const cutovers = own.filter(({ action }) => action === 'cutover');
      expect(cutovers.map(({ digests }) => digests[1])).toEqual(proofs);

      await replace('control', storeless);
      await client.rollback('all', { member: null, reason: 'too slow' });
      await until('all', 'all are back, and the end is not on record', (status) => {
        return isAway(status) && status.members.every(({ stage }) => stage === 'rolled-back');
      });
      expect(await environment.primaries('all')).toEqual(environment.sources('all'));
      await environment.run(['control']);
      expect(await client.result('all')).toMatchObject({ outcome: 'rolled-back' });
      expect((await linesOf('all')).slice(forward.length).map(told)).toEqual([
        'rollback by test: too slow',
        'take-back by test: n1 (r1-s1): too slow',
        'take-back by test: n3 (r1-s1): too slow',
        // n2 leads by then, so its leadership is transferred first, even without the store.
        'transfer-leadership by quorumshift: n2 to n1, in term 3',
        'take-back by test: n2 (r1-s1): too slow',
        'end by quorumshift: r1: rolled-back: too slow',
      ]);
    },
  );
});
