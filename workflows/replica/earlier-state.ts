/** Converts the state that a migration's workflow of an earlier release has handed over. Pure. */
import type { BindingView } from '../../activities/contract.ts';
import type { Ownership } from './ownership.ts';
import type { MachineState, NodeState, ReplicaState } from './state.ts';

/** Before 0.12.0. A run continues as new only before it has failed. */
export interface FirstReplicaState extends Omit<ReplicaState, 'version' | 'machine' | 'node'> {
  readonly version: 1;
  readonly hasFailed: false;
  readonly node?: NodeState;
  readonly machine: Omit<MachineState, 'ownership'> & {
    readonly ownership: 'none' | 'owned' | 'contested';
    /** Absent until the record is read. */
    readonly found?: BindingView | null;
  };
}

export function presentReplicaState(given: ReplicaState | FirstReplicaState): ReplicaState {
  if (given.version !== 1) return given;
  const { hasFailed: _hasFailed, node = {}, ...kept } = given;
  const { found, ...machine } = given.machine;
  const isContested = machine.ownership === 'contested';
  let ownership: Ownership;
  if (machine.ownership === 'owned') ownership = { is: 'owned' };
  else if (found === undefined) ownership = { is: 'unread', isContested };
  else ownership = { is: 'read', isContested, found };
  return { ...kept, version: 2, node, machine: { ...machine, ownership } };
}
