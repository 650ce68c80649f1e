/** A run's situation when its sources disagree, or some are missing [OPS-16]. */
import { expect, test } from 'vitest';

import { withLiveAccounts } from '../../client/resume/source-facts.ts';
import { holdOf, type Hold } from '../../core/decisions/decision.ts';
import {
  causeOf,
  type Account,
  type Cause,
  type RunAnswers,
} from '../../core/situation/answers.ts';
import { resumedTexts, situationTexts } from '../../core/situation/sentences.ts';
import { situationOf } from '../../core/situation/situation.ts';
import { decisionBy } from '../workflows/standing.ts';

const [fleet, cluster, member] = ['fleet/prod', 'cluster/kv', 'replica/kv/n2'];
const sibling = 'replica/kv/n1';
const abandon = decisionBy('abandoned', cluster, { by: 'eve', reason: '' });
const terminated = { run: 'terminated', outcome: null, startedMs: 5 } as const;
const rolledBack = { run: 'completed', outcome: 'rolled-back', startedMs: 5 } as const;
const open = { startedMs: 5, endedMs: null };
const pause = (by: string, subject = cluster): Hold =>
  decisionBy('paused', subject, { by, reason: '' });
/** A release before 0.17.0 has passed a rollout's pause on under that rollout's name. */
const passedOn = (by: string): Hold => holdOf({ kind: 'paused', by, reason: '' }, '');
const erased: RunAnswers = {
  subject: member,
  workflow: { ...rolledBack, outcome: 'abandoned' },
  record: { migration: 'unbegun' },
  stored: { ...open, endedMs: 9 },
  kept: [decisionBy('rolled-back', member, { by: 'eve', reason: '' })],
};

test.each<[RunAnswers, Cause | null]>([
  [erased, null],
  [{ ...erased, kept: [] }, 'abandoned'],
  [{ ...erased, stored: open }, 'abandoned'],
  [{ ...erased, record: 'silent' }, 'abandoned'],
  [{ ...erased, workflow: terminated }, 'terminated'],
  [{ subject: member, workflow: { ...terminated, run: 'failed' } }, null],
  [
    {
      subject: member,
      workflow: null,
      reported: { subject: member, abandon: { ...abandon, subject: member } },
      record: { migration: 'unbegun' },
    },
    'abandoned',
  ],
  [{ subject: member, workflow: null, stored: open }, 'lost'],
  [{ subject: member, workflow: null, stored: { ...open, endedMs: 9 } }, null],
  [{ subject: cluster, workflow: null }, null],
  [{ subject: cluster, workflow: terminated, stored: { ...open, endedMs: 4 } }, 'terminated'],
  [{ subject: cluster, workflow: terminated, stored: { ...open, endedMs: 5 } }, null],
  [{ subject: cluster, workflow: rolledBack, stored: open }, null],
])('the run %j has the cause of interruption %s', (run, cause) => {
  expect(causeOf(run)).toBe(cause);
});

function running(subject: string, more: Partial<Account> = {}): RunAnswers {
  return { subject, own: { subject, holds: [], ...more } };
}

function failed(subject: string, ...holds: Hold[]): RunAnswers {
  return { subject, reported: { subject, holds, hasFailed: true } };
}

const lostCluster: RunAnswers = { subject: cluster, workflow: null, stored: open };
const record = { migration: 'in-transition' } as const;
const lostMember: RunAnswers = { ...failed(member), workflow: null, record };
const needs = 'a resume needs the role approve, because';
const noMember = 'no workflow runs for kv/n2';

