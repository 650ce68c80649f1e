/**
 * Conditions that a workflow's state meets at each decision, keyed by their descriptions. Only the
 * simulator checks them, because a failed workflow task would leave a stopped node down.
 */
export type Invariants<State> = Readonly<Record<string, (state: State) => boolean>>;

export function brokenInvariants<State>(invariants: Invariants<State>, state: State): string[] {
  return Object.entries(invariants).flatMap(([text, holds]) => (holds(state) ? [] : text));
}
