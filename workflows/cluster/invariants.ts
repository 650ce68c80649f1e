/** The possible combinations of a cluster rollout's stages and members. */
import type { Invariants } from '../shared/invariants.ts';
import { areFound } from './parts/stages.ts';
import { membersAt, type ClusterState } from './state.ts';

export const clusterInvariants: Invariants<ClusterState> = {
  'a rollout is unread exactly while it lacks its input': ({ stages, rollout }) =>
    (stages.lifecycle.is === 'unread') === (rollout === null),
  'an unread rollout has no members and no orders': ({ stages, members, orders }) =>
    stages.lifecycle.is !== 'unread' || members.length + orders.length === 0,
  'a rollback reaches the members exactly when they are found': (state) =>
    state.stages.direction.is === 'forward' ||
    (state.stages.direction.is === 'back-once-found') !== areFound(state),
  'no preflight runs before the members are found': (state) =>
    state.stages.preflight.is === 'due' || areFound(state),
  // Failed members are exempt, because a failure from before the machine had a record is restored
  // without its migration.
  'a member that moves or soaks has a migration': (state) =>
    membersAt(state, 'moving', 'soaking').every((one) => one.migrationId !== null),
  'a member’s report is of its present migration': ({ members }) =>
    members.every(
      ({ migrationId, report }) =>
        migrationId === null || report === null || report.migrationId === migrationId,
    ),
  'a soaking member has a position among the cutovers': (state) =>
    membersAt(state, 'soaking').every(({ movedAs }) => movedAs !== null),
  'no two members have the same position': ({ members }) => {
    const positions = members.flatMap(({ movedAs }) => movedAs || []);
    return new Set(positions).size === positions.length;
  },
  'a pending member is neither finalized nor rolled back': (state) =>
    membersAt(state, 'pending').every(
      ({ ordered, back }) => ordered.final === null && back === null,
    ),
  'a member whose rollback was cancelled has no order to roll back': ({ members }) =>
    members.every(({ turn, back }) => turn.is !== 'cancelled' || back === null),
};
