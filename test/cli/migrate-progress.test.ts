/** What `migrate` says while it runs. */
import { expect, test } from 'vitest';

import { progressEvents, type Progress } from '../../cli/migrate/text/progress-text.ts';
import type { Condition, MemberRecord } from '../../remote/contract.ts';

type Seen = Partial<Omit<MemberRecord, 'condition'>> & { readonly condition?: Partial<Condition> };

function eventsOf(seen: readonly Seen[], more: Partial<Progress> = {}): string {
  const members = seen.map((_, i) => ({ member: `n${i + 1}`, host: `h${i + 1}` }));
  const usual = { kind: 'up', role: 'follower', hasLeader: true, voters: 3, problem: null };
  const records = seen.map((one, i) => ({
    ...members[i],
    state: 'open',
    phase: null,
    warnings: [],
    ...one,
    condition: { ...usual, ...one.condition },
  }));
  const job = { rollout: { members }, addresses: {} };
  const progress = { job, records, report: null, unreachable: [], problems: [], ...more };
  return progressEvents(progress as unknown as Progress)
    .map(({ text }) => text)
    .join('\n');
}

test.for([
  ['up', '2 of 2 voters up'],
  ['down', '1 of 2 voters up'],
] as const)('a server that is leaving is no voter, beside one that is %s', ([kind, text]) => {
  const conditions = [{}, { kind }, { role: 'unknown' }] as const;
  const seen = conditions.map((one) => ({ condition: { ...one, voters: 2 } }));
  expect(eventsOf(seen)).toContain(text);
});

test('a long step is named with its unit, after 30 s and then once a minute', () => {
  const lineAt = (seconds: number) =>
    /^waiting: .*/m.exec(eventsOf([{ phase: 'start', stepMs: seconds * 1000, unit: 'u loops' }]));
  const lines = [29, 30, 89, 90].map((seconds) => lineAt(seconds)?.[0].replace(/.*" for /, ''));
  expect(lines).toEqual([undefined, ...[30, 30, 90].map((one) => `over ${one} s; u loops`)]);
});

test('finalize is announced before the control plane has answered', () => {
  expect(eventsOf([{ phase: 'soak' }], { isFinalizing: true })).toContain('checked and finalized');
});
