/**
 * The actions that a person may request of a migration or rollout, each with its effect, its role
 * and its command.
 */
import type { ComponentChildren } from 'preact';

import {
  clusterRequests,
  fleetRequests,
  migrationRequests,
  scheduleRole,
  type SteeringRequests,
} from '../../client/steering-requests.ts';
import { losses, lossNames, type Loss } from '../../core/migration/losses.ts';
import type { Role } from '../../core/roles.ts';
import { quoted } from '../../core/text/shell-word.ts';
import type { KnownRun } from '../../core/view/pending-request.ts';
import { commandName, deletedAtFinalize } from '../../core/view/run-view.ts';
import type { GoalShown } from '../parts/goal.tsx';

export type SubjectKind = 'replica' | 'cluster' | 'fleet' | 'schedule';

export interface Subject {
  readonly kind: SubjectKind;
  /** The fleet, cluster or replica, such as `prod`, `kv`, `kv/n1`. */
  readonly name: string;
  /**
   * The id of the run that is shown. A request with this id reaches no later run of the same name.
   */
  readonly id?: string | null | undefined;
}

interface Named {
  /** The members or clusters of a finalize. */
  readonly only?: readonly string[];
  /** The wave of a fleet's approval. */
  readonly wave?: string;
}

/** What the person fills in. */
export interface Given {
  readonly reason: string;
  /** Bytes per second. Null means no limit. */
  readonly rate: number | null;
  /** A member or a cluster. Empty means all. */
  readonly part: string;
  /** The proof that a replica's status shows. */
  readonly proof: { readonly digest: string; readonly generation: number } | null;
  /** The members, clusters or wave that the dialog has named. The server acts on no others. */
  readonly named: Named;
}

export interface ActionContext extends KnownRun {
  readonly subject: Subject;
  /** The run's source, target and policy. */
  readonly goal?: GoalShown;
  /** The command that lets the run continue, as the run's view gives it. */
  readonly next?: string | null;
  /** Why a hold would delay the effect of this action; null if none would. */
  readonly whyWaits?: (action: string) => string | null;
  /** By action: the members or clusters that may be chosen. */
  readonly parts?: Readonly<Record<string, readonly string[]>>;
  /** Whether there are more parts than the page knows by name. */
  readonly hasMoreParts?: boolean;
  /** By action: the members or clusters that the action concerns. */
  readonly concerns?: Readonly<Record<string, ComponentChildren>>;
  /** By action: the members, clusters or wave that the action's request names. */
  readonly named?: Readonly<Record<string, Named>>;
  readonly proof?: Given['proof'];
  /** What a finalize moves aside, as the page knows it. */
  readonly loses?: string;
}

interface Wording {
  readonly label: string;
  /** What the action does. */
  readonly says: string;
  /** What the action does under a policy that deletes the sources. */
  readonly saysIfDeleting?: string;
  /** What the dialog asks for besides the reason. */
  readonly asks?: 'rate' | 'part' | 'part-or-all';
  readonly reason?: 'required';
  /** What the action loses. Such an action cannot be undone, so the person has to type the name. */
  readonly loses?: string;
  /** The most likely next step. */
  readonly isMain?: true;
  /** The action interrupts, reverts or ends what is running. */
  readonly isDangerous?: true;
}

export interface Action extends Wording {
  readonly role: Role;
}

const resume: Wording = {
  label: 'Resume',
  says: 'Retries what failed, and lifts your own pause.',
  isMain: true,
};
const throttle: Wording = {
  label: 'Throttle',
  says: 'Limits the rate of each replica’s copies and comparisons.',
  asks: 'rate',
};

function acceptance(loss: Loss): Wording {
  return {
    label: `Accept ${loss}`,
    says: `The migration continues, and will ${losses[loss]}.`,
    reason: 'required',
    loses: 'If you can mount the disk or restore its files, do that and resume instead.',
  };
}

const finalizes = 'You cannot roll back afterwards.';