test.each<[string, string, RunAnswers[], string[], string | null]>([
  [
    'an abandon is shown without a next command while its workflow is still recording it',
    cluster,
    [
      {
        ...running(cluster, { abandon: { ...abandon, atMs: 5 } }),
        workflow: { ...terminated, run: 'running' },
      },
    ],
    ['eve abandoned it (1970-01-01 00:00 UTC)'],
    null,
  ],
  [
    'a running member of an abandoned cluster gets no advice to undo the abandon',
    member,
    [
      { ...running(member), record },
      { ...lostCluster, stored: { ...open, abandon } },
    ],
    ['eve abandoned cluster kv'],
    null,
  ],
  [
    'a pause that a fleet has left on a cluster and its member needs no resume',
    member,
    [
      running(member, { holds: [passedOn(cluster)] }),
      running(cluster, { holds: [passedOn(fleet)] }),
      running(fleet),
    ],
    [],
    null,
  ],
  [
    'a member without a workflow is resumed directly if its cluster’s rollout has ended',
    cluster,
    [{ subject: cluster, workflow: rolledBack }, { ...lostMember, stored: open }, failed(sibling)],
    [noMember],
    'resume kv/n2 --if-interrupted',
  ],
  [
    'a paused cluster with a failed member and one without a workflow is advised to lift the pause',
    fleet,
    [running(fleet), running(cluster, { holds: [pause('bob')] }), lostMember, failed(sibling)],
    [noMember, 'bob paused cluster kv'],
    `cluster resume kv --lift ${pause('bob').id}`,
  ],
  [
    'a member without a workflow is resumed before a sibling that has failed and is paused',
    cluster,
    [running(cluster), { ...lostMember, stored: open }, failed(sibling, pause('bob', sibling))],
    [noMember, 'bob paused kv/n1'],
    'resume kv/n2 --if-interrupted',
  ],
  [
    'a member that no source knows still shows its cluster’s pause',
    member,
    [running(cluster, { holds: [pause('bob')] })],
    ['bob paused cluster kv'],
    `cluster resume kv --lift ${pause('bob').id}`,
  ],
  [
    'if a run is reported twice, only the first report counts',
    member,
    [running(member), running(member, { holds: [pause('bob', member)] })],
    [],
    null,
  ],
  [
    'a member that has not begun is not shown as interrupted when its cluster is',
    member,
    [{ subject: member, workflow: null, record: { migration: 'unbegun' } }, lostCluster],
    ['no workflow runs for cluster kv'],
    null,
  ],
  [
    'a terminated cluster that the control store lacks needs the role approve to resume',
    cluster,
    [{ subject: cluster, workflow: terminated, stored: null }],
    [
      'cluster kv could not be checked',
      'its workflow was terminated',
      'the control store was restored or lacks this run, so it may have forgotten a pause or a stop, a rollback, a skip, an abandon, an approval, a finalize or the time of a soak',
      `${needs} the control store does not show that nobody abandoned it`,
    ],
    'cluster resume kv --if-interrupted',
  ],
  [
    'a hold is shown once, although both the store and a report have it [OPS-20]',
    cluster,
    [
      {
        ...lostCluster,
        reported: { subject: cluster, holds: [pause('bob')] },
        kept: [{ ...pause('bob'), kind: 'stopped', id: 's' }, pause('ann'), pause('bob')],
      },
    ],
    [
      'it has left no node down',
      'Temporal no longer has its workflow',
      'bob stopped it',
      'ann paused it',
      'bob paused it',
    ],
    'cluster resume kv --if-interrupted',
  ],
])('%s', (_name, subject, runs, texts, next) => {
  const situation = situationOf({ subject, runs });
  expect(situationTexts(situation)).toEqual(texts);
  expect(situation.next?.command ?? null).toBe(next && `quorumshift ${next}`);
});

test('the answer to a resume names the abandon that it undid and the pause that it lifted', () => {
  const lifted = [
    { ...abandon, kind: 'abandoned', subject: cluster, id: 'a' },
    { ...pause('bob'), subject: member, id: 'b' },
  ] as const;
  const rest = { holds: [], down: [], unchecked: [], store: null };
  expect(resumedTexts({ did: 'resumed', lifted, ...rest }, 'accepted')).toEqual([
    'accepted',
    'undone: eve abandoned cluster kv',
    'lifted: bob paused kv/n2',
  ]);
});

test('a status says that a run was abandoned even if its list of holds is omitted', () => {
  const runs = [{ ...lostCluster, stored: { ...open, abandon } }];
  expect(situationTexts({ ...situationOf({ subject: cluster, runs }), holds: [] })).toEqual([
    'it has left no node down',
    'it was abandoned',
    `${needs} it was abandoned`,
  ]);
});

test('a cluster’s request to query a member’s machine is kept even if that migration answers', () => {
  const own = { subject: 'replica/kv/n1', holds: [], isDown: false };
  const status = { accounts: [{ subject: own.subject, ask: 'm1' }] };
  const migrations = [{ run: 'running', status: { accounts: [own] } }];
  expect(withLiveAccounts({ run: 'running', status, migrations })).toEqual([{ ...own, ask: 'm1' }]);
});

test('a cluster’s pause that only a member’s machine has yet is shown as the cluster’s', () => {
  const hold = pause('ann');
  const runs = [{ subject: cluster }, { subject: member, record: { ...record, holds: [hold] } }];
  expect(situationOf({ subject: member, runs })).toMatchObject({
    holds: [{ id: hold.id, subject: cluster }],
    next: { subject: cluster },
  });
});
