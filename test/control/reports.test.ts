/** The reports of ended runs, as the store builds and keeps them. */
import { describe, expect, test } from 'vitest';

import { reportCsv, reportText } from '../../cli/text/report-text.ts';
import { findReport } from '../../control/reports/find-report.ts';
import { keptReports } from '../../control/reports/report-table.ts';
import { writeReport, type EndedMember } from '../../control/reports/write-report.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { missing } from '../setup/toolchain.ts';
import { manyRollouts, onBothDatabases, withStore as withSqlite } from './open-store.ts';
import { decisionBy } from '../workflows/standing.ts';

const ended = { id: 'r', outcome: 'finalized', reason: null, endedMs: 5 };

function member(name: string, more: Partial<EndedMember> = {}): EndedMember {
  const rest = { outcome: 'finalized', reason: null, effect: undefined, isLive: false };
  return { member: name, host: 'm1', ...rest, ...more };
}

async function log(
  store: ControlStore,
  subject: string,
  lines: readonly string[][],
): Promise<void> {
  for (const [key = '', action = '', by = '', reason = '', proof] of lines) {
    const digests = proof === undefined ? [] : ['input', proof];
    await store.audit.append({ id: `${subject}/${key}`, subject, action, by, reason, digests });
  }
}

const read = (store: ControlStore, workflowId: string, id: string | null = null) =>
  findReport(store, { workflowId, id });

