/**
 * The state machine of a replica's migration. A phase names the step that is to be done next, and
 * the binding record holds it. The compensations follow from the phase, so they are durable before
 * the step has any effect.
 *
 * `migration-steps.ts` has the order in which steps and compensations run if each succeeds. This
 * file adds the turns. A failed validation leads to `discard`, and so to the rollback.
 *
 * A stopped replica:
 *
 *     a process still holds files:       look → stop-again
 *     a copy changed during a wait:      swap → discard, or in a reversal → copy
 *     the target was written to:         rollback-digest → copy → … → probe → ended
 *       (a reversal, which copies the target back into a fresh instance)
 *     a rollback finds a copy damaged:   → rollback-fence → … → rollback-digest decides again
 *     a rollback is cancelled:           → repoint → …
 *     a reversal is cancelled:           forward-digest → forward-restore → repoint → …
 *       but the target has changed:      forward-digest → copy, and the reversal continues
 *
 * A live replica, which its storage host migrates (host/mirror/live-mirror.ts):
 *
 *     the proof is too old:              swap → validate
 *     the mirror was detached:           validate, swap → mirror
 *     periodically during the soak:      soak → soak-validate → soak
 *     the source is lost, or differs:    rollback-validate → mirror → validate → swap → discard → …
 */
import { compensationOrder, migrationSteps, type MigrationStep } from './migration-steps.ts';
import { phases, type PhaseDefinition } from './phase-table.ts';

export { phases };

/**
 * Forward: towards the target. Back: a reversal that moves the target's state to a fresh source.
 */
export type Direction = 'forward' | 'back';

/**
 * Whether a storage host serves the replica throughout, the replica is stopped, or only its program
 * is replaced.
 */
export type MigrationMode = 'live' | 'stopped' | 'binary';

/** A migration's current position in the state machine. */
export interface Position {
  readonly phase: Phase;
  readonly direction: Direction;
  /** Absent in data from before there were other modes, and then means stopped. */
  readonly mode?: MigrationMode;
}

export const firstPhase = { live: 'mirror', stopped: 'stop', binary: 'stop' } as const;

export type Phase = keyof typeof phases;

/** Phases that are steps of the machine: each is one activity. */
export type StepPhase = Exclude<Phase, 'soak' | 'ended'>;

type Successors = Partial<Record<Phase, Phase>>;

/** Links a mode's steps, its compensations, and a side path that leads back into the steps. */
function successors(steps: readonly MigrationStep[], sidePath: readonly Phase[] = []): Successors {
  const undone = steps.flatMap(({ undo = [] }) => undo);
  const paths: (readonly Phase[])[] = [
    [...steps.map(({ step }) => step), 'ended'],
    [...compensationOrder.filter((phase) => undone.includes(phase)), 'ended'],
    sidePath,
  ];
  return Object.fromEntries(
    paths.flatMap((path) => path.slice(0, -1).map((phase, i) => [phase, path[i + 1]])),
  );
}

const following: Readonly<Record<MigrationMode, Successors>> = {
  live: successors(migrationSteps.live, ['soak-validate', 'soak']),
  stopped: successors(migrationSteps.stopped, ['forward-digest', 'forward-restore', 'repoint']),
  binary: successors(migrationSteps.binary),
};

/** How a step ended, if that affects the next phase. */
export type StepOutcome =
  | 'done'
  /** look: a process still holds files. */
  | 'held'
  /** The validations, the digests, and a stopped replica's swap: states differ. */
  | 'different'
  /**
   * Live, validate and the swaps: the mirror failed and was detached (DUAL-8). Stopped, in a
   * rollback: the copy that the step relies on is damaged or gone (CUT-11). Stopped, swap: the
   * target is ahead of its proof.
   */
  | 'lost'
  /**
   * Live, the swaps: the proof does not cover what was written since (EQ-5). Stopped,
   * rollback-digest: a fence is no longer at its path.
   */
  | 'stale';

/**
 * The phase after `phase`. A reversal that ended its probe has no soak, because it is a rollback. A
 * copy that turns out different is discarded. In the forward direction that starts the rollback,
 * and in a reversal the copy is repeated.
 */
export function nextPhase({ phase, direction, mode }: Position, outcome: StepOutcome): Phase {
  if (outcome === 'held') return phase === 'look' ? 'stop-again' : 'rollback-stop-again';
  if (mode === 'live') return nextLive(phase, direction, outcome);
  if (mode === 'binary') return following.binary[phase] ?? none(phase);
  if (outcome === 'lost' || outcome === 'stale') return 'rollback-fence';
  if (outcome === 'different') {
    return phase === 'rollback-digest' || direction === 'back' ? 'copy' : 'discard';
  }
  if (phase === 'probe' && direction === 'back') return 'ended';
  return following.stopped[phase] ?? none(phase);
}

