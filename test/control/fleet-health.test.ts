import { execFileSync } from 'node:child_process';

import { expect, test } from 'vitest';

import { checkCredentials } from '../../activities/preflight/token-checks.ts';
import { judgeCluster } from '../../client/health/check-cluster.ts';
import { keysNotifiedBy, newsOf } from '../../client/health/check-news.ts';
import { fleetHealth } from '../../control/health/fleet-health.ts';
import { keptSizes } from '../../control/health/health-table.ts';
import { isUnchecked, isWarning } from '../../core/migration/warnings.ts';
import type { SurveyedPlan } from '../../workflows/cluster/plan-cluster.ts';
import { freePort } from '../setup/free-ports.ts';
import { missing } from '../setup/toolchain.ts';
import {
  alter,
  clusterCheck,
  manyRollouts,
  onBothDatabases,
  withStore as withSqlite,
} from './open-store.ts';

const dayMs = 86_400_000;

onBothDatabases(missing('postgres'), (withStore) => {
  test('fleet health bounds the size history, shows the bytes that a run freed, and distrusts an overdue check', () =>
    withStore(async (store, controlDir) => {
      const nowMs = Date.now();
      const old = Array.from({ length: keptSizes }, (_, at) => `('a', ${at}, 1, 0)`);
      alter(controlDir, `INSERT INTO cluster_size VALUES ${old.join()}`);
      await store.health.putCluster(clusterCheck('a', nowMs - dayMs, 5e9));
      const run = { fleet: 'f', rolloutId: 's20260101T030000Z' };
      await store.rollouts.open({
        ...run,
        schedule: 's',
        snapshot: await store.snapshots.put(manyRollouts(2)),
      });
      await store.rollouts.record({ ...run, cluster: 'a', outcome: 'finalized', reason: null });
      expect(await store.health.scheduledRuns('s')).toMatchObject([{ freedBytes: null }]);
      const ended = { outcome: 'finalized', reason: null, freedBytes: 3e9 } as const;
      await store.rollouts.record({ ...run, cluster: 'a', ...ended });
      await store.health.putCluster(clusterCheck('a', Date.now() + 1, 1e9));
      await store.health.putCluster(clusterCheck('b', nowMs - 2 * dayMs, 1));
      expect(await store.health.scheduledRuns('s')).toMatchObject([{ freedBytes: 3e9 }]);
      expect((await store.health.history('a')).sizes).toHaveLength(keptSizes);
      expect(await fleetHealth(store)).toMatchObject([
        { cluster: 'b', health: 'unknown', problems: [{ key: 'overdue' }], lastSuccessMs: null },
        { cluster: 'a', health: 'healthy', problems: [], lastResult: { outcome: 'finalized' } },
      ]);
    }));

  test('fleet health lists a failed cluster first, even before the next check, until it is resumed [OPS-12]', () =>
    withStore(async (store) => {
      const atMs = Date.now() - 1000;
      await store.health.putCluster({ ...clusterCheck('a', atMs, 1), health: 'unhealthy' });
      await store.health.putCluster(clusterCheck('b', atMs, 1));
      const line = { by: 'quorumshift', subject: 'cluster/b', reason: 'n2 is down', digests: [] };
      await store.audit.append({ ...line, id: '1', action: 'stop' });
      await store.audit.append({ ...line, id: '2', action: 'take-back' });
      expect((await fleetHealth(store))[0]).toMatchObject({
        cluster: 'b',
        health: 'unknown',
        problems: [{ text: expect.stringMatching(/blocks the next .*n2 is down/) }],
      });
      await store.audit.append({ ...line, id: '3', action: 'resume' });
      expect((await fleetHealth(store))[1]).toMatchObject({ cluster: 'b', problems: [] });
    }));
});

