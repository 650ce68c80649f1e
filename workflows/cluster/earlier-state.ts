/**
 * Converts the state that a workflow of an earlier release has handed over as it continued as new.
 * For a run that was interrupted, see stored-run.ts. Pure.
 */
import { addOverrides } from '../../core/migration/overrides.ts';
import type { ClusterOrder, Decision } from '../messages.ts';
import { presentStoring, type EarlierStoring } from '../shared/stored-run.ts';
import { Member } from './members.ts';
import type { Direction, Finding, Lifecycle, Preflight, Reason, Stages } from './parts/stages.ts';
import { ClusterState } from './state.ts';

export type HandedOver = ClusterState | SecondClusterState | FirstClusterState;

/** A release lacks the fields that were added after it. */
type Flat = Readonly<Record<string, unknown>>;

/** The state of 0.12.0, in which the fields of today's parts are at the top level. */
interface SecondClusterState
  extends Pick<ClusterState, 'request' | 'startedMs' | 'rollout'>, Stages {
  readonly version: 2;
  readonly keeping?: EarlierStoring;
  readonly fleet: Flat;
  readonly members: readonly (Pick<Member, 'spec' | 'step'> & { readonly contact: Flat })[];
}

/** Before 0.12.0. A run continues as new only before its outcome is decided. */
interface FirstClusterState extends Omit<SecondClusterState, 'version' | keyof Stages> {
  readonly version: 1;
  readonly early?: readonly ClusterOrder[];
  readonly found: 'no' | 'asked' | 'yes';
  readonly away: Finding['away'];
  readonly isOver?: false;
  readonly outcome: null;
  readonly reason: null;
  readonly rollback: Decision | null;
  readonly rollsBackAll?: boolean;
  readonly rollbackPauses?: number;
  readonly isChecked: boolean;
  readonly problem: { waiting: Reason; untilMs: number | null; next?: string } | null;
}

export function presentClusterState(given: HandedOver): ClusterState {
  if (given.version === 3) return given;
  return fromSecond(given.version === 1 ? fromFirst(given) : given);
}

/**
 * Returns a function that copies fields into a part. A missing one keeps its initial value.
 * Its arguments are the fields that have kept their names, and the earlier names of the others.
 */
function copierOf(
  earlier: Flat,
): <Part extends object>(
  initial: Part,
  same: readonly (keyof Part & string)[],
  renamed?: Partial<Record<keyof Part, string>>,
) => Readonly<Part> {
  return (initial, same, renamed = {}) => {
    const names = [...same.map((name) => [name, name] as const), ...Object.entries(renamed)];
    const values = names.map(([name, from]) => [name, earlier[String(from)]] as const);
    return { ...initial, ...Object.fromEntries(values.filter(([, one]) => one !== undefined)) };
  };
}

function fromSecond(given: SecondClusterState): ClusterState {
  const initial = new ClusterState(given.request, given.startedMs);
  // A state from before site terms existed gets empty ones, whatever its request says.
  const copy = copierOf({ site: addOverrides({}), ...given });
  return {
    ...copy(initial, [
      'news',
      'rollout',
      'waiting',
      'window',
      'transfer',
      'log',
      'orders',
      'operationIds',
      'signed',
    ]),
    ...presentStoring(given.keeping),
    members: given.members.map(presentMember),
    stages: copy(initial.stages, ['lifecycle', 'direction', 'preflight']),
    controls: copy(initial.controls, [
      'paused',
      'heldBy',
      'pauses',
      'bytesPerSecond',
      'isThrottledAlone',
      'approvedBy',
      'site',
      'amendment',
      'abandon',
    ]),
    checks: copy(initial.checks, [
      'group',
      'refusals',
      'order',
      'voters',
      'firstVoters',
      'unsealed',
    ]),
    finalizing: copy(initial.finalizing, ['mayBeUnhealthy'], { refusal: 'finalizeRefusal' }),
    departed: copy(initial.departed, ['replaced', 'dropsDeletedFor'], { search: 'departures' }),
    earlyEnd: copy(initial.earlyEnd, ['isTouched'], {
      obstacle: 'blocked',
      isSkippedInFleet: 'isSkipped',
      notBeforeMs: 'giveUpAfterMs',
      reason: 'gaveUp',
    }),
    takeover: copy(initial.takeover, ['isVerified'], {
      answer: 'recalled',
      decisions: 'earlier',
      conflict: 'refusal',
    }),
    rescues: copy(initial.rescues, [], { retries: 'rescues' }),
    fleet: { ...copy(initial.fleet, ['needsSlot', 'isAmended']), ...given.fleet },
    notices: copy(initial.notices, [], { events: 'notified', problem: 'told' }),
  };
}

function presentMember(given: SecondClusterState['members'][number]): Member {
  const initial = new Member(given.spec, given.step);
  const copy = copierOf({ ...given, ...given.contact });
  return {
    ...copy(initial, [
      'stage',
      'reason',
      'attempt',
      'migrationId',
      'report',
      'foreign',
      'movedAs',
      'back',
    ]),
    contact: copy(initial.contact, ['state', 'sinceMs', 'tries'], { awaitsOutcome: 'isRecalled' }),
    checked: copy(initial.checked, ['mode', 'size', 'standing']),
    record: copy(initial.record, ['lastSeen', 'wasReverted', 'isFoundSettled'], {
      namesMigration: 'isRecorded',
    }),
    details: copy(initial.details, ['alarms', 'outage', 'pausedSeq', 'restartedSeq']),
    ordered: copy(initial.ordered, ['isPaused', 'mayBePaused', 'granted', 'final'], {
      isBack: 'isOrderedBack',
    }),
    failure: copy(initial.failure, ['isHandled', 'wantsRetry'], { resumedMs: 'resumedFailureMs' }),
    turn: copy(initial.turn, ['cancelledMs'], { is: 'turn' }),
    removal: copy(initial.removal, ['isRebuilt'], {
      isSkippedByOperator: 'isLeftOut',
      givenUpAsGone: 'givenUp',
    }),
  };
}

function fromFirst(given: FirstClusterState): SecondClusterState {
  const { early, found, away, isOver: _over, outcome: _outcome, reason: _reason, ...rest } = given;
  const { rollback, rollsBackAll, rollbackPauses, isChecked, problem, ...kept } = rest;

  let lifecycle: Lifecycle = { is: 'finding', hasAsked: found === 'asked', away };
  if (kept.rollout === null) lifecycle = { is: 'unread', early: early ?? [] };
  else if (found === 'yes') lifecycle = { is: 'migrating' };

  // Without a count, no pause came after the request.
  const pauses = rollbackPauses ?? Number.MAX_SAFE_INTEGER;
  let direction: Direction;
  if (rollback === null) direction = { is: 'forward' };
  else if (found !== 'yes') direction = { is: 'back-once-found', decision: rollback, pauses };
  else direction = { is: rollsBackAll === true ? 'all-back' : 'member-back', decision: rollback };

  let preflight: Preflight;
  if (isChecked || problem === null) preflight = { is: isChecked ? 'passed' : 'due' };
  else if (problem.untilMs === null) preflight = { is: 'failed', waiting: problem.waiting };
  else preflight = { ...problem, is: 'waiting', untilMs: problem.untilMs };

  return { ...kept, version: 2, lifecycle, direction, preflight };
}
