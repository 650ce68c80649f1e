/** A person's decision to let a run pass a gate from then on (ROLL-10). */
import { namedGates, type GateNames, type GatePass } from '../../core/gates/gates.ts';
import { refuse } from './requests.ts';

export interface Passing {
  passedGates: readonly GatePass[];
}

/** The payload of the update `passGate`. */
export type PassRequest = Pick<GatePass, 'gate' | 'reason'>;

export function requireGate(subject: string, names: GateNames | undefined, gate: string): void {
  const named = namedGates(names).map((one) => one.gate);
  if (named.includes(gate)) return;
  refuse('rollout.illegal-action', {
    action: `pass the gate "${gate}" of`,
    subject,
    required: 'the run must have that gate',
    actual: `it has ${named.join(', ') || 'none'}`,
  });
}

/** The first pass of a gate stands. */
export function addPasses(state: Passing, passes: readonly GatePass[] = []): void {
  for (const { gate, by, reason } of passes)
    if (!isPassed(state, gate)) state.passedGates = [...state.passedGates, { gate, by, reason }];
}

export function isPassed({ passedGates }: Readonly<Passing>, gate: string): boolean {
  return passedGates.some((one) => one.gate === gate);
}

/** The field of a checkpoint or a status. */
export function passesOf({ passedGates }: Readonly<Passing>): {
  passedGates?: readonly GatePass[];
} {
  return passedGates.length === 0 ? {} : { passedGates };
}
