/** What the page concludes about a request that was queued, or that timed out [OPS-20]. */
import { expect, test } from 'vitest';

import { decisionOf, type Hold } from '../../../core/decisions/decision.ts';
import { situationOf } from '../../../core/situation/situation.ts';
import { hasTakenEffect, queuedState, type KnownRun } from '../../../core/view/pending-request.ts';

const subject = 'fleet/prod';
const pause = decisionOf('paused', subject, { operationId: '1', by: 'ann', reason: 'a disk' });
const stop = decisionOf('stopped', subject, { operationId: '2', by: 'bob', reason: 'errors' });

function silent(holds: Hold[], down: string[] = []): KnownRun {
  const situation = situationOf({ subject, runs: [{ subject, own: { subject, holds } }] });
  return { allowed: holds.length > 0 ? ['resume'] : [], situation: { ...situation, down } };
}

function running(holds: Hold[], down: string[] = []): KnownRun {
  return { ...silent(holds, down), workflow: 'answers' };
}

test.each<[string, object, KnownRun, string]>([
  ['only the store has it', {}, silent([stop]), 'queued'],
  ['the workflow has only another hold', {}, running([pause]), 'queued'],
  ['a workflow that was paused already has it', {}, running([pause, stop]), 'settled'],
  ['it was lifted', { wasSeen: true }, running([]), 'settled'],
  ['the run has ended', {}, { allowed: [], workflow: 'ended' }, 'settled'],
  ['no node needs it on its machine', { isOnMachines: false }, running([stop]), 'settled'],
  ['a node is down', { isOnMachines: false }, running([stop], ['kv/n2']), 'unconfirmed'],
])('the page derives the state of a queued stop when %s', (_name, more, known, state) => {
  const hold = { id: stop.id, isOnMachines: true, wasSeen: false, ...more };
  expect(queuedState(hold, known)).toBe(state);
});

test('a resume counts as effective once the workflow answers without the holds that it named', () => {
  const sent = { action: 'resume', reason: '', form: { lift: [pause.id] } };
  const after = [running([pause]), silent([]), running([]), running([stop])];
  const effects = after.map((now) => hasTakenEffect(sent, running([pause]), now));
  expect(effects).toEqual([false, false, true, true]);
});

test('a stop request counts as effective only if a new stop with the same reason appears', () => {
  const effect = (reason: string, before: Hold[]) =>
    hasTakenEffect({ action: 'stop', reason }, running(before), running([stop]));
  expect([effect('errors', []), effect('another', []), effect('errors', [stop])]).toEqual([
    true,
    false,
    false,
  ]);
});
