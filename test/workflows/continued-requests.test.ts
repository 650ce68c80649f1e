/** Which stored requests a migration's new workflow continues, field by field [OPS-16]. */
import { describe, expect, test } from 'vitest';

import type { BindingView } from '../../activities/contract.ts';
import { continueEarlier } from '../../workflows/replica/checkpoint.ts';
import { afterOwn } from '../../workflows/replica/results.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { migration, nowMs, proof, view } from './situations.ts';

type Earlier = NonNullable<ReplicaState['earlier']>;

const ann = { by: 'ann', reason: 'asked' };
const record = { generation: 3, lease: 1, step: 4 };

/** @param found the record as the new workflow has found it */
function continued(earlier: Earlier, found: BindingView): ReplicaState {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, nowMs);
  afterOwn(state, { view: { ...found, lease: found.lease + 1 }, control: null }, nowMs);
  state.earlier = { record, ...earlier };
  continueEarlier(state, found);
  return state;
}

describe.for<[string, Earlier, (state: ReplicaState) => boolean]>([
  ['a finalize', { complete: ann }, ({ decided }) => decided.complete !== null],
  ['an unhealthy finalize', { mayBeUnhealthy: true }, ({ soak }) => soak.mayBeUnhealthy === true],
  [
    'the time of a soak',
    { soak: { startedMs: 5, watchedMs: nowMs, unwatchedMs: 0 } },
    ({ soak }) => soak.startedMs === 5,
  ],
])('%s', ([, earlier, isKept]) => {
  test('a new workflow keeps the stored soak data in the same soak, even after more leases and steps', () => {
    expect(isKept(continued(earlier, view('soak')))).toBe(true);
    expect(isKept(continued(earlier, view('soak', { lease: 7, step: 9 })))).toBe(true);
  });

  test('a new workflow drops the stored soak data if another cutover has happened since', () => {
    expect(isKept(continued(earlier, view('soak', { generation: 4 })))).toBe(false);
  });

  test.for(['probe', 'rollback-stop'] as const)('a resume in %s drops the soak data', (phase) => {
    expect(isKept(continued(earlier, view(phase)))).toBe(false);
  });
});

test.for<[Partial<BindingView>, boolean]>([
  [{}, true],
  [{ lease: 2 }, false],
  [{ step: 5 }, false],
])('after the record change %j, an accepted loss is kept: %s', ([changed, isKept]) => {
  const acceptance = { ...ann, loss: 'target-lost' } as const;
  const { decided } = continued({ acceptance }, view('rollback-digest', changed));
  expect(decided.acceptance).toEqual(isKept ? acceptance : null);
});

test.for<[Partial<typeof proof>, boolean]>([
  [{}, true],
  [{ digest: 'another' }, false],
  [{ generation: 4 }, false],
])('after the proof change %j, a stored approval is kept: %s', ([changed, isKept]) => {
  const approval = { by: 'ann', ...proof, untilMs: Infinity };
  const { decided } = continued({ approval }, view('swap', { proof: { ...proof, ...changed } }));
  expect(decided.approval).toEqual(isKept ? approval : null);
});
