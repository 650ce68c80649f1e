/**
 * What 952c719 had stored while seven clusters soaked, awaited an approval, or were paused, failed,
 * frozen or stopped with their fleet. `test/histories/952c719/open-*` has the histories of that
 * moment.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { withStore } from './open-store.ts';

test('the backup and the records of runs that 952c719 left open can still be read', () =>
  withStore(async (store, controlDir) => {
    const saved = join(controlDir, 'saved');
    const archive = 'test/golden/control/open-runs-952c719.tar.gz';
    execFileSync('tar', ['-xzf', archive, `--one-top-level=${saved}`]);
    await store.copies.restore({ file: join(saved, 'backup.jsonl'), by: 'test', reason: '' });

    const kindsOf = async (id: string) => (await store.runs.withId(id)).map(({ run }) => run?.kind);
    for (const cluster of ['soaking', 'unapproved', 'paused', 'failed', 'frozen'])
      expect(await kindsOf(`r-${cluster}`), cluster).toEqual(['cluster']);
    expect(await kindsOf('stopped')).toContain('fleet');
    expect(await store.freezes.open()).toMatchObject([{ cluster: 'frozen' }]);
    expect(await store.schedules.list('default')).toHaveLength(1);

    const phaseOf = async (machine: string, cluster: string) => {
      const where = { files, stateDir: join(saved, 'state', machine), now: () => new Date() };
      const record = await new RecordStore({ ...where, replica: { cluster, member: 'n2' } }).read();
      return record?.migration?.phase;
    };
    expect(await phaseOf('m2', 'soaking')).toBe('soak');
    expect(await phaseOf('m1', 'paused')).toBe('soak');
    expect(await phaseOf('m2', 'failed')).toBe('probe');
  }));
