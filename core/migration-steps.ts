/**
 * The steps of each mode in their order, each beside the compensations that undo it. A step is one
 * retryable activity, and so is a compensation. A step that `follows` (phase-table.ts) is first
 * tried in the previous step's activity. `phases.ts` derives the state machine from these tables,
 * and `activities/step-runner/step-bodies.ts` has the same tables with the steps' code.
 */
import type { phases } from './phase-table.ts';

/**
 * The order in which a rollback runs its mode's compensations (CUT-6). It is not the reverse of the
 * steps: both copies are read before anything is undone, and the target is discarded before the
 * node is pointed back. A rollback before the cutover begins at `discard`.
 */
export const compensationOrder = [
  'rollback-stop',
  'rollback-fence',
  'rollback-stop-again',
  'rollback-look',
  'rollback-digest',
  'rollback-validate',
  'rollback-swap',
  'discard',
  'repoint-back',
  'unfence',
  'replace-back',
  'start-back',
  'probe-back',
] as const;

/** The five parts of a migration, and the end after which no rollback is possible. */
type Part = 'export' | 'bootstrap' | 'dual write' | 'validate' | 'cut over' | 'finalize';

export interface MigrationStep {
  readonly step: keyof typeof phases;
  readonly of: readonly Part[];
  /** Absent if the step changes nothing, and for `finalize`. */
  readonly undo?: readonly (typeof compensationOrder)[number][];
}

/** A storage host serves the node throughout, and writes both copies until finalize. */
const live: readonly MigrationStep[] = [
  { step: 'mirror', of: ['export', 'bootstrap', 'dual write'], undo: ['discard', 'probe-back'] },
  { step: 'validate', of: ['validate'] },
  { step: 'swap', of: ['cut over'], undo: ['rollback-validate', 'rollback-swap'] },
  { step: 'probe', of: ['cut over'] },
  { step: 'soak', of: ['dual write'] },
  { step: 'finalize', of: ['finalize'] },
];

/** The node is down from `stop` to `start`, so nothing has to be written twice. */
const stopped: readonly MigrationStep[] = [
  { step: 'stop', of: ['export'], undo: ['start-back', 'probe-back'] },
  { step: 'fence', of: ['export'], undo: ['unfence'] },
  { step: 'stop-again', of: ['export'], undo: ['start-back'] },
  { step: 'look', of: ['export'] },
  { step: 'copy', of: ['export', 'bootstrap'], undo: ['discard'] },
  { step: 'publish', of: ['bootstrap'], undo: ['discard'] },
  { step: 'validate', of: ['validate'] },
  { step: 'digest-again', of: ['validate'] },
  { step: 'swap', of: ['cut over'], undo: ['rollback-digest', 'rollback-swap'] },
  { step: 'repoint', of: ['cut over'], undo: ['repoint-back'] },
  { step: 'admit', of: ['cut over'], undo: ['rollback-fence', 'rollback-look'] },
  { step: 'start', of: ['cut over'], undo: ['rollback-stop', 'rollback-stop-again'] },
  { step: 'probe', of: ['cut over'] },
  { step: 'soak', of: ['cut over'] },
  { step: 'finalize', of: ['finalize'] },
];

/** The node's program is replaced (ROLL-1), while its storage and the record's primary stay. */
const binary: readonly MigrationStep[] = [
  { step: 'stop', of: ['cut over'], undo: ['start-back', 'probe-back'] },
  { step: 'replace', of: ['cut over'], undo: ['replace-back'] },
  { step: 'start', of: ['cut over'], undo: ['rollback-stop'] },
  { step: 'probe', of: ['cut over'] },
  { step: 'soak', of: ['cut over'] },
  { step: 'finalize', of: ['finalize'] },
];

export const migrationSteps = { live, stopped, binary } as const;
