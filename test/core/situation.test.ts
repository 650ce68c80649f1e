/** The situation of a tree of runs, from each combination of answers [OPS-16] [AUTH-1]. */
import { expect, test } from 'vitest';

import { acceptedText } from '../../cli/text/request-text.ts';
import { recordedFacts } from '../../client/resume/source-facts.ts';
import { decisionOf, holdOf, type Decision, type Hold } from '../../core/decisions/decision.ts';
import type { Account, RunAnswers, StoredFacts } from '../../core/situation/answers.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import { situationOf } from '../../core/situation/situation.ts';
import { interruptionIn } from '../../core/view/interruption.ts';
import { bareView } from '../../core/view/run-view.ts';
import { view } from '../workflows/situations.ts';
import { decisionBy } from '../workflows/standing.ts';

const [fleet, cluster, member] = ['fleet/prod', 'cluster/kv', 'replica/kv/n2'];
const stop = decisionBy('stopped', fleet, { by: 'ann', reason: 'errors', atMs: 60_000 });
const pauseOf = (subject: string): Hold =>
  decisionBy('paused', subject, { by: 'bob', reason: 'a disk' });
const pause = pauseOf(member);
/** A release before 0.17.0 has passed its fleet's pause on under the fleet's name. */
const passedOn = holdOf({ kind: 'paused', by: fleet, reason: '' }, cluster);
const abandonOf = (subject: string): Decision<'abandoned'> =>
  decisionBy('abandoned', subject, { by: 'eve', reason: 'wrong target' });
const terminated = { run: 'terminated', outcome: null, startedMs: 5 } as const;
const stopped = 'ann stopped fleet prod: errors (1970-01-01 00:01 UTC)';
const isLost = 'Temporal no longer has its workflow';
const calm = 'it has left no node down';
const needs = 'a resume needs the role approve, because';
const unknown = `${needs} the control store does not show that nobody abandoned it`;

function lost(
  subject: string,
  { holds = [], ...more }: Partial<StoredFacts> & Pick<Account, 'holds'> = {},
): RunAnswers {
  return { subject, workflow: null, kept: holds, stored: { startedMs: 5, endedMs: null, ...more } };
}

function running(subject: string, more: Partial<Account> = {}): RunAnswers {
  return { subject, own: { subject, holds: [], ...more } };
}

function part(subject: string, more: Partial<Account> = {}): RunAnswers {
  return { subject, reported: { subject, holds: [], ...more } };
}

function recorded(migration: 'in-transition' | 'open' | 'ended', holds: Hold[] = []): RunAnswers {
  const record = { migration, holds, isDown: migration === 'in-transition' };
  return { subject: member, workflow: null, record };
}

