/** Puts the cluster of situations.ts into the states that tests of several subjects begin from. */
import type { Member } from '../../workflows/cluster/members.ts';
import { memberNamed, type ClusterState } from '../../workflows/cluster/state.ts';
import type { RolloutWaiting } from '../../workflows/messages.ts';
import { reports, soaks } from './cluster-rows.ts';
import { edit, names, nowMs, uris } from './situations.ts';

export type Setup = (state: ClusterState) => unknown;

export const fleetId = 'fleet/f';
export const operation = { by: 'test', operationId: 'o1' };
export const finalized = { phase: 'ended', outcome: 'finalized' } as const;
export const refusal = {
  reason: 'no member was finalized',
  remedy: 'repair it',
  code: 'unexpected',
  sinceMs: nowMs,
  atMs: nowMs,
  repeatsFor: null,
} as const;

export function specOf(member: string) {
  return { member, host: member, agentId: null, raftId: member, source: uris, target: uris };
}

export function memberOf(state: ClusterState, name: string): Member {
  const member = memberNamed(state, name);
  if (member === undefined) throw new Error(`no member ${name}`);
  return member;
}

export function stagesOf({ members }: ClusterState): string {
  return members.map(({ stage }) => stage).join(' ');
}

export function allSoak(state: ClusterState): void {
  for (const name of names) reports(state, name, soaks);
}

export function inFleet(state: ClusterState): void {
  edit(state.fleet).coordinator = fleetId;
}

/** Every record is read, and the rollout waits for the reports of the earlier migrations. */
export function finding(state: ClusterState): void {
  edit(state.stages).lifecycle = { is: 'finding', hasAsked: true, away: [] };
  edit(state.stages).preflight = { is: 'due' };
}

export function shows(state: ClusterState, kind: RolloutWaiting['kind']): void {
  edit(state).waiting = { kind, reason: 'why', remedy: 'what', sinceMs: nowMs };
}

/** The whole decision to wait. */
export function wait(kind: string, reason: string, remedy: string, untilMs = Infinity): object {
  return { do: 'wait', waiting: { kind, reason, remedy }, untilMs };
}
