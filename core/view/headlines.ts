/** The states of runs, waves and members in words, for the terminal and the web page alike. */

export const tones = [
  'moving',
  'soaking',
  'asks',
  'held',
  'failed',
  'done',
  'back',
  'waits',
] as const;

/** The kind of a state, which selects a colour or a symbol. */
export type Tone = (typeof tones)[number];

export interface Headline {
  /** A stage, an outcome, or `waiting-<kind>`. */
  readonly state: string;
  readonly text: string;
  readonly tone: Tone;
}

const headlines: Readonly<Record<string, readonly [Tone, string]>> = {
  'waiting-approval': ['asks', 'Needs approval'],
  'waiting-wave-approval': ['asks', 'Next wave needs approval'],
  'waiting-finalize': ['asks', 'Finalize or roll back'],
  'waiting-failed': ['failed', 'Failed'],
  'waiting-held': ['failed', 'Its files are held open'],
  'waiting-budget': ['failed', 'Failure budget exceeded'],
  'waiting-stopped': ['held', 'Stopped'],
  'waiting-paused': ['held', 'Paused'],
  'waiting-frozen': ['held', 'Frozen'],
  'waiting-cancelled': ['held', 'Cancelled'],
  'waiting-upgrade': ['failed', 'Agent is too old'],
  'waiting-host-unreachable': ['failed', 'Machine or store unreachable'],
  'waiting-interrupted': ['failed', 'Interrupted'],
  'waiting-lease': ['waits', 'Waiting for its group'],
  'waiting-soak': ['soaking', 'Soaking'],
  'waiting-health': ['waits', 'Waiting for a healthy group'],
  'waiting-gate': ['waits', 'Waiting for a gate'],
  'waiting-window': ['waits', 'Waiting for its window'],
  'waiting-slot': ['waits', 'Waiting for a slot'],
  'waiting-member': ['moving', 'In progress'],
  'waiting-rollout': ['waits', 'Waiting for its rollout'],
  'waiting-other-rollout': ['waits', 'Waiting for another rollout'],
  pending: ['waits', 'Not started'],
  preflight: ['waits', 'Checking'],
  running: ['moving', 'In progress'],
  moving: ['moving', 'In progress'],
  pausing: ['held', 'Pausing'],
  soaking: ['soaking', 'Soaking'],
  finalizing: ['moving', 'Finalizing'],
  'rolling-back': ['back', 'Rolling back'],
  // If the fleet has this stage but not the wait `budget`, its failed clusters are being retried.
  'budget-spent': ['moving', 'In progress'],
  // Lists show this state for a fleet if one of its clusters needs a person while the fleet itself
  // needs nobody.
  attention: ['failed', 'A cluster needs attention'],
  'member-rolled-back': ['asks', 'A member was rolled back'],
  stopped: ['held', 'Stopped'],
  failed: ['failed', 'Failed'],
  skipped: ['waits', 'Skipped'],
  unchanged: ['waits', 'Unchanged'],
  open: ['asks', 'Still open'],
  finalized: ['done', 'Finalized'],
  'rolled-back': ['back', 'Rolled back'],
  partly: ['held', 'Partly migrated'],
  abandoned: ['held', 'Abandoned'],
  independent: ['waits', 'Continued alone'],
  superseded: ['held', 'Replaced by another run'],
  done: ['done', 'Done'],
  ended: ['waits', 'Ended'],
  completed: ['waits', 'Ended'],
  cancelled: ['held', 'Cancelled'],
  interrupted: ['failed', 'Interrupted'],
  terminated: ['failed', 'Terminated'],
  unknown: ['waits', 'Status unknown'],
};

/** A state of a later release is shown by its name. */
export function headlineOf(state: string): Headline {
  const [tone, text] = headlines[state] ?? ['waits', state];
  return { state, text, tone };
}

/**
 * The headline of a run in a list, which needs no query. `state` comes from a search attribute,
 * which lags.
 */
export function listedHeadline(listed: {
  readonly run: string;
  readonly outcome?: string | null;
  readonly state?: string | null;
}): Headline {
  const { run, outcome, state } = listed;
  return headlineOf(run === 'running' ? (state ?? run) : (outcome ?? run));
}
