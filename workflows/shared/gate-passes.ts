/** A person's decision to let a run pass a gate from then on (ROLL-10). */
import { decisionOf, type Decision, type DecisionRequest } from '../../core/decisions/decision.ts';
import { concerning } from '../../core/decisions/ledger.ts';
import { namedGates, type GateNames, type GatePass } from '../../core/gates/gates.ts';
import type { Decided } from './decisions.ts';
import { refuse } from './requests.ts';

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

/**
 * Builds the decision record for the request. Empty if the gate has already been passed, because
 * the first pass stands.
 */
export function passOf(state: Decided, given: PassRequest & DecisionRequest): Decision[] {
  const { gate } = given;
  return isPassed(state, gate) ? [] : [{ ...decisionOf('passed', state.subject, given), gate }];
}

export function isPassed(state: Decided, gate: string): boolean {
  return passesOf(state).passedGates?.some((one) => one.gate === gate) === true;
}

/**
 * The `passedGates` field of a status or a report, which includes the passes of a cluster's fleet.
 */
export function passesOf({ decisions, subject }: Decided): { passedGates?: readonly GatePass[] } {
  const passedGates = concerning(decisions, subject).flatMap(({ gate, by, reason }) =>
    gate === undefined ? [] : { gate, by, reason },
  );
  return passedGates.length === 0 ? {} : { passedGates };
}