/** In each row, the status is requested for the first run. */
const rows: [string, RunAnswers[], string[], string | null][] = [
  ['a calm run', [running(fleet)], [], null],
  ['an ended run', [lost(fleet, { endedMs: 9, holds: [stop] })], [], null],
  [
    'an adopted member',
    [{ ...recorded('ended'), ...part(member, { abandon: abandonOf(member) }) }],
    [],
    null,
  ],
  [
    'a lost fleet with paused parts',
    [lost(fleet), lost(cluster, { holds: [pauseOf(cluster)] }), recorded('in-transition', [pause])],
    [
      'kv/n2 is down',
      'Temporal no longer has the workflow of fleet prod',
      'bob paused cluster kv: a disk',
      'bob paused kv/n2: a disk',
    ],
    'fleet resume prod --if-interrupted',
  ],
  [
    'a member of an abandoned cluster',
    [recorded('in-transition'), lost(cluster, { abandon: abandonOf(cluster) })],
    [
      'eve abandoned cluster kv: wrong target',
      'kv/n2 is down',
      isLost,
      `${needs} it was abandoned`,
    ],
    `resume kv/n2 --lift ${abandonOf(cluster).id}`,
  ],
  [
    'a cluster that its abandoned fleet has left paused',
    [running(cluster, { holds: [passedOn] }), lost(fleet, { abandon: abandonOf(fleet) })],
    ['eve abandoned fleet prod: wrong target', 'fleet/prod paused it'],
    `cluster resume kv --lift ${passedOn.id}`,
  ],
  [
    'a cluster beside an abandoned one',
    [lost(cluster), lost(fleet), part('cluster/other', { abandon: abandonOf('cluster/other') })],
    [calm, isLost, `${needs} a part of it was abandoned`],
    `cluster resume kv --lift ${abandonOf('cluster/other').id}`,
  ],
  [
    'a lost cluster of a stopped fleet',
    [lost(cluster), running(fleet, { holds: [stop] }), recorded('in-transition')],
    ['kv/n2 is down', 'Temporal no longer has the workflow of cluster kv', stopped],
    `fleet resume prod --lift ${stop.id}`,
  ],
  [
    'a paused cluster of a lost and stopped fleet',
    [running(cluster, { holds: [pauseOf(cluster), stop] }), lost(fleet, { holds: [stop] })],
    ['no workflow runs for fleet prod', stopped, 'bob paused it: a disk'],
    'fleet resume prod --if-interrupted',
  ],
  [
    'a cluster that its fleet starts again',
    [lost(cluster), running(fleet)],
    [calm, isLost, 'cluster kv continues automatically'],
    null,
  ],
  [
    'a cluster that was terminated twice',
    [
      running(fleet),
      { ...lost(cluster), ...part(cluster, { hasFailed: true }), workflow: terminated },
    ],
    ['no workflow runs for cluster kv'],
    'cluster resume kv --if-interrupted',
  ],
  [
    'a paused member in a failed cluster',
    [running(fleet), part(cluster, { hasFailed: true }), part(member, { holds: [pause] })],
    ['bob paused kv/n2: a disk'],
    `resume kv/n2 --lift ${pause.id}`,
  ],
  [
    'a failed member that is paused itself',
    [running(cluster), part(member, { hasFailed: true, holds: [pause] })],
    ['bob paused kv/n2: a disk'],
    `resume kv/n2 --lift ${pause.id}`,
  ],
  [
    'a finalized run with a later start in the store',
    [{ ...lost(cluster), workflow: { run: 'completed', outcome: 'finalized', startedMs: 1 } }],
    [],
    null,
  ],
  [
    'a rolled-back run whose later start Temporal has lost',
    [{ ...lost(cluster), workflow: { run: 'completed', outcome: 'rolled-back', startedMs: 1 } }],
    [calm, isLost],
    'cluster resume kv --if-interrupted',
  ],
  [
    'a pause beside a failure',
    [running(fleet), part('cluster/k', { hasFailed: true }), part(member, { holds: [pause] })],
    ['bob paused kv/n2: a disk'],
    'fleet resume prod --lift none',
  ],
  [
    'a pause that its fleet has forgotten, which the cluster ends by itself',
    [running(cluster, { holds: [passedOn] }), running(fleet)],
    [],
    null,
  ],
  [
    'a store that is down',
    [{ subject: fleet, workflow: terminated, stored: 'silent' }],
    [
      'fleet prod could not be checked',
      'its workflow was terminated',
      'the control store does not answer, so a pause or a stop may be missing here',
      unknown,
    ],
    'fleet resume prod --if-interrupted',
  ],
  [
    'a restored store and a silent agent',
    [lost(cluster, { isRestored: true }), { subject: member, workflow: null, record: 'silent' }],
    [
      'kv/n2 could not be checked',
      'Temporal no longer has the workflow of cluster kv',
      'the control store was restored or lacks this run, so it may have forgotten a pause or a stop, a rollback, a skip, an abandon, an approval, a finalize or the time of a soak',
      unknown,
    ],
    'cluster resume kv --if-interrupted',
  ],
  [
    'a pause on a machine that is silent',
    [lost(cluster), { ...part(member, { holds: [pause] }), workflow: null, record: 'silent' }],
    [
      'kv/n2 could not be checked',
      'Temporal no longer has the workflow of cluster kv',
      'bob paused kv/n2: a disk',
    ],
    'cluster resume kv --if-interrupted',
  ],
  [
    'a node that somebody has started',
    [
      {
        ...running(member, { isDown: true, start: 'repeated' }),
        record: { migration: 'in-transition', isDown: false },
      },
    ],
    [],
    null,
  ],
  [
    'an abandon that a later workflow has undone',
    [
      {
        ...lost(cluster, { abandon: { ...abandonOf(cluster), atMs: 4 } }),
        workflow: { ...terminated, run: 'running' },
      },
    ],
    [],
    null,
  ],
];

