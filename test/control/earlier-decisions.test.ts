/**
 * The store keeps every decision of 0.16.0, with the id that its statuses have printed [OPS-16]
 * [OPS-23]. The backup was taken when `test/histories/d4cdd9c` was recorded.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { recallRun } from '../../control/runs/recall-run.ts';
import { convertDecisions, storeDecisions } from '../../control/runs/stored-decisions.ts';
import { openControlStore, type ControlStore } from '../../control/store/control-store.ts';
import { decisionText, liftOf } from '../../core/decisions/decision.ts';
import { missing } from '../setup/toolchain.ts';
import { alter, auditFact, locationOf, onBothDatabases } from './open-store.ts';

const stop = '8e45e79a test stopped fleet/stopped: an incident';
const ofFleetBack = [
  '88c4180c test rolled fleet/back back: a doubt',
  '14a06ca3 test paused replica/fleet-back/n2: a repair',
];
const abandonedPart = '1bcdbbec test abandoned cluster/fleet-part: by hand';

/** The decisions of each run, with the ids that 0.16.0 printed. A rollback had no id there. */
const standing: Readonly<Record<string, readonly string[]>> = {
  'cluster/soaking': [],
  'cluster/failed': [],
  'cluster/done': [],
  'cluster/paused': [
    'ff26caa5 test paused replica/paused/n2: a repair',
    '3df58457 test paused cluster/paused: an incident',
  ],
  'cluster/moving': ['5e69ef3e test paused cluster/moving'],
  'fleet/stopped': [stop],
  'cluster/canary': [stop],
  'cluster/back': [
    '16b4cb16 test rolled cluster/back back: a doubt',
    '9a9b5134 test paused replica/back/n2: a repair',
  ],
  'cluster/failed-back': ['0d106268 test rolled cluster/failed-back back: a doubt'],
  'fleet/back': ofFleetBack,
  'cluster/fleet-back': ofFleetBack,
  'cluster/abandoned': ['aef782cf test abandoned cluster/abandoned: by hand'],
  'cluster/abandoned-member': ['66624483 test abandoned replica/abandoned-member/n2: by hand'],
  'fleet/abandoned-part': [abandonedPart],
  'cluster/fleet-part': [abandonedPart],
  'replica/single/n2': ['785ba944 test paused replica/single/n2: a repair'],
  'replica/single-back/n2': ['fe18f8b2 test paused replica/single-back/n2: a repair'],
};

async function decisionsOf(store: ControlStore, subject: string): Promise<string[]> {
  const { decisions } = await recallRun(store, { subject, withDetails: true });
  return decisions.map((one) => `${one.id} ${decisionText(one, one.subject)}`);
}

async function expectStanding(store: ControlStore): Promise<void> {
  for (const [subject, texts] of Object.entries(standing))
    expect(await decisionsOf(store, subject), subject).toEqual(texts);
}

async function restore(store: ControlStore): Promise<void> {
  const saved = join(store.controlDir, 'saved');
  const archive = 'test/golden/control/open-runs-d4cdd9c.tar.gz';
  execFileSync('tar', ['-xzf', archive, `--one-top-level=${saved}`, 'backup.jsonl']);
  await store.copies.restore({ file: join(saved, 'backup.jsonl'), by: 'test', reason: '' });
}

/** Returns the store with the tables of 0.16.0, opened as a command opens it. */
async function unconverted(store: ControlStore): Promise<ControlStore> {
  const location = locationOf(store.controlDir);
  await store.close();
  alter(
    store.controlDir,
    `DROP TABLE decision; DROP TABLE converted_run;
     DROP TABLE schedule_run; DROP TABLE start_reason;
     ALTER TABLE rollout DROP COLUMN schedule; ALTER TABLE run_report DROP COLUMN parent;
     ALTER TABLE notice DROP COLUMN run_id; ALTER TABLE notice DROP COLUMN is_end;
     ${location.postgres ? 'UPDATE store_version SET version = 9' : 'PRAGMA user_version=9'}`,
  );
  const earlier = await openControlStore({ ...location, create: false });
  onTestFinished(() => earlier.close());
  return earlier;
}

onBothDatabases(missing('postgres'), (withStore) => {
  test('decisions stored by 0.16.0 are in force before and after conversion, and after a restore', () =>
    withStore(async (restored, controlDir) => {
      await restore(restored);
      await expectStanding(restored);
      const store = await unconverted(restored);
      await expectStanding(store);
      // This statement would fail if reading had converted the store and created the table.
      alter(controlDir, 'CREATE TABLE decision(id TEXT); DROP TABLE decision');

      for (const subject of Object.keys(standing)) await convertDecisions(store, subject);
      expect(await store.decisions.withId('r-paused')).toHaveLength(2);
      await expectStanding(store);
      const file = join(controlDir, 'converted.jsonl');
      await store.copies.backup(file);
      await withStore(async (other) => {
        await other.copies.restore({ file, by: 'test', reason: '' });
        await expectStanding(other);
      });
    }));

  test('an id that 0.16.0 printed lifts its decision, and a later resume in the audit log lifts no other', () =>
    withStore(async (store) => {
      await restore(store);
      const run = { subject: 'cluster/paused', id: 'r-paused' };
      await storeDecisions(store, run, liftOf('replica/paused/n2', ['ff26caa5'], { by: 'ann' }));
      const line = auditFact('cluster/paused/r-paused/later');
      await store.audit.append({ ...line, subject: run.subject, action: 'resume' });
      const { decisions } = await recallRun(store, run);
      expect(decisions).toMatchObject([{ id: '3df58457' }, { kind: 'lifted' }]);
    }));

  test('a skip and a member’s rollback from 0.16.0 get their authors from the audit log', () =>
    withStore(async (store) => {
      await restore(store);
      const append = (id: string, more: object): Promise<unknown> =>
        store.audit.append({ ...auditFact(id), by: 'ann', ...more });
      const back = { action: 'migration.rollback', reason: 'a doubt', outcome: 'done' };
      await append('a', { ...back, subject: 'replica/undone/n2' });
      // This member has failed for another reason.
      await append('b', { ...back, subject: 'replica/failed/n2' });
      const skip = { action: 'skip', subject: 'fleet/stopped', reason: 'later' };
      await append('fleet/stopped/stopped/skip/c', skip);
      await append('fleet/stopped/earlier/skip/d', { ...skip, reason: 'other' });
      const texts = async (subject: string): Promise<string[]> =>
        (await decisionsOf(store, subject)).map((text) => text.slice(9));
      expect(await texts('cluster/undone')).toEqual(['ann rolled replica/undone/n2 back: a doubt']);
      expect(await texts('cluster/failed')).toEqual([]);
      expect(await texts('fleet/stopped')).toContain('ann skipped cluster/later');
      // An earlier rollout of the same fleet has skipped this cluster.
      expect(await texts('fleet/stopped')).not.toContain('ann skipped cluster/other');
    }));
});
