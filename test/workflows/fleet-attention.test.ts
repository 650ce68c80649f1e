import { expect, test } from 'vitest';

import { fleetView } from '../../core/view/fleet-view.ts';
import { lastingMs } from '../../core/view/waits.ts';
import { noteStalls } from '../../workflows/fleet/attention.ts';
import { nextAction } from '../../workflows/fleet/next-action.ts';
import { receiveReport } from '../../workflows/fleet/results.ts';
import { packFleet, unpackFleet } from '../../workflows/fleet/state.ts';
import { fleetStatus } from '../../workflows/fleet/status.ts';
import { begin, fleet, nowMs, report } from './fleet-rows.ts';

test('a paused cluster is in the headline and in one notification, across runs [OPS-14]', () => {
  let state = fleet({}, (one) => begin(one, 'soaking'));
  receiveReport(state, report(0, { stage: 'soaking', paused: true }), nowMs);
  for (const [n, notices] of [0, 1, 1].entries()) {
    noteStalls(state, nowMs + n * lastingMs);
    state = unpackFleet(packFleet(state), nowMs);
    expect(state.notices).toHaveLength(notices);
    expect(fleetView({ run: 'running', status: fleetStatus(state, nowMs) })).toMatchObject({
      headline: { state: 'waiting-paused', text: '1 cluster needs attention' },
      next: 'quorumshift fleet resume f',
    });
  }
});

test('a paused fleet notifies once for all its clusters [OPS-14]', () => {
  const state = fleet({}, (one) => begin(one, 'soaking', 'soaking'));
  state.paused = true;
  for (const n of [0, 1])
    receiveReport(state, report(n, { stage: 'soaking', paused: true }), nowMs);
  for (const n of [0, 1, 2]) noteStalls(state, nowMs + n * lastingMs);
  expect(state.notices).toHaveLength(1);
});

test.each([{ deadlineSeconds: 9 }, { skipBlockedAfterSeconds: 9 }])(
  'a cluster that another rollout keeps is skipped under %o [ROLL-7]',
  (policy) => {
    const state = fleet(policy, (one) => {
      for (const member of begin(one, 'foreign')) member.reason = 'another rollout has it';
    });
    noteStalls(state, nowMs);
    expect(nextAction(state, nowMs)).toEqual({ do: 'wait', untilMs: nowMs + 9_000 });
    expect(nextAction(state, nowMs + 9_000)).toEqual({ do: 'give-up', clusters: ['c0'] });
  },
);
