/** The steps that an agent or storage host older than the previous release may run [OPS-24]. */
import { expect, test } from 'vitest';

import { requireRelease } from '../../activities/steps/live/host-release.ts';
import { previousRelease } from '../../core/ids.ts';
import { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import type { ReplicaAction } from '../../workflows/replica/action.ts';
import { noteRelease, unlessOutdated } from '../../workflows/replica/earlier-agent.ts';
import { ReplicaState } from '../../workflows/replica/state.ts';
import { migration, view } from './situations.ts';

function given(version: string | undefined, record: ReplicaState['view'], action: ReplicaAction) {
  const state = new ReplicaState({ input: migration(), inputDigest: '' }, 0);
  state.view = record;
  const nowMs = Date.now();
  noteRelease(state, version);
  return unlessOutdated(state, action, nowMs);
}

const live = { mode: 'live' } as const;

test.for([
  ['a new migration', null, { do: 'preflight' }],
  ['a finalize', view('soak'), { do: 'step', phase: 'finalize' }],
  ['a live cutover', view('swap', live), { do: 'step', phase: 'swap' }],
] as const)('%s waits until an outdated agent is upgraded', ([, record, action]) => {
  for (const version of ['0.15.0', undefined])
    expect(given(version, record, action)).toMatchObject({ waiting: { kind: 'upgrade' } });
  expect(given(previousRelease, record, action)).toBe(action);
});

test.for([
  ['a stopped node’s cutover', view('swap'), { do: 'step', phase: 'swap' }],
  ['a stop that may have begun', view('stop'), { do: 'step', phase: 'stop' }],
  ['a rollback', view('soak'), { do: 'change-direction', to: 'rollback' }],
  ['a live rollback', view('swap', { ...live, rollingBack: true }), { do: 'step', phase: 'swap' }],
  ['a finalize that has begun', view('finalize'), { do: 'step', phase: 'finalize' }],
] as const)('%s runs even on an outdated agent', ([, record, action]) => {
  for (const version of ['0.1.0', undefined]) expect(given(version, record, action)).toBe(action);
});

test('a storage host that serves a replica but reports no pause counters must be upgraded', () => {
  const served = ReplicaStatus.decode(new Uint8Array());
  expect(() => requireRelease(served)).toThrow('must be upgraded');
  const pauses = { since: '', totals: [] };
  for (const other of [{ pauses }, { withProcess: true }, { refusal: 'it is fenced' }])
    expect(() => requireRelease({ ...served, ...other })).not.toThrow();
});
