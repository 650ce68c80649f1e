import { expect, test } from 'vitest';

import { ownSituation } from '../../../core/situation/situation.ts';
import { whyRequestWaits, type HeldRun } from '../../../core/view/request-wait.ts';
import { decisionBy } from '../../workflows/standing.ts';

const author = { by: 'ann', reason: '' };
const freeze = {
  id: 'f',
  ...author,
  cluster: 'kv',
  labels: null,
  createdMs: 0,
  fromMs: null,
  untilMs: null,
};
const subjects = { replica: 'replica/kv/n1', cluster: 'cluster/kv', fleet: 'fleet/prod' };

test.for([
  ['cluster', 'approve', 'nothing', null],
  ['cluster', 'approve', 'frozen', 'the cluster is frozen'],
  ['cluster', 'resume', 'frozen', 'the cluster is frozen'],
  ['cluster', 'complete', 'frozen', null],
  ['cluster', 'approve', 'paused', 'the rollout is paused'],
  ['cluster', 'resume', 'paused', null],
  ['cluster', 'rollback', 'paused', null],
  ['fleet', 'rollback', 'stopped', 'the fleet is stopped'],
  ['fleet', 'approve', 'frozen', null],
  ['replica', 'approve', 'frozen', null],
  ['replica', 'rollback', 'paused', expect.stringContaining('the migration is paused')],
] as const)(
  'a %s’s %s request under the hold "%s" waits for this reason: %s [OPS-25]',
  ([kind, request, hold, why]) => {
    const holds = hold === 'paused' || hold === 'stopped' ? [decisionBy(hold, subjects[kind])] : [];
    const run = {
      summary: { waiting: null, mode: 'stopped' },
      situation: ownSituation([{ subject: subjects[kind], holds }]),
      freezes: hold === 'frozen' ? [freeze] : [],
    };
    expect(whyRequestWaits(run, { kind, request, nowMs: 1 })).toEqual(why);
  },
);

test.for([
  ['replica', 'cluster/kv', 'paused', 'the rollout is paused'],
  ['cluster', 'replica/kv/n1', 'paused', null],
  ['cluster', 'cluster/kv', 'abandoned', null],
] as const)(
  'a %s’s approval, while %s is %s, waits for this reason: %s [OPS-25]',
  ([kind, subject, hold, why]) => {
    const holds = [{ id: 'h', subject, kind: hold, ...author }];
    const situation = { ...ownSituation([{ subject: subjects[kind] }]), holds };
    const run = { summary: { waiting: null }, situation } as HeldRun;
    expect(whyRequestWaits(run, { kind, request: 'approve', nowMs: 1 })).toBe(why);
  },
);

test('a closed window delays the approval of a live replica, but not its throttle [OPS-25]', () => {
  const run = { summary: { waiting: { kind: 'window' }, mode: 'live' } } as HeldRun;
  const why = (request: string) => whyRequestWaits(run, { kind: 'replica', request, nowMs: 1 });
  expect([why('approve'), why('throttle')]).toEqual(['no maintenance window is open', null]);
  const frozen = { summary: { waiting: null, mode: 'live' }, freezes: [freeze] };
  expect(whyRequestWaits(frozen, { kind: 'replica', request: 'approve', nowMs: 1 })).toBe(
    'the cluster is frozen',
  );
});
