/** The questions that a run asks the team's own systems, and their answers (ROLL-10). Pure. */

export const gateMoments = ['beforeCluster', 'beforeMember', 'soak', 'beforeFinalize'] as const;
export const gateVerdicts = ['pass', 'fail', 'unknown'] as const;

export type GateMoment = (typeof gateMoments)[number];

/** The gates of each moment, as a policy names them. */
export type GateNames = { readonly [Moment in GateMoment]?: readonly string[] };

/** The longest time that a definition may give its gate. */
export const longestGateSeconds = 600;

/** What a gate is told about the run. */
export interface GateSubject {
  readonly fleet: string | null;
  readonly cluster: string;
  readonly moment: GateMoment;
  /**
   * The members in question: the next member, the members that soak or are to be finalized, or all
   * members before a cluster begins.
   */
  readonly members: readonly { readonly member: string; readonly host: string }[];
}

export interface GateRequest extends GateSubject {
  readonly gate: string;
  /** The question's id, which stays the same until the gate has passed or failed. */
  readonly id: string;
}

export interface GateAnswer {
  readonly answer: (typeof gateVerdicts)[number];
  /** The value of a query that is closest to its threshold, or furthest beyond it. */
  readonly value: number | null;
  /**
   * Why the gate has not passed. The text omits the value, so that it stays the same while a run
   * waits.
   */
  readonly reason: string;
}

/** A gate's last answer at one moment of a run, and how often it gave each answer there. */
export interface GateRecord extends GateAnswer {
  readonly gate: string;
  readonly moment: GateMoment;
  readonly atMs: number;
  readonly passes: number;
  readonly fails: number;
  readonly unknowns: number;
  /** How often the gate has failed since its last pass. */
  readonly failsInRow: number;
}

export interface GatePass {
  readonly gate: string;
  readonly by: string;
  readonly reason: string;
}

export interface WithGates {
  /** The gates that a person has let the run pass. */
  readonly passedGates?: readonly GatePass[];
  /** Absent until a gate has answered. */
  readonly gates?: readonly GateRecord[];
}

export function unknownAnswer(reason: string): GateAnswer {
  return { answer: 'unknown', value: null, reason };
}

/** Each gate once, with the first moment that names it. */
export function namedGates(names: GateNames = {}): { gate: string; moment: GateMoment }[] {
  const all = gateMoments.flatMap((moment) =>
    (names[moment] ?? []).map((gate) => ({ gate, moment })),
  );
  return all.filter(({ gate }, at) => all.findIndex((one) => one.gate === gate) === at);
}

/**
 * Combines the gates of several clusters into those of one run, with each gate's newest answer and
 * summed counts.
 */
export function joinedGates(runs: readonly WithGates[]): WithGates {
  const joined = new Map<string, GateRecord>();
  for (const one of runs.flatMap(({ gates = [] }) => gates).toSorted((a, b) => a.atMs - b.atMs)) {
    const key = `${one.moment} ${one.gate}`;
    const sum = (field: 'passes' | 'fails' | 'unknowns') =>
      one[field] + (joined.get(key)?.[field] ?? 0);
    joined.set(key, {
      ...one,
      passes: sum('passes'),
      fails: sum('fails'),
      unknowns: sum('unknowns'),
    });
  }
  const all = runs.flatMap(({ passedGates = [] }) => passedGates);
  const passes = new Map(all.map((one) => [JSON.stringify(one), one]));
  return {
    ...(joined.size > 0 && { gates: [...joined.values()] }),
    ...(passes.size > 0 && { passedGates: [...passes.values()] }),
  };
}