const actions: Readonly<Record<SubjectKind, Readonly<Record<string, Wording>>>> = {
  replica: {
    approve: {
      label: 'Approve cutover',
      says: 'The replica switches to its new storage. You can roll back until it is finalized.',
      isMain: true,
    },
    resume,
    pause: {
      label: 'Pause',
      says: 'Stops before the next step. Copies are suspended immediately.',
    },
    throttle,
    rollback: {
      label: 'Roll back',
      isDangerous: true,
      says: 'The replica returns to its old storage, with everything written since the cutover. Nothing is lost.',
      reason: 'required',
    },
    'rollback --cancel': {
      label: 'Cancel rollback',
      isDangerous: true,
      says: 'The replica stays on the new storage, provided that it has lost no data.',
      reason: 'required',
    },
    'resume --allow reverted-machine': {
      label: 'Continue on the reverted machine',
      says: 'The migration continues from what the machine has now, and repeats its checks and its soak.',
      loses: 'The writes that the node has acknowledged since the snapshot are missing there.',
    },
    ...Object.fromEntries(lossNames.map((loss) => [`accept ${loss}`, acceptance(loss)])),
    complete: {
      label: 'Finalize',
      says: 'The old storage is moved aside.',
      saysIfDeleting: 'The old storage is deleted.',
      loses: finalizes,
    },
    abandon: {
      label: 'Abandon',
      isDangerous: true,
      says: 'Ends the workflow and leaves the machine unchanged. Resume continues the migration.',
      reason: 'required',
    },
  },
  cluster: {
    approve: {
      label: 'Approve cutovers',
      says: 'The members switch to their new storage one at a time, the leader last.',
      isMain: true,
    },
    resume,
    pause: {
      label: 'Pause',
      says: 'Starts no further step. Copies are suspended immediately.',
    },
    throttle,
    skip: {
      label: 'Skip a member',
      says: 'The rollout continues without a member that is not in progress.',
      asks: 'part',
    },
    'skip --departed': {
      label: 'Give up a member',
      isDangerous: true,
      says: 'The rollout continues without a member that has left the Raft configuration or was rebuilt. Its copies are not deleted.',
      asks: 'part',
    },
    rollback: {
      label: 'Roll back',
      isDangerous: true,
      says: 'Members return to their old storage, the most recent first. No write is lost.',
      asks: 'part-or-all',
      reason: 'required',
    },
    complete: {
      label: 'Finalize',
      says: 'The old storage of these members is moved aside.',
      saysIfDeleting: 'The old storage of these members is deleted.',
      loses: finalizes,
    },
    abandon: {
      label: 'Abandon',
      isDangerous: true,
      says: "Ends the rollout and leaves a mixed cluster. Its members' migrations continue independently.",
      reason: 'required',
    },
  },
  fleet: {
    stop: {
      label: 'Emergency stop',
      isDangerous: true,
      says: 'Nothing new starts, and everything in progress pauses within seconds, until you resume.',
      reason: 'required',
    },
    approve: {
      label: 'Approve next wave',
      says: 'The clusters of the next wave start.',
      isMain: true,
    },
    resume,
    pause: {
      label: 'Pause',
      says: 'Starts no further step. Copies are suspended immediately.',
    },
    throttle,
    skip: {
      label: 'Skip a cluster',
      says: 'Skips a cluster that has not started or has failed.',
      asks: 'part',
    },
    rollback: {
      label: 'Roll back',
      isDangerous: true,
      says: 'Every cluster that is not finalized rolls back, the most recent first. No write is lost.',
      reason: 'required',
    },
    complete: {
      label: 'Finalize',
      says: 'The old storage of these clusters is moved aside.',
      saysIfDeleting: 'The old storage of these clusters is deleted.',
      loses: finalizes,
    },
    abandon: {
      label: 'Abandon',
      isDangerous: true,
      says: 'Ends the rollout. No further cluster starts, and those that have started continue independently.',
      reason: 'required',
    },
  },
  schedule: {
    pause: {
      label: 'Pause',
      says: 'Starts no further run, and drops one that waits. A rollout that has begun continues.',
    },
    resume: { label: 'Resume', says: 'Starts scheduled runs again.', isMain: true },
    trigger: {
      label: 'Run now',
      says: 'Starts a run. During another rollout of the fleet, the run is skipped or waits.',
    },
    delete: {
      label: 'Delete',
      says: 'Deletes the schedule. A rollout that it has started continues.',
      loses: 'You would have to create it again.',
    },
  },
};