function problemsOf(member: Partial<SurveyedPlan['members'][number]>, days: number): string[] {
  const members = [
    { member: 'n1', host: 'm1', findings: [], size: null, problem: null, ...member },
  ];
  const survey = { refusals: [], isMigrating: false, inTransition: [], open: [] };
  const runs = [{ schedule: 's', atMs: Date.now() + days * dayMs, isRunning: false }];
  const plan = { order: [], refusals: [], members, survey };
  return judgeCluster(plan, { plans: [], runs }).problems.map(({ key }) => key);
}

test('the health check reports a certificate that expires before the next run, but not a stopped server [OPS-12]', () =>
  withSqlite(async (_, directory) => {
    const [certFile, keyFile] = [`${directory}/cert`, `${directory}/key`];
    const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=agent -days 32'.split(' ');
    execFileSync('openssl', [...request, '-out', certFile, '-keyout', keyFile], {
      stdio: 'ignore',
    });
    const url = `https://127.0.0.1:${await freePort()}`;
    const access = { kind: 'consul', url, timeoutSeconds: 2, certFile, keyFile } as const;
    const findings = await checkCredentials(access, 'kv');
    expect(findings.map((one) => [one.check, isWarning(one), isUnchecked(one)])).toEqual([
      ['kv client certificate', false, false],
      ['kv server', true, true],
    ]);
    expect(problemsOf({ findings, isSurveyed: true }, 7)).toEqual([]);
    expect(problemsOf({ findings, isSurveyed: true }, 33)).toEqual(['n1/kv client certificate']);
    const unread = await checkCredentials({ ...access, tokenFile: `${directory}/none` }, 'kv');
    expect(unread.at(-1)).toMatchObject({ check: 'kv token', ok: false });
  }));

test('the health check reports an agent that is down or too old for the check [OPS-12]', () => {
  expect(problemsOf({ problem: 'it does not answer' }, 1)).toEqual(['n1/unreachable']);
  expect(problemsOf({}, 1)).toEqual(['n1/release']);
});

test('the health check of an unreachable member includes what its Raft group reports about it [OPS-12]', () => {
  const problem = 'the agent of machine m1 does not answer';
  const reason = `${problem}, and Vault still counts n1 as a voter`;
  const members = [{ member: 'n1', host: 'm1', findings: [], size: null, problem }];
  const refusals = [{ kind: 'unreachable', member: 'n1', reason }] as const;
  const survey = { refusals, isMigrating: false, inTransition: [], open: [] };
  const { problems } = judgeCluster(
    { order: [], refusals, members, survey },
    { plans: [], runs: [] },
  );
  expect(problems).toEqual([{ key: 'n1/unreachable', text: `n1: ${reason}` }]);
});

test('the health check sends notifications only for problems that no run has reported [OPS-12]', () => {
  const run = { reason: '', command: '', lostMember: 'n2' };
  const byRun = keysNotifiedBy(run);
  const lost = ['/failed', '/not-as-declared', 'n2/unreachable'];
  expect(newsOf(lost, [], byRun)).toEqual({ isNews: false, notified: [] });
  for (const other of ['n3/unreachable', 'n2/kv token'])
    expect(newsOf([...lost, other], [], byRun).isNews).toBe(true);
  expect(newsOf(['/failed'], [], keysNotifiedBy({ ...run, isOrphan: true })).isNews).toBe(true);
  const byFailure = keysNotifiedBy({ reason: '', command: '', failedMembers: ['n2'] });
  expect(newsOf([...lost, 'n2/at-risk'], [], byFailure).isNews).toBe(false);
  // The run has ended, and the server is still missing.
  expect(newsOf(['n2/unreachable'], [], []).isNews).toBe(true);
  // The check reported the problem first, so the check also reports the repair.
  const { isNews, notified } = newsOf(lost, ['n2/unreachable'], byRun);
  expect([isNews, newsOf([], notified, []).isNews, newsOf([], [], []).isNews]).toEqual([
    false,
    true,
    false,
  ]);
});
