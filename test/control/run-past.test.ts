/** What the control store says of a run whose workflow is gone, on both databases [OPS-16]. */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

import { expect, test } from 'vitest';

import type { AuditLine } from '../../control/audit/audit-chain.ts';
import { recallRun } from '../../control/runs/recall-run.ts';
import { keptHoldsIn, runPasts } from '../../control/runs/run-past.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { storedCluster } from '../../workflows/cluster/stored-run.ts';
import { ClusterState } from '../../workflows/cluster/state.ts';
import { missing } from '../setup/toolchain.ts';
import { auditFact, manyRollouts, onBothDatabases } from './open-store.ts';

/** @param story words such as `pause`, `pause:ann`, `r2/start` or the API's `fleet.stop!` */
function pastsOf(subject: string, story: string) {
  const lines = story.split(' ').map((word, i) => {
    const [, id = 'r1', action = '', by = 'ann', isDone] =
      /^(?:(r\d)\/)?([\w.-]+)(?::(.+?))?(!)?$/.exec(word) ?? [];
    const line = {
      seq: i + 1,
      at: '2027-01-01T00:00:00Z',
      by,
      action,
      subject,
      reason: '',
      digests: [],
    };
    const own = {
      id: action.includes('.') ? `${i}` : `${subject}/${id}/${i}`,
      outcome: isDone ? 'done' : null,
    };
    return { ...line, ...own, role: null, previous: '', hash: '' };
  });
  return runPasts(lines).map(({ id, hold, abandonedBy, endedMs }) =>
    [id, hold && `${hold.kind}:${hold.by}`, abandonedBy && 'abandoned', endedMs && 'ended']
      .filter(Boolean)
      .join(' '),
  );
}

test.each([
  ['cluster/kv', 'start pause start', ['r1 paused:ann']],
  ['cluster/kv', 'start pause resume', ['r1']],
  ['cluster/kv', 'start stop', ['r1']],
  ['cluster/kv', 'start pause pause:fleet/f', ['r1 paused:ann']],
  ['cluster/kv', 'start pause:fleet/f pause', ['r1 paused:ann']],
  ['cluster/kv', 'start pause abandon end', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start abandon end start', ['r1']],
  ['cluster/kv', 'start pause end', ['r1 ended']],
  ['cluster/kv', 'start pause abandon end start resume refuse-start', ['r1 paused:ann abandoned']],
  ['cluster/kv', 'start pause r2/start', ['r2', 'r1 paused:ann']],
  ['cluster/kv', 'start r2/start r2/refuse-start', ['r1']],
  ['cluster/kv', 'start cluster.abandon', ['r1']],
  ['cluster/kv', 'start cluster.abandon!', ['r1 abandoned']],
  ['fleet/f', 'stop:bob start pause', ['r1 stopped:bob']],
  ['fleet/f', 'start fleet.stop!', ['r1 stopped:ann']],
])('the lines of %s, "%s", leave %j', (subject, story, pasts) => {
  expect(pastsOf(subject, story)).toEqual(pasts);
});

/** A subject's lines from the simulator, and what c980ecb has read after each of them. */
interface Story {
  readonly lines: readonly AuditLine[];
  readonly id: string;
  readonly read: readonly unknown[];
}

test('runs and kept holds are read as c980ecb has read them [OPS-20]', () => {
  const bytes = gunzipSync(readFileSync('test/golden/control/holds-c980ecb.json.gz'));
  const stories = JSON.parse(bytes.toString()) as Story[];
  expect(stories.length).toBeGreaterThan(20);
  for (const { lines, id, read } of stories) {
    const now = lines.map(({ subject }, i) => {
      const before = lines.slice(0, i + 1);
      return { pasts: runPasts(before), kept: keptHoldsIn(before, { subject, id }) };
    });
    expect(now).toEqual(read);
  }
});

test('a run that is started again keeps its first start', () => {
  const lines = ['ann', 'bob'].map((by, i) => ({
    seq: i + 1,
    id: `cluster/kv/r1/${i}`,
    at: new Date(i).toISOString(),
    by,
    action: 'start',
    subject: 'cluster/kv',
    reason: by,
    digests: [by],
    outcome: null,
    role: null,
    previous: '',
    hash: '',
  }));
  expect(runPasts(lines)).toMatchObject([
    {
      startedMs: 1,
      firstStartedMs: 0,
      firstStartedBy: 'ann',
      firstStart: 'ann',
      firstDigest: 'ann',
    },
  ]);
});

onBothDatabases(missing('postgres'), (withStore) => {
  test('a late attempt replaces no newer decision', () =>
    withStore(async ({ runs }) => {
      const name = { subject: 'fleet/f', id: 'r1' };
      const common = {
        kind: 'fleet',
        site: { allow: [] },
        rollback: null,
        isLimitRemoved: false,
      } as const;
      const run = { ...common, bytesPerSecond: 5, skipped: [], begunWaves: 1, rollingBack: [] };
      await runs.put({ ...name, version: 1_800_000_000_002, run });
      await runs.put({ ...name, version: 1_800_000_000_001, run: { ...run, bytesPerSecond: 1 } });
      expect(await runs.withId('r1')).toEqual([{ ...name, version: 1_800_000_000_002, run }]);
    }));

  test('a fleet has an abandoned part if its cluster has not seen a member’s abandon [AUTH-1]', () =>
    withStore(async (store) => {
      const [input] = manyRollouts(1);
      if (input === undefined) throw new Error('no rollout');
      const { cluster, rolloutId: id } = input;
      const snapshot = await store.snapshots.put([input]);
      await store.rollouts.open({ fleet: 'f', rolloutId: id, snapshot });
      const state = new ClusterState(
        { rollout: { kind: 'given', input }, coordinator: 'fleet/f' },
        0,
      );
      const kept = { subject: `cluster/${cluster}`, id, run: storedCluster(state)?.run ?? null };
      const hasPart = async () =>
        (await recallRun(store, { subject: 'fleet/f', id, withDetails: true })).details
          ?.hasAbandonedPart;
      await store.runs.put({ ...kept, version: 1 });
      expect(await hasPart()).toBe(false);
      const subject = `replica/${cluster}/n1`;
      await store.audit.append({
        ...auditFact('a'),
        action: 'migration.abandon',
        subject,
        outcome: 'done',
      });
      expect(await hasPart()).toBe(true);
      await store.runs.put({ ...kept, version: Date.now() + 1 });
      expect(await hasPart()).toBe(false);
    }));

  test('the start line of an earlier release refuses another policy [OPS-17]', () =>
    withStore(async (store) => {
      const [input] = manyRollouts(1);
      if (input === undefined) throw new Error('no rollout');
      const { cluster, rolloutId: id, policy } = input;
      const subject = `cluster/${cluster}`;
      const reason = `${id}: n1 on m1; policy ${canonicalJson(policy)}`;
      await store.audit.append({
        id: `${subject}/${id}/0`,
        by: 'ann',
        action: 'start',
        subject,
        reason,
        digests: [],
      });
      expect(await recallRun(store, { subject, id, input })).toMatchObject({ difference: null });
      const changed = { ...input, policy: { ...policy, soakSeconds: 7 } };
      const { difference } = await recallRun(store, { subject, id, input: changed });
      expect(difference).toBe(`policy.soakSeconds was ${policy.soakSeconds}, and is now 7`);
    }));
});
