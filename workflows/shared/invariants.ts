/**
 * What holds of a workflow's state at each decision, by its description. The simulator checks it.
 * A workflow does not, because a failed workflow task would leave a stopped node down.
 */
export type Invariants<State> = Readonly<Record<string, (state: State) => boolean>>;

export function brokenInvariants<State>(invariants: Invariants<State>, state: State): string[] {
  return Object.entries(invariants).flatMap(([text, holds]) => (holds(state) ? [] : text));
}
