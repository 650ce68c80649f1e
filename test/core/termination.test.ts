/** What a status says about a terminated workflow, and about the nodes of its run [OPS-16]. */
import { expect, test } from 'vitest';

import { recordedFacts } from '../../client/resume/source-facts.ts';
import type { RunAnswers } from '../../core/situation/answers.ts';
import { situationTexts } from '../../core/situation/sentences.ts';
import { situationOf } from '../../core/situation/situation.ts';
import { view } from '../workflows/situations.ts';

const [cluster, member] = ['cluster/kv', 'replica/kv/n2'];
const termination = { by: 'ann@desk', reason: 'it hangs', atMs: 60_000 };
const byAnn = 'was terminated by ann@desk: it hangs (1970-01-01 00:01 UTC)';
const workflow = { run: 'terminated', outcome: null, startedMs: 5, termination } as const;
const ofCluster = { subject: cluster, workflow, stored: { startedMs: 5, endedMs: null } };
const stopped: RunAnswers = {
  subject: member,
  workflow: { run: 'running', outcome: null, startedMs: 5 },
  record: { migration: 'in-transition', isDown: true },
};

function said(subject: string, ...runs: RunAnswers[]): string[] {
  return situationTexts(situationOf({ subject, runs }));
}

test.each([cluster, member])('the status of %s says who terminated the cluster', (name) => {
  expect(said(name, ofCluster, stopped)).toEqual([
    'kv/n2 is down',
    `the workflow of cluster kv ${byAnn}`,
  ]);
});

test('if a cluster and its member were both terminated, the status names who terminated each', () => {
  const own = { ...workflow, termination: { by: 'bob@desk', reason: '' } };
  expect(
    said(cluster, ofCluster, { subject: member, workflow: own, record: { migration: 'open' } }),
  ).toEqual([
    'it has left no node down',
    `its workflow ${byAnn}`,
    'the workflow of kv/n2 was terminated by bob@desk',
  ]);
});

test.each([
  ['nothing', 'nothing shows whether kv/n2 runs'],
  ['node', 'it has left no node down'],
] as const)('after a probe that has seen %s, the status says that %s [SITE-18]', (seen, text) => {
  const replica = { cluster: 'kv', member: 'n2' };
  const soaking = { ...view('soak'), migrationId: 'm1', seen };
  const record = recordedFacts({ replica, host: 'm1', record: soaking }, 'm1');
  expect(said(member, { subject: member, workflow, record })[0]).toBe(text);
});