test.each(rows)('the status of %s has the expected text and advice', (_name, runs, texts, next) => {
  const situation = situationOf({ subject: runs[0]?.subject ?? '', runs });
  expect(situationTexts(situation)).toEqual(texts);
  expect(situation.next?.command ?? null).toBe(next && `quorumshift ${next}`);
});

test('a repeated request gets the same decision id, and a new request with the same text gets another', () => {
  const idOf = (operationId: string, atMs: number): string =>
    decisionOf('stopped', fleet, { by: 'ann', operationId, atMs }).id;
  expect(idOf('o1', 2)).toBe(idOf('o1', 1));
  expect(idOf('o2', 1)).not.toBe(idOf('o1', 1));
});

test.each([
  ['copy', undefined, 'in-transition', true],
  ['copy', true, 'in-transition', true],
  ['start-back', true, 'in-transition', false],
  ['probe', false, 'in-transition', true],
  ['soak', undefined, 'open', false],
] as const)(
  'a record in phase %s (process running: %s) tells whether the node is down',
  (phase, hasProcess, migration, isDown) => {
    const placed = { replica: { cluster: 'kv', member: 'n2' }, host: 'm1', record: view(phase) };
    const given = { ...placed, ...(hasProcess !== undefined && { hasProcess }) };
    expect(recordedFacts(given, 'm1')).toEqual({ migration, isDown });
  },
);

test.each([
  [true, false],
  [undefined, true],
])(
  'after a failed stop, a node counts as down unless its process runs (process running: %s)',
  (hasProcess, isDown) => {
    const record = { ...view('discard'), isUnstopped: true };
    const placed = { replica: { cluster: 'kv', member: 'n2' }, host: 'm1', record };
    const given = { ...placed, ...(hasProcess && { hasProcess }) };
    expect(recordedFacts(given, 'm1')).toMatchObject({ isDown });
  },
);

test('an interrupted run offers a resume, unless its running fleet will continue it', () => {
  const offered = (...runs: RunAnswers[]): unknown => {
    const situation = situationOf({ subject: cluster, runs });
    const interruption = interruptionIn(situation, 'lost');
    return bareView({ run: 'other', status: null, situation, interruption }).actions;
  };
  expect(offered(lost(cluster))).toEqual(['resume']);
  expect(offered(lost(cluster), running(fleet))).toEqual([]);
});

test.each([
  [null, 'accepted'],
  ['nothing', 'changed nothing, because that was done already'],
  ['resumed', 'accepted\nit retries what failed; no pause was lifted'],
] as const)('a request with the result %s prints what was done', (did, text) => {
  const resumed = did && { did, lifted: [], holds: [], down: [], unchecked: [], store: null };
  expect(acceptedText({ fresh: true, ...(resumed && { resumed }) })).toBe(text);
});

test('a resume that an emergency stop blocks reports that nothing changed, and names the stop', () => {
  const holds = [{ subject: fleet, kind: 'stopped', id: 'a', by: 'ann', reason: 'fire' }] as const;
  const nodes = { down: [], unchecked: [] };
  const resumed = { did: 'nothing', lifted: [], holds, ...nodes, store: null } as const;
  expect(acceptedText({ fresh: false, resumed })).toMatch(/^changed nothing\nstill stopped: ann /);
});
