import { expect, test } from 'vitest';

import { ownSituation } from '../../../core/situation/situation.ts';
import { whyRequestWaits } from '../../../core/view/request-wait.ts';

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
  'the request %s %s under the hold "%s" has this reason to wait: %s [OPS-25]',
  ([kind, request, hold, why]) => {
    const holds = hold === 'paused' || hold === 'stopped' ? [{ kind: hold, ...author }] : [];
    const run = {
      summary: { waiting: null, mode: 'stopped' },
      situation: ownSituation([{ subject: subjects[kind], holds }]),
      freezes: hold === 'frozen' ? [freeze] : [],
    };
    expect(whyRequestWaits(run, { kind, request, nowMs: 1 })).toEqual(why);
  },
);
