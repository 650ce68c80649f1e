/** The facts of each phase, in every mode that has it. `migration-steps.ts` has their order. */

export interface PhaseDefinition {
  /** The description that an operator reads. */
  readonly says: string;
  /** The description in a reversal, where source and target have changed roles. */
  readonly saysBack?: string;
  /** Whether the step runs a hook, moves bulk data, or changes names and records only. */
  readonly kind: 'hook' | 'bulk' | 'change' | 'wait';
  /**
   * The node's condition while the record names the phase. `stopping`: the node may still serve,
   * and the step stops it. `started`: the node is not verified yet. `settled`: the node is not in
   * transition. A live migration stops no node, so only `settled` has a meaning there.
   */
  readonly node: 'stopping' | 'down' | 'started' | 'settled';
  /** Where a rollback requested now begins; absent where it is refused or already in progress. */
  readonly rollback?: 'discard' | 'rollback-stop';
  /**
   * Marks a step of a rollback that can be cancelled, because before it the target is still the
   * primary, and unchanged.
   */
  readonly isCancellable?: true;
  /** The step may read a whole copy before it gives up the other one (CUT-7, CUT-11, CUT-17). */
  readonly readsFirst?: true;
  /**
   * The step is usually quick, and needs no decision, so it shares the previous step's activity.
   */
  readonly follows?: true;
}

const beforeSwap = { rollback: 'discard' } as const;
const afterSwap = { rollback: 'rollback-stop' } as const;

export const phases = {
  stop: { says: 'stop the replica', kind: 'hook', node: 'stopping', ...beforeSwap },
  fence: {
    says: 'fence the source and reserve the target',
    kind: 'change',
    node: 'down',
    follows: true,
    ...beforeSwap,
  },
  'stop-again': { says: 'stop the replica again', kind: 'hook', node: 'down', ...beforeSwap },
  look: {
    says: 'look for processes that hold the source',
    kind: 'change',
    node: 'down',
    follows: true,
    ...beforeSwap,
  },
  mirror: {
    says: 'bootstrap the mirror and begin dual write',
    saysBack: 'roll back: bootstrap a new source and begin dual write',
    kind: 'bulk',
    node: 'started',
    ...beforeSwap,
  },
  copy: {
    says: 'copy the source into a staging directory at the target',
    saysBack: 'roll back: copy the target back into a staging directory at the source',
    kind: 'bulk',
    node: 'down',
    ...beforeSwap,
  },
  publish: {
    says: 'publish the target under its parked name',
    saysBack: 'roll back: publish the new source under its parked name',
    kind: 'change',
    node: 'down',
    follows: true,
    ...beforeSwap,
  },
  validate: {
    says: 'validate: read back and compare both',
    saysBack: 'roll back: read back and compare both',
    kind: 'bulk',
    node: 'down',
    ...beforeSwap,
  },
  'digest-again': {
    says: 'digest the source again',
    saysBack: 'roll back: digest the target again',
    kind: 'bulk',
    node: 'down',
    follows: true,
    ...beforeSwap,
  },
  swap: {
    says: 'cut over: make the target the primary',
    saysBack: 'roll back: make the new source the primary',
    kind: 'change',
    node: 'down',
    readsFirst: true,
    ...beforeSwap,
  },
  repoint: {
    says: 'repoint the replica to the target',
    saysBack: 'roll back: repoint the replica to the source',
    kind: 'hook',
    node: 'down',
    ...afterSwap,
  },
  admit: {
    says: 'move the target to its path',
    saysBack: 'roll back: move the new source to its path',
    kind: 'change',
    node: 'down',
    follows: true,
    readsFirst: true,
    ...afterSwap,
  },
  replace: { says: "replace the replica's program", kind: 'hook', node: 'down', ...afterSwap },
  start: {
    says: 'start the replica on the target',
    saysBack: 'roll back: start the replica on the source',
    kind: 'hook',
    node: 'down',
    ...afterSwap,
  },
  probe: {
    says: 'probe the replica on the target',
    saysBack: 'roll back: probe the replica on the source',
    kind: 'hook',
    node: 'started',
    ...afterSwap,
  },
  soak: {
    says: 'soak: the target is the primary, and the source is kept',
    kind: 'wait',
    node: 'settled',
    ...afterSwap,
  },
  'soak-validate': {
    says: 'soak: read back and compare both again',
    kind: 'bulk',
    node: 'settled',
    ...afterSwap,
  },
  finalize: {
    says: 'finalize: make the change permanent',
    kind: 'change',
    node: 'settled',
    readsFirst: true,
  },
  'rollback-stop': {
    says: 'roll back: stop the replica',
    kind: 'hook',
    node: 'stopping',
    isCancellable: true,
  },
  'rollback-fence': {
    says: 'roll back: fence the target',
    kind: 'change',
    node: 'down',
    isCancellable: true,
  },
  'rollback-stop-again': {
    says: 'roll back: stop the replica again',
    kind: 'hook',
    node: 'down',
    isCancellable: true,
  },
  'rollback-look': {
    says: 'roll back: look for processes that hold the target',
    kind: 'change',
    node: 'down',
    isCancellable: true,
  },
  'rollback-validate': {
    says: 'roll back: read back and compare both',
    kind: 'bulk',
    node: 'started',
  },
  'rollback-digest': {
    says: 'roll back: read the target and the source',
    kind: 'bulk',
    node: 'down',
    isCancellable: true,
  },
  'rollback-swap': {
    says: 'roll back: make the source the primary again',
    kind: 'change',
    node: 'down',
    isCancellable: true,
  },
  discard: {
    says: 'roll back: discard the target',
    kind: 'change',
    node: 'down',
    readsFirst: true,
  },
  'repoint-back': {
    says: 'roll back: repoint the replica to the source',
    kind: 'hook',
    node: 'down',
  },
  unfence: {
    says: 'roll back: unfence the source',
    kind: 'change',
    node: 'down',
    readsFirst: true,
  },
  'replace-back': { says: 'roll back: restore the previous program', kind: 'hook', node: 'down' },
  'start-back': { says: 'roll back: start the replica on the source', kind: 'hook', node: 'down' },
  'probe-back': {
    says: 'roll back: probe the replica on the source',
    kind: 'hook',
    node: 'started',
  },
  'forward-digest': { says: 'cancel rollback: digest the target', kind: 'bulk', node: 'down' },
  'forward-restore': {
    says: 'cancel rollback: discard what was copied back',
    kind: 'change',
    node: 'down',
  },
  ended: { says: 'ended', kind: 'wait', node: 'settled' },
} as const satisfies Record<string, PhaseDefinition>;
