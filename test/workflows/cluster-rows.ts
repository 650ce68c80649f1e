/** What the tables of a cluster's decisions are written with. */
import { expect } from 'vitest';

import type { Member } from '../../workflows/cluster/members.ts';
import { receiveReport } from '../../workflows/cluster/results.ts';
import { memberNamed, type ClusterState } from '../../workflows/cluster/state.ts';
import type { MemberReport } from '../../workflows/messages.ts';
import { edit, nowMs, proof, report } from './situations.ts';

export const waiting = (kind: 'approval' | 'finalize' | 'failed') => {
  return { kind, reason: 'why', remedy: '', sinceMs: nowMs };
};

/** Its migration runs, and has reported so. */
export function reports(
  state: ClusterState,
  member: string,
  more: Partial<MemberReport> = {},
): Member {
  const one = memberNamed(state, member);
  if (one === undefined) throw new Error(`no member ${member}`);
  edit(one).migrationId ??= 'r-s1';
  receiveReport(state, report(member, { seq: nowMs + state.news, ...more }), nowMs);
  return one;
}

export const soaks = { phase: 'soak', waiting: waiting('finalize'), proof } as const;
export const asksToCutOver = { phase: 'swap', waiting: waiting('approval'), proof } as const;
export const asked = { by: 'test', reason: 'a test' };

export const waits = (kind: string, reason = '') => ({
  do: 'wait',
  waiting: expect.objectContaining({ kind, reason: expect.stringContaining(reason) }),
});

export type Row = readonly [string, object, (state: ClusterState) => void, object];

export function change(state: ClusterState, member: string, more: object): void {
  if (state.checks.group === null) return;
  const members = state.checks.group.members.map((one) =>
    one.member === member ? { ...one, ...more } : one,
  );
  edit(state.checks).group = { ...state.checks.group, members };
}
