/** Which run a report, a list and a notification mean, and who has started it. */
import { describe, expect, test } from 'vitest';

import { reportText } from '../../cli/text/report-text.ts';
import { noteTrigger } from '../../client/schedules/note-trigger.ts';
import { findReport } from '../../control/reports/find-report.ts';
import { writeReport } from '../../control/reports/write-report.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { outcomeText } from '../../core/view/health-view.ts';
import { missing } from '../setup/toolchain.ts';
import { manyRollouts, onBothDatabases } from './open-store.ts';

const [first, second] = ['s20270103T020000Z', 's20270110T020000Z'];
const finalized = { outcome: 'finalized', reason: null };
const member = { member: 'n1', host: 'm1', reason: null, effect: undefined, isLive: false };

/** @param schedule is stored as a field unless the run is from before 0.17.0 */
async function begin(store: ControlStore, id: string, schedule: string, isEarlier = false) {
  const snapshot = await store.snapshots.put(manyRollouts(1));
  await store.rollouts.open({
    fleet: 'f',
    rolloutId: id,
    snapshot,
    ...(!isEarlier && { schedule }),
  });
  const line = { subject: 'fleet/f', by: `schedule ${schedule}`, reason: '', digests: [] };
  await store.audit.append({ ...line, id: `fleet/f/${id}/1`, action: 'start' });
  return async (): Promise<void> => {
    await writeReport(store, 'fleet/f', { id, ...finalized, endedMs: await store.freezes.now() });
    await store.audit.append({ ...line, id: `fleet/f/${id}/2`, action: 'end' });
  };
}

function trigger(store: ControlStore, rolloutId: string): Promise<void> {
  const run = { schedule: 'weekly', fleet: 'f', scheduledAt: '', run: 'triggered' } as const;
  return noteTrigger(store, { ...run, rolloutId }, { by: 'ann', reason: 'a full disk' });
}

const read = (store: ControlStore, id: string | null = null) =>
  findReport(store, { workflowId: 'fleet/f', id });

describe('a run’s identity [OPS-27]', () => {
  onBothDatabases(missing('postgres'), (withStore) => {
    test('after a trigger, the report is unfinished until the new run ends, and then names who triggered it', () =>
      withStore(async (store) => {
        const unfinished = { code: 'report.unfinished', details: { id: second } };
        const endFirst = await begin(store, first, 'weekly');
        await endFirst();
        await trigger(store, second);
        await expect(read(store)).rejects.toMatchObject(unfinished);
        const end = await begin(store, second, 'weekly');
        await expect(read(store)).rejects.toMatchObject(unfinished);
        expect(await read(store, first)).toMatchObject({ startedBy: 'schedule weekly' });
        await end();
        expect(reportText(await read(store))).toMatch(
          /by ann, who triggered schedule weekly\nbecause +a full disk/,
        );
      }));

    test('a scheduled run that a freeze skips gets the newest report, with the reason, and counts as a skip', () =>
      withStore(async (store) => {
        const end = await begin(store, first, 'weekly');
        await end();
        const unbegun = { schedule: 'weekly', fleet: 'f', state: 'skipped' } as const;
        const ending = { id: second, outcome: 'skipped', reason: 'frozen', endedMs: 0, unbegun };
        await writeReport(store, 'schedule/weekly', ending);
        await trigger(store, second);
        const expected = { id: second, outcome: 'skipped', reason: 'frozen', startedBy: 'ann' };
        expect(await read(store)).toMatchObject(expected);
        expect((await read(store, first)).outcome).toBe('finalized');
        expect([...(await store.origins.skips())]).toEqual([['weekly', 1]]);
      }));

    test('a schedule lists only its own runs of a fleet, including those of an earlier release', () =>
      withStore(async (store) => {
        await begin(store, first, 'old', true);
        await begin(store, second, 'new');
        const idsOf = async (schedule: string) =>
          (await store.health.scheduledRuns(schedule)).map(({ rolloutId }) => rolloutId);
        expect([await idsOf('old'), await idsOf('new')]).toEqual([[first], [second]]);
      }));

    test('a cluster’s own rollout becomes its last result, which shows if there was nothing to do', () =>
      withStore(async (store) => {
        const members = [{ ...member, outcome: 'unchanged' }];
        await store.origins.noteReason({ subject: 'cluster/kv', id: 'r', reason: 'a\0test' });
        await writeReport(store, 'cluster/kv', { id: 'r', ...finalized, endedMs: 1, members });
        const { lastResult = null } = (await store.health.lastResults()).get('kv') ?? {};
        expect([lastResult?.fleet, lastResult && outcomeText(lastResult)]).toEqual([
          null,
          'had nothing to do',
        ]);
        const report = await findReport(store, { workflowId: 'cluster/kv', id: null });
        expect(reportText(report)).toMatch(/nothing to do.*because +a.test.*1 member unchanged/is);
        expect(await store.reports.recent({ limit: 5 })).toMatchObject([{ id: 'r' }]);
      }));

    test('a run’s last notification waits for the report, and includes the outcome and totals', () =>
      withStore(async (store) => {
        const notice = { kind: 'ended', subject: 'fleet/f', text: '', runId: first };
        const end = await begin(store, first, 'weekly');
        await store.notices.put({ ...notice, id: '1', isEnd: true });
        expect(await store.notices.take()).toBeNull();
        await end();
        const ended = { run: first, outcome: 'finalized', totals: { finalized: 0 } };
        expect(await store.notices.take()).toMatchObject(ended);
        await store.notices.put({ ...notice, id: '2' });
        expect(await store.notices.take()).not.toHaveProperty('outcome');
      }));
  });
});
