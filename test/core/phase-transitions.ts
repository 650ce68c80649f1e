/** Writes out the whole state machine of a release, one line for each position. */
import type * as Phases from '../../core/phases.ts';

const outcomes = ['done', 'held', 'different', 'lost', 'stale'] as const;

export function transitionsOf(machine: typeof Phases): string {
  const positions = (['live', 'stopped', 'binary'] as const).flatMap((mode) =>
    (['forward', 'back'] as const).flatMap((direction) =>
      machine.phaseNames.map((phase) => ({ mode, direction, phase })),
    ),
  );
  return positions.map((position) => `${lineOf(machine, position)}\n`).join('');
}

function lineOf(machine: typeof Phases, position: Required<Phases.Position>): string {
  const next = outcomes.map((outcome) => {
    try {
      return machine.nextPhase(position, outcome);
    } catch {
      return '-';
    }
  });
  return [
    Object.values(position).join(' '),
    `next ${next.join(' ')}`,
    `rollback ${machine.rollbackPlan(position).join(' ')}`,
    `cancel ${machine.forwardStart(position)} ${machine.forwardStart(position, true)}`,
    `reached ${machine.phaseNames.filter((phase) => machine.hasReached(phase, position)).length}`,
    `left ${machine.stepsFrom(position.phase, position.mode).length}`,
  ].join('; ');
}
