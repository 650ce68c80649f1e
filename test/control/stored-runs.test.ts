/** What the control store says of a run whose workflow is gone, on both databases [OPS-16]. */
import { readFileSync } from 'node:fs';

import { expect, test } from 'vitest';

import type { KeptVersion } from '../../control/runs/kept-run-table.ts';
import { openRollouts } from '../../control/runs/open-rollouts.ts';
import { recallRun } from '../../control/runs/recall-run.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import { storedCluster } from '../../workflows/cluster/checkpoint.ts';
import { ClusterState } from '../../workflows/cluster/state.ts';
import { missing } from '../setup/toolchain.ts';
import { auditFact, manyRollouts, onBothDatabases } from './open-store.ts';

onBothDatabases(missing('postgres'), (withStore) => {
  test('soaks and requests stored by 0.16.0 are read without loss', () =>
    withStore(async ({ runs }) => {
      const text = readFileSync('test/golden/control/kept-runs-0.16.0.jsonl', 'utf8');
      const lines = text.trimEnd().split('\n');
      expect(lines).toHaveLength(6);
      for (const [n, line] of lines.entries()) {
        const stored = { ...(JSON.parse(line) as KeptVersion), id: `r${n}` };
        await runs.put(stored);
        // A pause is a decision now, so nothing has to remember that there was one.
        const run = { ...stored.run, checkpoint: 1, wasHeld: undefined };
        expect(await runs.withId(stored.id)).toEqual([{ ...stored, run }]);
      }
    }));

  test('a delayed write of a stored run does not replace a newer version', () =>
    withStore(async ({ runs }) => {
      const name = { subject: 'fleet/f', id: 'r1' };
      const common = {
        checkpoint: 1,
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

  test('a fleet’s decisions include a member’s abandon until its cluster has stored a newer state [AUTH-1]', () =>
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
        (await recallRun(store, { subject: 'fleet/f', id, withDetails: true })).decisions.some(
          ({ kind }) => kind === 'abandoned',
        );
      await store.audit.append({
        ...auditFact(`${kept.subject}/${id}/0`),
        action: 'start',
        subject: kept.subject,
      });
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

  test('an open fleet rollout with 130 clusters lists exactly those that a resume would continue', () =>
    withStore(async (store) => {
      const inputs = manyRollouts(130);
      const id = inputs[0]?.rolloutId ?? '';
      const subjects = inputs.map(({ cluster }) => `cluster/${cluster}`);
      const line = (subject: string, action: string, run = id) =>
        store.audit.append({ ...auditFact(`${subject}/${run}/${action}`), action, subject });
      await store.rollouts.open({
        fleet: 'f',
        rolloutId: id,
        snapshot: await store.snapshots.put(inputs),
      });
      await store.runs.put({ subject: 'fleet/f', id, version: 1, run: null });
      await line('fleet/f', 'start');
      for (const [i, input] of inputs.entries()) {
        const coordinator = i === 0 ? null : 'fleet/f';
        const state = new ClusterState({ rollout: { kind: 'given', input }, coordinator }, 0);
        const subject = subjects[i] ?? '';
        await store.runs.put({ subject, id, version: 1, run: storedCluster(state)?.run ?? null });
        await line(subject, 'start');
      }
      const [alone = '', skipped = '', newer = '', ended = '', abandoned = '', ...parts] = subjects;
      const result = {
        cluster: skipped.slice('cluster/'.length),
        outcome: 'skipped',
        reason: '',
      } as const;
      await store.rollouts.record({ fleet: 'f', rolloutId: id, ...result });
      await line(newer, 'start', 'later');
      await line(ended, 'end');
      await line(abandoned, 'abandon');
      const open = await openRollouts(store);
      expect(new Set(open.subjects)).toEqual(new Set(['fleet/f', alone, skipped, newer, ...parts]));
      expect(open.fleets.map((fleet) => [fleet.subject, fleet.id, new Set(fleet.parts)])).toEqual([
        ['fleet/f', id, new Set(parts)],
      ]);
    }));

  test('a policy change is detected from the audit log of a run that an earlier release started [OPS-17]', () =>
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