describe('a run’s report [OPS-27]', () => {
  test('a report names the starter, approvers and proofs of its own run only, and totals its members', () =>
    withSqlite(async (store) => {
      await log(store, 'cluster/kv', [
        ['old/1', 'start', 'somebody'],
        ['old/2', 'approve', 'somebody'],
        ['r/1', 'start', 'ann'],
        ['r/2', 'approve', 'bob'],
        ['r/3', 'cutover', 'quorumshift', 'n1 (r-s1): proof', 'first'],
        ['r/4', 'start', 'who resumed it'],
        ['r/5', 'cutover', 'quorumshift', 'n1 (r-s2): proof', 'second'],
        ['r/6', 'cutover', 'quorumshift', 'n10 (r-s1): proof', 'third'],
      ]);
      const members = [
        member('n1', { effect: { bytesBefore: 54, bytesAfter: 8, freedBytes: 46, downtimeMs: 7 } }),
        member('n10', { effect: { bytesBefore: 9, bytesAfter: 3, pendingBytes: 6 }, isLive: true }),
        member('n2', { outcome: 'rolled-back', effect: { downtimeMs: 4 } }),
        member('n3', { outcome: 'skipped', reason: 'it is late', isLive: true }),
      ];
      const totals = await writeReport(store, 'cluster/kv', { ...ended, members });
      expect(totals).toEqual({
        members: 4,
        finalized: 2,
        unchanged: 0,
        bytesBefore: 63,
        bytesAfter: 11,
        freedBytes: 46,
        longestDowntimeMs: 7,
      });
      expect(await read(store, 'cluster/kv')).toMatchObject({
        startedBy: 'ann',
        approvedBy: ['bob'],
        members: [
          { cluster: 'kv', proof: 'second', freedBytes: 46 },
          { proof: 'third', freedBytes: 0, downtimeMs: 0 },
          { proof: null, freedBytes: null, downtimeMs: 4 },
          { reason: 'it is late', downtimeMs: null },
        ],
      });
    }));

  test('a fleet’s report lists every member, even those of clusters that have no report', () =>
    withSqlite(async (store) => {
      const run = { fleet: 'f', rolloutId: 'r' };
      await store.rollouts.open({ ...run, snapshot: await store.snapshots.put(manyRollouts(5)) });
      await log(store, 'cluster/c0', [
        ['r/1', 'approve', 'fleet/f'],
        ['r/2', 'approve', 'bob'],
      ]);
      const members = [member('n1', { effect: { freedBytes: 5 } })];
      await writeReport(store, 'cluster/c0', { ...ended, members });
      await store.rollouts.record({ ...run, cluster: 'c1', outcome: 'skipped', reason: 'frozen' });
      await store.runs.put({ subject: 'cluster/c2', id: 'r', version: 1, run: null });
      await store.rollouts.record({ ...run, cluster: 'c3', outcome: 'finalized', reason: null });
      await writeReport(store, 'fleet/f', { ...ended, outcome: 'abandoned' });
      const report = await read(store, 'fleet/f');
      expect(report).toMatchObject({ approvedBy: ['bob'], totals: { freedBytes: 5 } });
      const fates = report.members.map((one) => `${one.cluster} ${one.outcome}: ${one.reason}`);
      expect([...new Set(fates)]).toEqual([
        'c0 finalized: null',
        'c1 skipped: frozen',
        'c2 open: its cluster continues alone',
        'c3 finalized: null',
        'c4 skipped: the rollout has ended before its turn',
      ]);
    }));

  test('a report names who skipped a member or a cluster, and why', () =>
    withSqlite(async (store) => {
      const run = { fleet: 'f', rolloutId: 'r' };
      await store.rollouts.open({ ...run, snapshot: await store.snapshots.put(manyRollouts(2)) });
      const skipped = { outcome: 'skipped', reason: 'an operator skipped it' } as const;
      const members = [member('n1', skipped), member('n2', { ...skipped, reason: 'no space' })];
      const ofAnn = members.map((one) =>
        decisionBy('skipped', `replica/c0/${one.member}`, { by: 'ann', reason: 'a repair' }),
      );
      await writeReport(store, 'cluster/c0', { ...ended, members, decided: ofAnn });
      await store.rollouts.record({ ...run, cluster: 'c1', ...skipped });
      const ofBob = decisionBy('skipped', 'cluster/c1', { by: 'bob', reason: 'it retires' });
      await writeReport(store, 'fleet/f', { ...ended, decided: [ofBob] });
      const report = await read(store, 'fleet/f');
      expect(report.decided).toEqual([ofBob, ...ofAnn]);
      expect([...new Set(report.members.map(({ reason }) => reason))]).toEqual([
        'ann skipped it: a repair',
        'ann skipped it: a repair (no space)',
        'bob skipped its cluster: it retires',
      ]);
      expect(reportText(report)).toContain('\ndecided  bob skipped cluster c1: it retires\n');
    }));

  test('a report in CSV escapes a reason that looks like a spreadsheet formula', () =>
    withSqlite(async (store) => {
      const reasons = ['=1+1', ' @SUM(A1)', 'a, "b"\nc', '-ü'];
      const members = reasons.map((reason, at) => member(`n${at}`, { reason }));
      await writeReport(store, 'cluster/kv', { ...ended, members });
      const [head, ...rows] = reportCsv(await read(store, 'cluster/kv'))
        .trimEnd()
        .split('\n');
      expect(head).toMatch(/^\ufeff"run",.*"reason","noWrites"$/);
      expect(rows.map((row) => row.split(',,,,,,')[1]?.slice(0, -1))).toEqual([
        `"'=1+1"`,
        `"'@SUM(A1)"`,
        '"a, ""b"" c"',
        `"'-ü"`,
      ]);
    }));

  onBothDatabases(missing('postgres'), (withStore) => {
    test('a report is replaced only by one that ended later, and each cluster keeps only its newest reports', () =>
      withStore(async (store) => {
        await writeReport(store, 'cluster/other', ended);
        await writeReport(store, 'cluster/kv', { ...ended, outcome: 'abandoned', endedMs: 1 });
        await writeReport(store, 'cluster/kv', { ...ended, endedMs: 2 });
        await writeReport(store, 'cluster/kv', { ...ended, outcome: 'abandoned', endedMs: 1 });
        expect(await read(store, 'cluster/kv')).toMatchObject({ outcome: 'finalized' });
        for (let at = 1; at <= keptReports; at += 1)
          await writeReport(store, 'cluster/kv', { ...ended, id: `r${at}`, endedMs: 10 + at });
        expect((await read(store, 'cluster/kv')).id).toBe(`r${keptReports}`);
        expect((await read(store, 'cluster/kv', 'r1')).endedMs).toBe(11);
        await expect(read(store, 'cluster/kv', 'r')).rejects.toThrow(
          `the store has r${keptReports},`,
        );
        expect((await read(store, 'cluster/other')).id).toBe('r');
      }));
  });
});
