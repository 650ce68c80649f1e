/** What the checks of the Raft group have found (check-members.ts). */
import { hasTrait } from '../../../core/raft/programs.ts';
import type { GroupHealth, Refusal } from '../../../core/raft/quorum.ts';

export interface LastCheck extends GroupHealth {
  readonly atMs: number;
  /** {@link progressOf} when the members were queried. */
  readonly progress: string;
}

export class Checks {
  /** The group, as its members answered last. */
  group: LastCheck | null = null;
  /** The reasons against stopping the next member. */
  refusals: readonly Refusal[] = [];
  /** The order in which the pending members begin. */
  order: readonly string[] = [];
  /** Only with `smallGroup`: the most voters that a check has seen. */
  voters?: number;
  /** The other clusters that the agents have reported as sharing a member's process. */
  sharing: readonly string[] = [];
  /** The voters that the group had before the first member began. */
  firstVoters = 0;
  /**
   * Set only if the servers start sealed. The `soakingText` of the last check that found all
   * soaking members in the group (unsealing.ts).
   */
  unsealed?: string;
}

type Whole = { readonly checks: Checks };

/** Keeps what outlasts a check: the group's size, and whether its servers start sealed. */
export function noteGroup({ checks }: Whole, { voters, members }: GroupHealth): void {
  if (voters !== undefined) checks.voters = voters;
  if (members.some(({ raft }) => hasTrait(raft, 'startsSealed'))) checks.unsealed ??= '';
}

export function noteCheck({ checks }: Whole, check: LastCheck, isUntouched: boolean): void {
  checks.group = check;
  const voters = check.members.map(({ raft }) => raft?.members.filter(({ voter }) => voter).length);
  if (isUntouched) checks.firstVoters = Math.max(...voters.map((count) => count ?? 0));
}

export function noteSharing({ checks }: Whole, clusters: readonly string[]): void {
  checks.sharing = [...new Set([...checks.sharing, ...clusters])];
}

export function noteUnsealed({ checks }: Whole, soaking: string): void {
  checks.unsealed = soaking;
}

export function noteOrder({ checks }: Whole, order: readonly string[]): void {
  checks.order = order;
}

export function noteRefusals({ checks }: Whole, refusals: readonly Refusal[]): void {
  checks.refusals = refusals;
}

export function forgetCheck({ checks }: Whole): void {
  checks.group = null;
  checks.refusals = [];
}
