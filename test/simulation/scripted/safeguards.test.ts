/** What a run does by default for a node that is down, and for a group that cannot spare it. */
import { describe, expect, test } from 'vitest';

import { strictTerms, type SiteTerms } from '../../../core/migration/overrides.ts';
import { withSafeguards, type Safeguards } from '../../../core/migration/safeguards.ts';
import { minuteMs, openFleet } from './open-fleet.ts';
import type { ScriptedFleet, Setting } from './scripted-fleet.ts';

/** The terms of a run that 0.16.0 has begun. */
const earlierTerms = withSafeguards(strictTerms, {});

function choosing(chosen: Partial<Safeguards>): SiteTerms {
  return withSafeguards(strictTerms, strictTerms, chosen);
}

async function openWith(terms: SiteTerms, setting: Setting = {}): Promise<ScriptedFleet> {
  const fleet = await openFleet(setting);
  fleet.terms = terms;
  return fleet;
}

/** Breaks the hook until the rollback has begun, as a node does that fails on its target only. */
function breakOnTarget(fleet: ScriptedFleet, hook: string): void {
  fleet.break(`${hook} c1/n1`);
  fleet.beforeTask = (_, { name }) => void (name === 'rollback-stop' && fleet.repair());
}

describe('a node that fails on its target [AVAIL-3]', () => {
  test('by default, a single migration rolls back a node that fails on its target', async () => {
    const fleet = await openWith(strictTerms);
    breakOnTarget(fleet, 'probe');
    expect(await fleet.ends(fleet.migrate('c1/n1'))).toBe('rolled-back');
    expect(fleet.node('c1/n1').isStopped).toBe(false);
    expect(fleet.control.notifications.at(-1)?.text).toMatch(/rolled-back \(.*probe hook/);
  });

  test.each([
    ['with undoFailedStart off', choosing({ undoFailedStart: false })],
    ['of an earlier release', earlierTerms],
  ])('a failed node is not rolled back by a single migration %s', async (_, terms) => {
    const fleet = await openWith(terms);
    breakOnTarget(fleet, 'probe');
    await fleet.waits(fleet.migrate('c1/n1'), 'failed');
    await fleet.pass(20 * minuteMs);
    expect(fleet.did('rollback-stop')).toEqual([]);
  });

  test.each([
    ['cluster', 'no setting', strictTerms, {}, ['c1/n1']],
    ['fleet', 'no setting', strictTerms, {}, ['c1/n1']],
    ['cluster', 'undoFailedStart off', strictTerms, { undoFailedStart: false }, []],
    ['fleet', 'the terms of an earlier release', earlierTerms, {}, []],
  ] as const)('a %s with %s may undo a bad start', async (scope, _, terms, policy, rolledBack) => {
    const fleet = await openWith(terms, policy);
    breakOnTarget(fleet, 'start');
    fleet.rollOut(scope);
    await fleet.pass(10 * minuteMs);
    expect([fleet.did('probe-back'), fleet.did('stop')]).toEqual([rolledBack, ['c1/n1']]);
  });

  test.each([
    ['cluster', 'a start', earlierTerms, []],
    ['fleet', 'a start', earlierTerms, []],
    ['cluster', 'a resume', strictTerms, ['c1/n1']],
    ['fleet', 'a resume', strictTerms, ['c1/n1']],
  ] as const)(
    'a lost %s that is continued by %s keeps its original setting for undoing a failed start [OPS-16]',
    async (scope, by, terms, undone) => {
      const fleet = await openWith(terms, { approval: 'per-cluster' });
      const run = fleet.rollOut(scope);
      await fleet.waits('cluster/c1', 'approval');
      fleet.server.loseAll();
      fleet.terms = strictTerms;
      if (by === 'a start') fleet.rollOut(scope);
      else await fleet.resume(run);
      breakOnTarget(fleet, 'start');
      await fleet.waits('cluster/c1', 'approval');
      await fleet.request('cluster/c1', 'approve');
      await fleet.pass(10 * minuteMs);
      expect([fleet.did('probe-back'), fleet.did('stop')]).toEqual([undone, ['c1/n1']]);
    },
  );
});

test.each([
  ['by default', strictTerms, false],
  ['unless that is switched off', choosing({ rescue: false }), true],
  ['unless an earlier release has begun it', earlierTerms, true],
  ['unless it is paused', strictTerms, true],
])('the node of a lost migration is restarted %s [AVAIL-6]', async (how, terms, staysDown) => {
  const fleet = await openWith(terms);
  const run = fleet.migrate('c1/n1');
  await fleet.after('c1/n1 stop');
  if (how.endsWith('paused')) {
    await fleet.request(run, 'pause');
    await fleet.pass(minuteMs);
  }
  fleet.server.loseAll();
  await fleet.pass(4.5 * minuteMs);
  expect(fleet.node('c1/n1').isStopped).toBe(true);
  await fleet.pass(2 * minuteMs);
  expect(fleet.node('c1/n1').isStopped).toBe(staysDown);
});

test('a single migration stores its safeguards before its soak [OPS-16]', async () => {
  const terms = choosing({ rescue: false });
  const fleet = await openWith(terms);
  const subject = fleet.migrate('c1/n1', { approval: 'manual' });
  await fleet.waits(subject, 'approval');
  const stored = await fleet.during(fleet.control.store.runs.get({ subject, id: 'of-n1' }));
  expect(stored?.run?.site.safeguards).toEqual(terms.safeguards);
});

test.each([
  ['is refused', strictTerms, []],
  ['is stopped with the override', choosing({ smallGroup: true }), ['c1/n1']],
  ['is stopped if an earlier release has begun it', earlierTerms, ['c1/n1']],
])('in a single migration, one of two voters %s [AVAIL-1]', async (_, terms, stopped) => {
  const fleet = await openWith(terms);
  fleet.node('c1/n2').listedAs = null;
  const ended = await fleet.ends(fleet.migrate('c1/n1', { finalize: 'auto' }));
  expect([ended, fleet.did('stop')]).toEqual([stopped[0] ? 'finalized' : 'failed', stopped]);
  const texts = fleet.control.notifications.map(({ text }) => text).join();
  expect(texts.includes('--small-group')).toBe(ended === 'failed');
});
