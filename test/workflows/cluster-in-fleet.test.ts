/** What a cluster's rollout leaves to its fleet, and when it lets the fleet go on without it. */
import { expect, test } from 'vitest';

import { toGiveUp } from '../../workflows/cluster/blocked.ts';
import { nextAction } from '../../workflows/cluster/next-action.ts';
import { noteWait } from '../../workflows/cluster/parts/early-end.ts';
import { membershipName } from '../../workflows/cluster/state.ts';
import { reports, soaks, waits } from './cluster-rows.ts';
import { cluster, edit, names, nowMs } from './situations.ts';

test.each([
  ['health', [], 'give-up'],
  ['health', ['n2'], 'go on'],
  ['approval', [], 'go on'],
  ['window', [], 'go on'],
] as const)('after a long wait for %s, with %j migrated: %s [ROLL-7]', (kind, moved, result) => {
  const state = cluster({ skipBlockedAfterSeconds: 60 });
  for (const name of moved) reports(state, name, soaks);
  noteWait(state, { kind, reason: 'why', remedy: '' }, nowMs);
  expect(toGiveUp(state, nowMs + 59_999)).toBeNull();
  expect(toGiveUp(state, nowMs + 60_000)?.do ?? 'go on').toBe(result);
});

test('under finalize per-wave, a soaked cluster keeps its sources while it has a fleet', () => {
  const state = cluster({ finalize: 'per-wave' });
  for (const name of names) reports(state, name, soaks);
  expect(nextAction(state, nowMs)).toEqual({ do: 'end-soak' });
  edit(state.fleet).coordinator = 'fleet/f';
  expect(nextAction(state, nowMs)).toMatchObject(waits('finalize'));
});

test('no member of a signed fleet begins before the cluster has its part of the order', () => {
  const state = cluster();
  Object.assign(state.request, { rollout: { kind: 'snapshot', cluster: 'kv', snapshot: 's' } });
  edit(state).signed = {};
  expect(nextAction(state, nowMs)).toMatchObject(waits('member', 'signed order'));
  edit(state).signed = { [membershipName]: 'its part' };
  expect(nextAction(state, nowMs)).toEqual({ do: 'begin', member: 'n2' });
});
