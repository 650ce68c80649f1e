/**
 * What each kind of hold does to each action (OPS-25). Workflows, plans, statuses and the page ask
 * this table, and the manual's table is tested against it. Pure.
 */
import type { Hold } from '../decisions/decision.ts';

/** The actions that a hold may delay, in the manual's words. */
export const heldActions = {
  begin: 'Begin a member, or stop its running node',
  transfer: 'Transfer the leadership for a migration',
  'cut-over-live': 'Cut a live replica over',
  'bring-back': 'Copy, cut over and start a stopped node',
  soak: 'Soak and probe',
  'auto-finalize': 'Finalize by the policy',
  finalize: 'Finalize at a request',
  'earlier-rollback': 'Begin a rollback that was decided before the hold',
  rollback: 'Roll back otherwise',
  rescue: 'Rescue a stopped node',
  recover: '`recover` and `adopt`',
} as const;

export type HeldAction = keyof typeof heldActions;

interface HoldRule {
  /** The title of the hold's column in the manual. */
  readonly title: string;
  /** The actions that wait. Every other action proceeds. */
  readonly delays: readonly HeldAction[];
  readonly why: string;
}

const newWork: readonly HeldAction[] = ['begin', 'transfer', 'cut-over-live'];
const ofRollout: readonly HeldAction[] = [
  ...newWork,
  'bring-back',
  'auto-finalize',
  'earlier-rollback',
  'rescue',
];
const ofServer: readonly HeldAction[] = [...ofRollout, 'soak', 'finalize', 'rollback'];

export const holdRules = {
  'member-pause': {
    title: 'Pause of a migration',
    delays: ofServer,
    why: 'the migration is paused, and somebody may be repairing its server',
  },
  'local-pause': {
    title: 'Local pause',
    delays: ofServer,
    why: 'the migration is paused on its server, which somebody may be repairing',
  },
  pause: {
    title: 'Pause of a rollout',
    delays: ofRollout,
    why: 'the rollout is paused',
  },
  stop: {
    title: 'Emergency stop',
    delays: ofRollout,
    why: 'the fleet is stopped',
  },
  freeze: {
    title: 'Freeze',
    delays: [...newWork, 'auto-finalize'],
    why: 'the cluster is frozen',
  },
  unknown: {
    title: 'Unknown',
    delays: [...newWork, 'auto-finalize'],
    why: 'it cannot tell whether the cluster is frozen',
  },
  gate: {
    title: 'Gate',
    delays: [...newWork, 'auto-finalize', 'finalize'],
    why: 'a gate has not passed',
  },
  'closed-window': {
    title: 'Closed window',
    // `atWindowEnd` says whether a stopped node goes back to its source, or stays down.
    delays: [...newWork, 'bring-back'],
    why: 'no maintenance window is open',
  },
} as const satisfies Record<string, HoldRule>;

export type HoldKind = keyof typeof holdRules;

/** The column of a pause or a stop. */
export function holdKindOf({ kind, subject }: Pick<Hold, 'kind' | 'subject'>): HoldKind {
  if (subject.startsWith('replica/')) return 'member-pause';
  return kind === 'stopped' ? 'stop' : 'pause';
}

export function holdsBack(hold: HoldKind, action: HeldAction): boolean {
  return holdRules[hold].delays.includes(action);
}

/** Why the action waits for the first of these holds that delays it; null if it proceeds. */
export function whyHeld(holds: readonly HoldKind[], action: HeldAction): string | null {
  const hold = holds.find((one) => holdsBack(one, action));
  return hold === undefined ? null : holdRules[hold].why;
}
