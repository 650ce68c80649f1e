import { expect, test } from 'vitest';

import { addOverrides } from '../../core/migration/overrides.ts';
import { neededBytes, shortage } from '../../core/migration/space-budget.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { clusterRequests } from '../../workflows/cluster/requests.ts';
import { spaceEvent, watchingSpace } from '../../workflows/replica/space-watch.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { reports, soaks, waiting, waits } from './cluster-rows.ts';
import { cluster, edit, migration, nowMs, view } from './situations.ts';

const mib = 2 ** 20;
const lowSpace = { reason: 'the disk is low', mayTrim: true };

test.each([
  [590, 692],
  [50_000, 1075],
  [0, 102],
])('with %i MiB of free pages, a budget needs %i MiB [SPACE-4]', (pages, needed) => {
  const copies = { copyBytes: 31 * mib, copyBackBytes: 20 * mib, reserveBytes: 32 * mib };
  const budget = { ...copies, freePageBytes: pages * mib, freeBytes: needed * mib };
  expect([shortage(budget), neededBytes(budget)]).toEqual([null, needed * mib]);
  expect(shortage({ ...budget, freeBytes: needed * mib - 1 })).toContain('until finalize');
});

test('a rollout begins no member while the disk of another is low [SPACE-6]', () => {
  const soaking = (more: object) =>
    cluster({}, (state) => {
      reports(state, 'n2', { ...soaks, ...more });
      edit(state.checks).order = ['n3', 'n1'];
    });
  expect(nextAction(soaking({}), nowMs)).toMatchObject({ do: 'begin' });
  const state = soaking({ lowSpace });
  expect(nextAction(state, nowMs)).toMatchObject(waits('health', 'on n2 the disk is low'));
  clusterRequests.allow.apply(state, { allow: ['trim-source'], by: 'test', operationId: '1' });
  expect(state.orders).toMatchObject([{ to: 'n2', order: { order: 'allow' } }]);
});

test('a low disk is notified and watched, and trimmed once for each request [SPACE-6]', () => {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
  Object.assign(state, { view: view('soak'), waiting: waiting('failed') });
  state.machine.ownership = { is: 'owned' };
  state.space = { low: lowSpace, checkedMs: nowMs };
  const next = (atMs = nowMs) => watchingSpace(state, { do: 'wait', waiting: state.waiting }, atMs);
  expect(spaceEvent(state)?.text).toMatch(/--allow trim-source.*finalize kv\/n1/);
  expect(next()).toMatchObject({ do: 'wait', untilMs: nowMs + 10_000 });
  expect(next(nowMs + 10_000).do).toBe('watch-space');
  edit(state.controls).site = addOverrides(state.controls, ['trim-source']);
  expect(next().do).toBe('watch-space');
  state.space.failedTrim = { reason: 'a link', resumes: 0 };
  expect([next().do, spaceEvent(state)?.text]).toEqual(['wait', expect.stringContaining('a link')]);
  edit(state.controls).resumes += 1;
  expect(next().do).toBe('watch-space');
});
