import { existsSync } from 'node:fs';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { ClusterStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import { hasAll, KvWriter } from '../../integrations/go/kv-writer.ts';
import { isLong } from '../../setup/long.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, statusOf } from '../support/migration-environment.ts';
import { resumeAsAdvised } from '../support/advised-resume.ts';
import { ClusterEnvironment, stagesOf } from './cluster-environment.ts';
import { begun, ended, resultsOf } from './cluster-journals.ts';
import { memberOf, stage, waitsForWord } from './cluster-looks.ts';

const minuteMs = 60_000;

/**
 * The tests of maintenance windows wait in real time, and run only with QUORUMSHIFT_LONG=1.
 * test/e2e/time-skipping/clusters.test.ts tests windows with skipped time.
 */
describe.skipIf(missing('temporal') || missing('go'))('a rollout of a cluster', () => {
  let environment: ClusterEnvironment;

  beforeAll(async () => {
    environment = await ClusterEnvironment.start();
  });

  afterAll(async () => environment.close());

  /** Whether the member is in the step `binary`, which is the second of two. */
  const isBinary = (status: ClusterStatus, member: string) =>
    memberOf(status, member)?.step === 'binary';

  async function runNextProgram(): Promise<boolean[]> {
    return Promise.all(environment.members.map((member) => environment.runsNextProgram(member)));
  }

  test('a rollout of storage and then programs is refused without a replace hook, rolls back only the member whose new program fails, and can be resumed after an abandon [ROLL-1] [ROLL-2] [ROLL-3] [ROLL-5] [ROLL-6] [I14]', async () => {
    const { kv, client, members } = environment;
    const order = await environment.inOrder();
    const [, second = '', leader = ''] = order;
    for (const member of members) await environment.putNextProgram(member);
    const writers = ['a', 'b'].map((name) => new KvWriter(kv, name));
    const acknowledged = () => writers.flatMap((writer) => writer.acknowledged);
    const rollout = await environment.rollout({
      shape: 'staged',
      onFailure: 'rollback-replica',
      // This member is first in the second stage, because another member leads by then.
      order: [leader],
    });
    const { rolloutId } = rollout;

    const replace = await environment.setHook(second, 'replace', 'none');
    await client.start(rollout);
    const refused = await environment.until(
      'the hook is missed before anything has begun',
      ({ waiting }) => waiting?.kind === 'failed',
    );
    expect(refused.waiting?.reason).toContain(`${second}: hooks configured: none for replace`);
    expect(stagesOf(refused)[second]).toBe('pending');
    expect(await begun(environment, rolloutId)).toEqual([]);
    await environment.setHook(second, 'replace', replace);

    await environment.breakProbe(leader, `${rolloutId}-b1`);
    await client.resume('kv');
    const failed = await environment.until(
      'the new program has not come up, and the one of before is back',
      (status) =>
        status.stage === 'failed' && memberOf(status, leader)?.report?.outcome === 'rolled-back',
    );
    expect(failed.waiting).toMatchObject({ kind: 'stopped' });
    expect(failed.waiting?.reason).toMatch(new RegExp(`${leader}: .*probe`));
    expect(await environment.runsNextProgram(leader)).toBe(false);
    expect(await begun(environment, `${rolloutId}-s`)).toEqual(order);

    const others = members.filter((member) => member !== leader);
    const holds = others.map((member) => environment.holdProbe(member, `${rolloutId}-b1`));
    const releases = await Promise.all(holds);
    await client.resume('kv');
    await environment.until('it runs the new one', stage(leader, 'soaking'));
    await client.abandon('kv', 'another day');
    const { outcome, members: left } = await client.result('kv');
    for (const release of releases) await release();
    expect({ outcome, leader: left[leader] }).toEqual({
      outcome: 'abandoned',
      leader: 'soaking',
    });
    const leads = await environment.leader();
    expect(leads).not.toBe(leader);
    expect(await environment.runsNextProgram(leads)).toBe(false);
    const before = acknowledged().length;
    await kv.until('the mixed cluster commits', async () => acknowledged().length > before + 20);

    expect(await resumeAsAdvised(client, 'kv')).toMatchObject({ fresh: true });
    expect(await environment.outcome()).toBe('finalized');
    const status = await statusOf(client, 'kv');
    expect(status.members.every(({ member }) => isBinary(status, member))).toBe(true);
    expect((await begun(environment, `${rolloutId}-b`)).at(-1)).toBe(leads);
    expect(await runNextProgram()).toEqual([true, true, true]);
    for (const member of members) {
      const tried =
        member === leader ? { b1: 'rolled-back', b2: 'finalized' } : { b1: 'finalized' };
      expect(await resultsOf(environment, member, rolloutId)).toEqual({
        s1: 'finalized',
        ...tried,
      });
      expect(await environment.storeOf(member).read()).toMatchObject({
        primary: { uris: { log: environment.target(member, rolloutId) } },
        migration: null,
      });
    }
    await Promise.all(writers.map((writer) => writer.stop()));
    await hasAll(kv, acknowledged());
  });

  test.runIf(isLong)(
    'a rollout that only upgrades programs takes the leader last, and loses no write under load [ROLL-1] [ROLL-3] [ROLL-4] [ROLL-5]',
    async () => {
      const { kv, client, members } = environment;
      const order = await environment.inOrder();
      const writer = new KvWriter(kv, 'programs');
      for (const member of members) await environment.putNextProgram(member);
      const rollout = await environment.rollout({ shape: 'binary' });
      const { rolloutId } = rollout;
      const files = await environment.writeFiles(rollout);
      const plan = await runCli(['cluster', 'plan', 'kv', ...files], { env: environment.env });
      expect(plan.code, plan.stderr).toBe(0);
      expect(plan.stdout.toString('utf8')).toMatch(/on n\d: (\d+) of \1 checks passed; binary, /);
      await client.start(rollout);
      expect(await environment.outcome()).toBe('finalized');
      expect(await begun(environment, `${rolloutId}-b`)).toEqual(order);
      expect(await runNextProgram()).toEqual([true, true, true]);
      for (const { member, source } of rollout.members) {
        expect(await resultsOf(environment, member, rolloutId)).toEqual({ b1: 'finalized' });
        expect((await environment.primaryOf(member)).log).toBe(source.log);
      }
      await writer.stop();
      await hasAll(kv, writer.acknowledged);
    },
  );

  test.runIf(isLong)(
    'if a probe fails after a cutover, the policy "rollback-cluster" rolls all migrated members back, the newest first [ROLL-6] [OPS-2]',
    async () => {
      const { kv, client } = environment;
      const [first = '', second = '', leader = ''] = await environment.inOrder();
      const writer = new KvWriter(kv, 'back');
      const rollout = await environment.rollout({
        onFailure: 'rollback-cluster',
        soakSeconds: 3600,
        finalize: 'manual',
      });
      await environment.breakProbe(second, `${rollout.rolloutId}-s1`);
      await client.start(rollout);
      expect(await environment.outcome()).toBe('rolled-back');
      expect(await client.result('kv')).toMatchObject({
        reason: expect.stringMatching(`${second} failed: .*probe`),
        members: { [first]: 'rolled-back', [second]: 'rolled-back', [leader]: 'skipped' },
      });
      expect(await ended(environment, `${rollout.rolloutId}-s1`)).toEqual([second, first]);
      for (const { member, source } of rollout.members) {
        expect(await environment.storeOf(member).read()).toMatchObject({
          primary: { uris: { log: source.log } },
          mirror: null,
          migration: null,
        });
      }
      await writer.stop();
      await hasAll(kv, writer.acknowledged);
    },
  );

  test.runIf(isLong)(
    'when the maintenance window closes while a member awaits approval, the policy "detach" drops its mirror, and the rollout retries in the next window [ROLL-6] [OPS-3]',
    { timeout: timeLimits.journey },
    async () => {
      const { client } = environment;
      const [first = ''] = await environment.inOrder();
      const closesMs = minuteFrom(Date.now() + 75_000);
      const rollout = await environment.rollout({
        approval: 'per-cluster',
        atWindowEnd: 'detach',
        windows: [until(closesMs), from(closesMs + minuteMs)],
      });
      const { rolloutId } = rollout;
      await client.start(rollout);
      await environment.until('the first waits', waitsForWord(first));
      await environment.kill('control');
      await environment.runWithoutStore();
      // Any request makes the workflow check the window again.
      await client.throttle('kv', null);
      const away = await environment.until(
        'nobody knows of the window',
        ({ waiting }) => waiting?.reason.includes('the control plane’s store') === true,
      );
      expect(stagesOf(away)[first]).toBe('moving');
      await environment.kill('control');
      await environment.run('control');
      expect(await environment.storeOf(first).read()).toMatchObject({ mirror: { stage: 'dual' } });
      const closed = await environment.until(
        'it is closed',
        ({ waiting }) => waiting?.reason.startsWith('no maintenance window') === true,
      );
      const opens = new Date(closesMs + minuteMs).toISOString();
      expect(closed.waiting?.reason).toBe(
        `no maintenance window is open: the next one opens at ${opens}`,
      );
      expect(new Set(Object.values(stagesOf(closed)))).toEqual(new Set(['pending']));
      expect(await environment.storeOf(first).read()).toMatchObject({
        mirror: null,
        migration: null,
        lastEnded: { id: `${rolloutId}-s1`, result: 'rolled-back' },
      });
      await client.approve('kv');
      expect(await environment.outcome()).toBe('finalized');
      expect(Date.now()).toBeGreaterThan(closesMs + minuteMs);
      expect(await resultsOf(environment, first, rolloutId)).toEqual({
        s1: 'rolled-back',
        s2: 'finalized',
      });
    },
  );

  test.runIf(isLong)(
    'a rollout begins when its maintenance window opens, and keeps a mirror until the next window if this one closes before the cutover [ROLL-6] [OPS-3]',
    { timeout: timeLimits.journey },
    async () => {
      const { client } = environment;
      const [first = ''] = await environment.inOrder();
      const opensMs = minuteFrom(Date.now() + 10_000);
      const closesMs = opensMs + minuteMs;
      const rollout = await environment.rollout({
        approval: 'per-cluster',
        windows: [{ from: timeOf(opensMs), to: timeOf(closesMs) }, from(closesMs + minuteMs)],
      });
      const { rolloutId } = rollout;
      const named = (ms: number) => `the next one opens at ${new Date(ms).toISOString()}`;
      const isClosed = ({ waiting }: ClusterStatus) => waiting?.kind === 'window';
      await client.start(rollout);
      const early = await environment.until('it waits for its window', isClosed);
      expect(early.waiting?.reason).toContain(named(opensMs));
      expect(await begun(environment, rolloutId)).toEqual([]);
      await environment.until('the first waits', waitsForWord(first));
      expect(Date.now()).toBeGreaterThan(opensMs);

      await eventually('the window closes', async () => Date.now() > closesMs);
      await client.approve('kv');
      const held = await environment.until('it holds', isClosed);
      expect(held.waiting?.reason).toContain(named(closesMs + minuteMs));
      expect(stagesOf(held)[first]).toBe('moving');
      expect(await environment.storeOf(first).read()).toMatchObject({
        mirror: { stage: 'dual' },
        migration: { id: `${rolloutId}-s1`, phase: 'swap' },
      });
      expect(await environment.outcome()).toBe('finalized');
      expect(await resultsOf(environment, first, rolloutId)).toEqual({ s1: 'finalized' });
    },
  );

  test.runIf(isLong)(
    'if only the program upgrade of a two-stage rollout is rolled back, the storage stays migrated, the outcome is "partly", and a new start finishes the upgrade [ROLL-1] [ROLL-6]',
    async () => {
      const { client, members } = environment;
      // An earlier test may have left the next program running. Replacing its file would fail the
      // first stage's probes.
      for (const member of members) {
        const isThere = existsSync(join(environment.kv.directory(member), 'program-next'));
        if (!isThere) await environment.putNextProgram(member);
      }
      const rollout = await environment.rollout({
        shape: 'staged',
        soakSeconds: 3600,
        finalize: 'manual',
      });
      const { rolloutId } = rollout;
      await client.start(rollout);
      await environment.until('all storages soak', ({ stage: is }) => is === 'soaking');
      await client.finalize('kv');
      await environment.until(
        'all programs soak',
        (status) => status.stage === 'soaking' && members.every((one) => isBinary(status, one)),
      );
      await client.rollback('kv', { member: null, reason: 'the new program is no good' });
      expect(await environment.outcome()).toBe('partly');
      expect(await ended(environment, `${rolloutId}-b1`)).toEqual(
        (await begun(environment, `${rolloutId}-b1`)).toReversed(),
      );
      expect(await runNextProgram()).toEqual([false, false, false]);
      for (const member of members) {
        expect((await environment.primaryOf(member)).log).toBe(
          environment.target(member, rolloutId),
        );
      }
      await client.start(rollout);
      await environment.until(
        'all programs soak again',
        (status) => status.stage === 'soaking' && members.every((one) => isBinary(status, one)),
      );
      await client.finalize('kv');
      expect(await environment.outcome()).toBe('finalized');
      expect(await runNextProgram()).toEqual([true, true, true]);
    },
  );
});

/** Rounds a time up to a full minute. */
function minuteFrom(ms: number): number {
  return Math.ceil(ms / minuteMs) * minuteMs;
}

/** Returns a window that closes at `ms` and opens two hours earlier. */
function until(ms: number) {
  return { from: timeOf(ms - 120 * minuteMs), to: timeOf(ms) };
}

/** Returns a window that opens at `ms` and stays open for two hours. */
function from(ms: number) {
  return { from: timeOf(ms), to: timeOf(ms + 120 * minuteMs) };
}

/** Formats the time of day in UTC, as a policy states it. */
function timeOf(ms: number): string {
  return new Date(ms).toISOString().slice(11, 16);
}
