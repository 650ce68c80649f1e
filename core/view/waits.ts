/** Every kind of wait: whether it needs a person, and what a deadline does to it (OPS-14). Pure. */

export interface WaitRule {
  /**
   * When the wait needs a person. An `if-it-lasts` wait may end by itself. A `without-fleet` wait
   * is ended by the cluster's fleet, as long as the fleet tracks the cluster.
   */
  readonly person: 'at-once' | 'if-it-lasts' | 'without-fleet' | 'never';
  /**
   * The effect of a rollout's deadline on the wait. `ends` skips the work that has not begun, and
   * rolls back a member that is not cut over. `skips-untouched` is only certain to end a cluster
   * that is still unchanged (ROLL-7).
   */
  readonly deadline: 'ends' | 'skips-untouched' | 'nothing';
  /** The request that ends the wait. */
  readonly answer?: 'approve' | 'complete' | 'resume';
  readonly isFailure?: true;
}

export const waitRules = {
  approval: { person: 'at-once', deadline: 'ends', answer: 'approve' },
  'wave-approval': { person: 'at-once', deadline: 'ends', answer: 'approve' },
  finalize: { person: 'at-once', deadline: 'nothing', answer: 'complete' },
  failed: { person: 'at-once', deadline: 'skips-untouched', answer: 'resume', isFailure: true },
  stopped: { person: 'at-once', deadline: 'nothing', answer: 'resume', isFailure: true },
  held: { person: 'at-once', deadline: 'nothing', answer: 'resume', isFailure: true },
  budget: { person: 'at-once', deadline: 'nothing', answer: 'resume', isFailure: true },
  cancelled: { person: 'at-once', deadline: 'nothing', answer: 'resume' },
  paused: { person: 'if-it-lasts', deadline: 'nothing', answer: 'resume' },
  'host-unreachable': { person: 'if-it-lasts', deadline: 'skips-untouched' },
  upgrade: { person: 'if-it-lasts', deadline: 'ends' },
  health: { person: 'if-it-lasts', deadline: 'skips-untouched' },
  gate: { person: 'if-it-lasts', deadline: 'skips-untouched' },
  lease: { person: 'if-it-lasts', deadline: 'ends' },
  slot: { person: 'without-fleet', deadline: 'ends', answer: 'resume' },
  window: { person: 'never', deadline: 'ends' },
  frozen: { person: 'never', deadline: 'skips-untouched' },
  member: { person: 'never', deadline: 'ends' },
  soak: { person: 'never', deadline: 'nothing' },
} as const satisfies Record<string, WaitRule>;

/**
 * How long an `if-it-lasts` wait may last before it needs a person. A restart, an election or a
 * short outage of an agent takes less time.
 */
export const lastingMs = 5 * 60_000;

/** An unknown kind of wait, from a later release, is assumed to need no person. */
export function waitRuleOf(kind: string | undefined): WaitRule {
  const known: Readonly<Record<string, WaitRule>> = waitRules;
  return known[kind ?? ''] ?? { person: 'never', deadline: 'nothing' };
}

/**
 * The command, run on the control machine, that starts workflows for these members' open records.
 */
export function resumeOrphansCommand(
  cluster: string,
  members: readonly { readonly member: string; readonly host: string }[],
): string {
  const replicas = members.map(({ member }) => `${cluster}/${member}`).join(' ');
  const hosts = [...new Set(members.map(({ host }) => host))].join(',');
  return `quorumshift orphans ${replicas} --host ${hosts} --resume`;
}
