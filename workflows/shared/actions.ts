/**
 * The pattern for a workflow's actions. An interface says what each kind of action carries.
 * `next-action.ts` decides on one, and a table has the function of the same name, which carries it
 * out.
 */

/** Any action of the interface `Kinds`: `do` names its kind. */
export type ActionOf<Kinds> = {
  readonly [Kind in keyof Kinds]: { readonly do: Kind } & Kinds[Kind];
}[keyof Kinds];

/** @typeParam Run the functions' context: the workflow's state, and the services that it calls */
export type ActionTable<Run, Kinds> = {
  readonly [Kind in keyof Kinds]: (run: Run, given: Kinds[Kind]) => Promise<unknown> | void;
};

export async function carryOut<Run, Kinds, Kind extends keyof Kinds>(
  table: ActionTable<Run, Kinds>,
  run: Run,
  action: { readonly do: Kind } & Kinds[Kind],
): Promise<unknown> {
  return table[action.do](run, action);
}

/** @param untilMs when to decide again, even without a request or report */
export function waitFor<const Reason>(waiting: Reason, untilMs = Infinity) {
  return { do: 'wait', waiting, untilMs } as const;
}

/** The end of the last of these soaks. It is absent if one of them has no known end. */
export function lastEnd(soaks: readonly ({ readonly endsMs?: number } | null | undefined)[]): {
  readonly endsMs?: number;
} {
  const endsMs = Math.max(...soaks.map((one) => one?.endsMs ?? Infinity));
  return Number.isFinite(endsMs) ? { endsMs } : {};
}

interface Shown {
  readonly kind: string;
  readonly reason: string;
  readonly sinceMs: number;
}

/** The start of the current wait if its displayed reason is unchanged, and otherwise now. */
export function waitingSince(
  shown: Shown | null,
  { kind, reason }: Omit<Shown, 'sinceMs'>,
  nowMs: number,
): number {
  return shown?.kind === kind && shown.reason === reason ? shown.sinceMs : nowMs;
}
