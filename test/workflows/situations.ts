/** Starting states for the tests of decisions: a cluster of three, and messages to a workflow. */
import type { BindingView } from '../../activities/contract.ts';
import type { StandingKind } from '../../core/decisions/decision.ts';
import type { Phase } from '../../core/phases.ts';
import type { RaftView } from '../../core/raft/raft-view.ts';
import { clusterRolloutSchema } from '../../schemas/cluster-rollout.ts';
import { migrationInputSchema, type MigrationInput } from '../../schemas/migration.ts';
import { ClusterState, progressOf } from '../../workflows/cluster/state.ts';
import type { LeaseRequest, MemberReport } from '../../workflows/messages.ts';
import type { Deciding } from '../../workflows/shared/decisions.ts';
import { stand } from './standing.ts';

export const nowMs = 10_000_000;
export const names = ['n1', 'n2', 'n3'];
export const uris = { log: 'local:///a/log', meta: 'local:///a/meta', snapshot: '' };
export const proof = { digest: 'd', generation: 3 };

/** Lets a test set up a part of a state that only its owner may change. */
export function edit<Part>(part: Part): { -readonly [Field in keyof Part]: Part[Field] } {
  return part;
}

export function raft(member: string, leader = 'n1'): RaftView {
  return {
    role: member === leader ? 'leader' : 'follower',
    term: '3',
    leader,
    commitIndex: '10',
    appliedIndex: '10',
    lastIndex: '10',
    members: names.map((raftId) => ({ raftId, voter: true })),
    changePending: false,
  };
}

/** The input of a migration whose source and target are the same. */
export function migration(policy: object = {}): MigrationInput {
  return migrationInputSchema.parse({
    contractVersion: 1,
    migrationId: 'm1',
    replica: { cluster: 'kv', member: 'n1' },
    host: 'm1',
    source: uris,
    target: uris,
    policy,
    requestedBy: 'test',
  });
}

/** A cluster whose members are known and checked; n1 leads. */
export function cluster(
  policy: object = {},
  more: (state: ClusterState) => void = () => {},
): ClusterState {
  const input = clusterRolloutSchema.parse({
    contractVersion: 1,
    rolloutId: 'r',
    cluster: 'kv',
    members: names.map((member) => ({
      member,
      host: member,
      agentId: null,
      raftId: member,
      source: uris,
      target: uris,
    })),
    policy: { target: 'rocksdb:///{member}', ...policy },
    requestedBy: 'test',
  });
  const state = new ClusterState({ rollout: { kind: 'given', input }, coordinator: null }, nowMs);
  edit(state.storing).stage = 'stored';
  edit(state.stages).lifecycle = { is: 'migrating' };
  edit(state.stages).preflight = { is: 'passed' };
  edit(state.checks).order = ['n2', 'n3', 'n1'];
  const seen = names.map((member) => {
    return { member, raftId: member, raft: raft(member), problem: null, halfWay: null };
  });
  edit(state.checks).group = { members: seen, maxLagEntries: 1000, atMs: nowMs, progress: '' };
  more(state);
  const { group } = state.checks;
  if (group) edit(state.checks).group = { ...group, progress: group.progress || progressOf(state) };
  return state;
}

export function report(member: string, more: Partial<MemberReport> = {}): MemberReport {
  return {
    member,
    migrationId: 'r-s1',
    seq: 1,
    phase: 'copy',
    rollingBack: false,
    waiting: null,
    proof: null,
    soakProblem: null,
    outcome: null,
    reason: null,
    failed: false,
    ...more,
  };
}

/** The binding record of a replica in the migration m1. */
export function view(phase: Phase, more: Partial<BindingView> = {}): BindingView {
  return {
    lease: 1,
    generation: 3,
    migrationId: 'm1',
    phase,
    direction: 'forward',
    mode: 'stopped',
    step: 4,
    proof,
    primary: { log: uris.log, parkedTag: null },
    rollingBack: false,
    ...more,
  };
}

/** A migration requests its lock. */
export function request(member: string, more: Partial<LeaseRequest> = {}): LeaseRequest {
  return {
    requestId: `${member}/1`,
    holder: `replica/kv/${member}`,
    migrationId: 'm1',
    replica: { cluster: 'kv', member },
    host: 'm1',
    agentId: '',
    standalone: false,
    ...more,
  };
}

type Owners = 'controls' | 'decided' | 'trouble' | 'steps' | 'queue' | 'waves' | 'tally';
type Together<Parts> = (Parts extends unknown ? (part: Parts) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;

/** The fields of a migration's or a fleet's state, together with those of its parts. */
export type Fields<State> = Partial<State & Together<State[Owners & keyof State]>> & {
  /** The kinds of decisions that are in force for the run itself. */
  readonly stands?: readonly StandingKind[];
};

/** Sets each field in the part of the state that has it. */
export function withFields<State extends Deciding>(
  state: State,
  { stands = [], ...fields }: Fields<State>,
): State {
  for (const kind of stands) stand(state, kind);
  const { controls, decided, trouble, steps, queue, waves, tally } = state as object as Record<
    Owners,
    object
  >;
  const parts = [controls, decided, trouble, steps, queue, waves, tally];
  for (const [name, value] of Object.entries(fields))
    Object.assign(parts.find((part) => part && name in part) ?? state, { [name]: value });
  return state;
}
