/**
 * The phases of a replica's migration and the legal transitions between them.
 *
 * A phase names the step that is to be done next; the binding record holds it. What a rollback
 * would do follows from the phase, so it is durable before the step has any effect. Its steps undo
 * the others in the order that CUT-6 demands.
 *
 * A stopped replica:
 *
 *     stop → fence → stop-again ⇄ look → copy → publish → validate → digest-again
 *          → SWAP → repoint → admit → start → probe → soak → finalize → ended
 *
 *     rollback before the swap:
 *       discard → repoint-back → unfence → start-back → probe-back → ended
 *     rollback after the swap:
 *       rollback-stop → rollback-fence → rollback-stop-again ⇄ rollback-look → rollback-digest
 *         equal to the proof:  → rollback-swap → discard → repoint-back → … → ended
 *         written to since:    → copy → … → swap → … → probe → ended, in a fresh instance
 *
 *     a step of a rollback finds the copy that it relies on damaged or gone:
 *       → rollback-fence → … → rollback-digest, which decides again
 *
 *     forward again, before rollback-swap:  → repoint → admit → start → probe → soak
 *     forward again, before a reversal's swap:
 *       forward-digest → forward-restore → repoint → admit → start → probe → soak
 *         changed since it was fenced:  → copy → …, the reversal continues
 *
 * A live replica, which its storage host migrates (host/mirror/live-mirror.ts):
 *
 *     mirror → validate → SWAP → probe → soak → finalize → ended
 *       the proof no longer covers what was written:  swap → validate
 *       the mirror has failed and was detached:       validate, swap → mirror
 *       periodically during the soak:                 soak → soak-validate → soak
 *
 *     rollback before the swap:   discard → probe-back → ended
 *     rollback after the swap:    rollback-validate → rollback-swap → discard → probe-back → ended
 *       the source has failed and was detached, or differs:
 *         → mirror → validate → swap → discard → …, back into a fresh instance at its paths
 *
 * A replica whose program is replaced (ROLL-1), while its storage and the record's primary stay:
 *
 *     stop → replace → start → probe → soak → finalize → ended
 *     rollback:  rollback-stop → replace-back → start-back → probe-back → ended
 */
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

const stopped: Partial<Record<Phase, Phase>> = {
  stop: 'fence',
  fence: 'stop-again',
  'stop-again': 'look',
  look: 'copy',
  copy: 'publish',
  publish: 'validate',
  validate: 'digest-again',
  'digest-again': 'swap',
  swap: 'repoint',
  repoint: 'admit',
  admit: 'start',
  start: 'probe',
  probe: 'soak',
  soak: 'finalize',
  finalize: 'ended',
  'rollback-stop': 'rollback-fence',
  'rollback-fence': 'rollback-stop-again',
  'rollback-stop-again': 'rollback-look',
  'rollback-look': 'rollback-digest',
  'rollback-digest': 'rollback-swap',
  'rollback-swap': 'discard',
  discard: 'repoint-back',
  'repoint-back': 'unfence',
  unfence: 'start-back',
  'start-back': 'probe-back',
  'probe-back': 'ended',
  'forward-digest': 'forward-restore',
  'forward-restore': 'repoint',
};

const live: Partial<Record<Phase, Phase>> = {
  mirror: 'validate',
  validate: 'swap',
  swap: 'probe',
  probe: 'soak',
  soak: 'finalize',
  'soak-validate': 'soak',
  finalize: 'ended',
  'rollback-validate': 'rollback-swap',
  'rollback-swap': 'discard',
  discard: 'probe-back',
  'probe-back': 'ended',
};

const binary: Partial<Record<Phase, Phase>> = {
  stop: 'replace',
  replace: 'start',
  start: 'probe',
  probe: 'soak',
  soak: 'finalize',
  finalize: 'ended',
  'rollback-stop': 'replace-back',
  'replace-back': 'start-back',
  'start-back': 'probe-back',
  'probe-back': 'ended',
};

const following = { live, stopped, binary } as const;

/** How a step ended, if that affects the next phase. */
export type StepOutcome =
  | 'done'
  /** look: a process still holds files. */
  | 'held'
  /** validate, digest-again, rollback-digest, rollback-validate, forward-digest: states differ. */
  | 'different'
  /**
   * Live, validate and the swaps: the mirror failed and was detached (DUAL-8). Stopped, in a
   * rollback: the copy that the step relies on is damaged or gone (CUT-11).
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
  if (mode === 'binary') return binary[phase] ?? none(phase);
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
