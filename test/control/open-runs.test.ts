/**
 * What earlier releases had stored while clusters soaked, awaited an approval, or were paused,
 * failed, frozen or stopped with their fleet. `test/histories/<commit>/open-*` has the histories of
 * that moment.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import type { ControlStore } from '../../control/store/control-store.ts';
import { finalReportSchema } from '../../schemas/http/report.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { withStore } from './open-store.ts';

/** Restores the archive's backup. @returns a reader of the phases in its records */
async function restore(store: ControlStore, controlDir: string, name: string) {
  const saved = join(controlDir, 'saved');
  execFileSync('tar', ['-xzf', `test/golden/control/${name}.tar.gz`, `--one-top-level=${saved}`]);
  await store.copies.restore({ file: join(saved, 'backup.jsonl'), by: 'test', reason: '' });
  return async (machine: string, cluster: string) => {
    const where = { files, stateDir: join(saved, 'state', machine), now: () => new Date() };
    const record = await new RecordStore({ ...where, replica: { cluster, member: 'n2' } }).read();
    return record?.migration?.phase;
  };
}

test.each(['952c719', 'd4cdd9c'])('open runs stored by commit %s can still be read', (commit) =>
  withStore(async (store, controlDir) => {
    const phaseOf = await restore(store, controlDir, `open-runs-${commit}`);
    const kindsOf = async (id: string) => (await store.runs.withId(id)).map(({ run }) => run?.kind);
    for (const cluster of ['soaking', 'unapproved', 'paused', 'failed', 'frozen'])
      expect(await kindsOf(`r-${cluster}`), cluster).toEqual(['cluster']);
    expect(await kindsOf('stopped')).toContain('fleet');
    expect((await store.freezes.open()).map(({ cluster }) => cluster)).toContain('frozen');
    expect(await store.schedules.list('default')).toHaveLength(1);
    expect(await phaseOf('m2', 'soaking')).toBe('soak');
    expect(await phaseOf('m1', 'paused')).toBe('soak');
    expect(await phaseOf('m2', 'failed')).toBe('probe');
  }),
);

test('reports stored by commit d4cdd9c can still be read [OPS-27]', () =>
  withStore(async (store, controlDir) => {
    await restore(store, controlDir, 'open-runs-d4cdd9c');
    const reports = await Promise.all(
      ['done', 'r-abandoned'].map((id) => store.reports.withId(id)),
    );
    const read = reports.flat().map((report) => finalReportSchema.parse(report));
    expect(read.map(({ subject, outcome }) => `${subject} ${outcome}`).toSorted()).toEqual([
      'cluster/abandoned abandoned',
      'cluster/done finalized',
      'fleet/done finalized',
    ]);
  }));

test('open signed runs stored by commit d4cdd9c can still be read', () =>
  withStore(async (store, controlDir) => {
    const phaseOf = await restore(store, controlDir, 'signed-runs-d4cdd9c');
    expect(await store.runs.withId('r-signed')).toMatchObject([{ run: { kind: 'cluster' } }]);
    expect(await phaseOf('m2', 'signed')).toBe('soak');
  }));