/** What the action does under this policy. */
export function effectText(
  { says, saysIfDeleting = says }: Action,
  goal: GoalShown | undefined,
): string {
  const deletes = goal?.policy.some(({ value }) => value === deletedAtFinalize) === true;
  return deletes ? saysIfDeleting : says;
}

/** Tells whether an action is marked as dangerous, or cannot be undone. */
export function isDangerous(action: Action): boolean {
  return action.isDangerous === true || action.loses !== undefined;
}

const requests: Readonly<Record<Exclude<SubjectKind, 'schedule'>, SteeringRequests>> = {
  replica: migrationRequests,
  cluster: clusterRequests,
  fleet: fleetRequests,
};

export function actionOf({ kind }: Subject, name: string): Action | undefined {
  const wording = actions[kind][name];
  const role = kind === 'schedule' ? scheduleRole : requests[kind][routeOf(name)]?.role;
  return wording && role && { ...wording, role };
}

/** The name of an action's request in the API. */
export function routeOf(action: string): string {
  const [verb = '', , override] = action.split(' ');
  if (action === 'rollback --cancel') return 'cancel-rollback';
  return override ? 'allow' : commandName(verb);
}

/** Path and body of the API's request. */
export function requestOf({ kind, name, id }: Subject, action: string, given: Given) {
  const resource = kind === 'replica' ? 'migrations' : `${kind}s`;
  const [verb, loss, override] = action.split(' ');
  const route = routeOf(action);
  const subject = name.split('/').map(encodeURIComponent).join('/');
  const { reason, rate, part, proof } = given;
  const { asks } = actions[kind][action] ?? {};
  const body = {
    ...(reason !== '' && { reason }),
    ...given.named,
    ...(verb === 'accept' && { loss }),
    ...(action === 'skip --departed' && { departed: true }),
    ...(override && { allow: [override] }),
    ...(asks === 'rate' && { bytesPerSecond: rate }),
    ...(asks === 'part' && { [kind === 'fleet' ? 'cluster' : 'member']: part }),
    ...(asks === 'part-or-all' && { member: part === '' ? null : part }),
    ...(kind === 'replica' && action === 'approve' && { proof }),
  };
  const path = `/v1/${resource}/${subject}`;
  const run = id
    ? `?${kind === 'replica' ? 'migrationId' : 'rolloutId'}=${encodeURIComponent(id)}`
    : '';
  return verb === 'delete' ? { path, method: 'DELETE' } : { path: `${path}/${route}${run}`, body };
}

/** The command that does the same. */
export function commandOf({ kind, name }: Subject, action: string, given: Given): string {
  const { reason, rate, part, proof } = given;
  const { asks } = actions[kind][action] ?? {};
  const [verb = '', ...options] = action.split(' ');
  const takesReason = ['rollback', 'accept', 'abandon', 'stop'].includes(verb);
  const words = [
    'quorumshift',
    ...(kind === 'replica' ? [] : [kind]),
    commandName(verb),
    name,
    ...options,
    ...(asks === 'rate' ? [writtenRate(rate)] : []),
    ...(asks === 'part'
      ? [part === '' ? `<${kind === 'fleet' ? 'cluster' : 'member'}>` : part]
      : []),
    ...(asks === 'part-or-all' && part !== '' ? ['--member', part] : []),
    ...(kind === 'replica' && verb === 'approve' ? ['--proof', proof?.digest ?? '<digest>'] : []),
    ...(given.named.only ? ['--only', given.named.only.join(',')] : []),
    ...(given.named.wave ? ['--wave', quoted(given.named.wave)] : []),
    ...(takesReason && reason !== '' ? ['--reason', quoted(reason)] : []),
  ];
  return words.join(' ');
}

/** Exactly this rate, as the command line takes it: `50MiB`, `none`. */
export function writtenRate(rate: number | null): string {
  if (rate === null) return 'none';
  const units = ['', 'KiB', 'MiB', 'GiB'];
  const power = units.findLastIndex((_unit, i) => rate % 1024 ** i === 0);
  return `${rate / 1024 ** power}${units[power]}`;
}