function nextLive(phase: Phase, direction: Direction, outcome: StepOutcome): Phase {
  if (outcome === 'stale') return phase === 'rollback-swap' ? 'rollback-validate' : 'validate';
  if (phase === 'soak-validate') return 'soak';
  if (outcome === 'lost') return phase === 'rollback-swap' ? 'rollback-validate' : 'mirror';
  if (outcome === 'different') {
    return phase === 'rollback-validate' || direction === 'back' ? 'mirror' : 'discard';
  }
  if (phase === 'swap' && direction === 'back') return 'discard';
  return following.live[phase] ?? none(phase);
}

/** The steps from `phase` to the end if each succeeds. */
export function stepsFrom(phase: Phase, mode: MigrationMode): readonly Phase[] {
  const steps: Phase[] = [];
  for (let next: Phase | undefined = phase; next !== undefined && next !== 'ended';) {
    steps.push(next);
    next = following[mode][next];
  }
  return steps;
}

function none(phase: Phase): never {
  throw new Error(`no phase follows ${phase}`);
}

/** Where a rollback requested now begins; null when it is refused or already in progress. */
export function rollbackStart({ phase, direction, mode }: Position): Phase | null {
  if (direction === 'back') return null;
  const { rollback }: PhaseDefinition = phases[phase];
  if (rollback === undefined) return null;
  if (mode === 'binary') return 'rollback-stop';
  return rollback === 'rollback-stop' && mode === 'live' ? 'rollback-validate' : rollback;
}

/** Whether nothing has run on the target, or with the new program, yet. */
export function isBeforeCutover(position: Position): boolean {
  const { rollback }: PhaseDefinition = phases[position.phase];
  const isBefore = rollback === 'discard' || position.phase === 'replace';
  return isBefore && rollbackStart(position) !== null;
}

/**
 * Where a cancelled rollback continues; null when that is refused. It is possible while the target
 * is the primary of a stopped replica: until `rollback-swap`, or the swap of a reversal.
 * @param isOnTarget whether the record names the target as the primary
 */
export function forwardStart(
  { phase, direction, mode = 'stopped' }: Position,
  isOnTarget = false,
): Phase | null {
  if (mode !== 'stopped') return null;
  const { rollback, isCancellable }: PhaseDefinition = phases[phase];
  if (direction === 'forward') return isOnTarget && isCancellable ? 'repoint' : null;
  return rollback === 'discard' ? 'forward-digest' : null;
}

/** The steps that a rollback requested now runs, in order; empty when it is refused. */
export function rollbackPlan(position: Position): readonly Phase[] {
  const start = rollbackStart(position);
  return start === null ? [] : stepsFrom(start, position.mode ?? 'stopped');
}

/**
 * Whether a step of `phase` may begin if the record says `stands`. During the soak, `finalize` and
 * `soak-validate` may begin at any time.
 */
export function mayBegin(phase: Phase, stands: Phase): boolean {
  const inSoak = stands === 'soak' || stands === 'soak-validate';
  return phase === stands || (inSoak && (phase === 'finalize' || phase === 'soak-validate'));
}

/** Whether a migration at `position` has reached or passed `phase`. */
export function hasReached(phase: Phase, position: Position): boolean {
  const follows = following[position.mode ?? 'stopped'];
  for (let next: Phase | undefined = phase; next !== undefined; next = follows[next]) {
    if (next === position.phase) return true;
  }
  return false;
}

/** Whether a replica at this position is in transition: it has changed, and is not yet verified. */
export function isInTransition(phase: Phase | null): boolean {
  return phase !== null && phases[phase].node !== 'settled';
}

/** Whether the node is down, or is being stopped or started. */
export function isNodeStopped(mode: MigrationMode, phase: Phase | null): boolean {
  return mode !== 'live' && isInTransition(phase);
}

/** Whether the migration has stopped the node, and has not started it again. */
export function isNodeDown(mode: MigrationMode, phase: Phase | null): boolean {
  return mode !== 'live' && phase !== null && phases[phase].node === 'down';
}

/** Whether the step starts the node, or waits for it to serve. */
export function isStartPhase(phase: Phase | null): phase is StepPhase {
  return phase === 'start' || phase === 'probe' || phase === 'start-back' || phase === 'probe-back';
}

/** Whether the node may be running. A start hook that has failed may have started it. */
export function mayServe(mode: MigrationMode, phase: Phase | null): boolean {
  return !isNodeDown(mode, phase) || phase === 'start';
}

export function phaseDescription(phase: Phase, direction: Direction = 'forward'): string {
  const { says, saysBack = says }: PhaseDefinition = phases[phase];
  return direction === 'back' ? saysBack : says;
}

export function isStepPhase(phase: Phase): phase is StepPhase {
  return phases[phase].kind !== 'wait';
}

export const phaseNames = Object.keys(phases) as readonly Phase[];

export function isPhase(text: string): text is Phase {
  return Object.hasOwn(phases, text);
}
