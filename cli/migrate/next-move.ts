/**
 * Decides which request `migrate` makes next. The rollout's workflow sequences, retries and rolls
 * back, so this only starts it and passes on the operator's answers. Pure, and without a clock.
 */
import type { RunState } from '../../client/temporal/workflow-calls.ts';
import type { Condition, MemberRecord } from '../../remote/contract.ts';
import type { ClusterStanding, Waiting } from '../../workflows/messages.ts';

export interface Sight {
  /** Null if this control plane has no run of the rollout. */
  readonly run: RunState | null;
  /** Null if the workflow has not answered. */
  readonly standing: ClusterStanding | null;
  /** The running migrations, which were asked after the rollout. */
  readonly migrations: readonly {
    readonly member: string;
    readonly waitsFor: Waiting['kind'] | null;
  }[];
  readonly records: readonly Pick<
    MemberRecord,
    'member' | 'migrationId' | 'state' | 'isRescued' | 'rescues' | 'condition'
  >[];
  /** The members whose machines are not connected, so that their records are old. */
  readonly unreachable: readonly string[];
  /** The probes of the soak roll a server back that stays down. */
  readonly isProbed: boolean;
  /** A machine would refuse to finalize, or cannot be asked. */
  readonly blocksFinalize?: boolean;
  /** The members that the operator has skipped. */
  readonly skipped?: readonly string[] | undefined;
}

export interface Wish {
  readonly decision: 'finalize' | 'rollback' | null;
  /**
   * The operator has asked to try again, by an answer or by running the command again. It has the
   * attempts that existed then, because a later one that fails is news. Null once it is used up.
   */
  readonly retry: readonly string[] | null;
  /** It has requested finalize. This is when the refusal before that was made, or 0. */
  readonly finalizedAfterMs?: number;
}

export type Question = 'soaked' | 'stuck' | 'step-downs';

export type Move =
  | { readonly do: 'wait' | 'start' | 'resume' | 'rollback' | 'finalize' | 'end' }
  | { readonly do: 'ask'; readonly question: Question };

/** Each rescue has cost a stop in vain, so a connection that keeps failing needs a person. */
const mostRescues = 2;

/** A restarted Nomad denies every token until it has restored its state. */
const deniedForMs = 20_000;

const wait: Move = { do: 'wait' };
const stuck: Move = { do: 'ask', question: 'stuck' };

export function nextMove(sight: Sight, wish: Wish): Move {
  const move = wantedMove(sight, wish);
  // Either would migrate that member again, and finalize it without a soak.
  const isRetry = (move.do === 'start' || move.do === 'resume') && hasRolledBack(sight);
  return isRetry && wish.decision === 'finalize' ? stuck : move;
}

export function hasRolledBack({ records, skipped }: Pick<Sight, 'records' | 'skipped'>): boolean {
  return records.some(({ member, state }) => state === 'rolled-back' && !skipped?.includes(member));
}

function wantedMove(sight: Sight, wish: Wish): Move {
  const { run, standing, records } = sight;
  if (run !== 'running') return withoutRun(sight, wish);
  if (standing === null) return wait;
  if (wish.decision === 'rollback' && !standing.isRollingBack) return { do: 'rollback' };
  const { waitsFor, mayFinalize } = standing;
  if (waitsFor === 'failed' || waitsFor === 'stopped' || waitsFor === 'step-downs') {
    if (isRecovering(sight) || awaitsReport(sight, standing)) return wait;
    if (wish.retry !== null || isOnlyRescued(sight, standing)) return { do: 'resume' };
    return waitsFor === 'step-downs' ? { do: 'ask', question: waitsFor } : stuck;
  }
  const needsToken =
    waitsFor === 'health' || sight.migrations.some((one) => one.waitsFor === 'lease');
  if (needsToken && isLockedOut(sight)) return stuck;
  const lacksMachine = waitsFor === 'health' && sight.unreachable.length > 0;
  if (standing.isRollingBack && lacksMachine && !isRecovering(sight)) return stuck;
  if (!mayFinalize || (waitsFor !== 'soak' && waitsFor !== 'finalize')) return wait;
  const isRefused = (standing.refusedMs ?? 0) > (wish.finalizedAfterMs ?? Infinity);
  if (wish.decision === 'finalize')
    return isRefused || sight.blocksFinalize === true ? stuck : { do: 'finalize' };
  const isWell = !records.some(
    ({ member, condition }) =>
      (condition.kind === 'sealed' && !sight.unreachable.includes(member)) ||
      failsProbes(sight, member),
  );
  return waitsFor === 'finalize' && isWell ? { do: 'ask', question: 'soaked' } : wait;
}

/** A retry is for one failure from before it. It lapses when the rollout is past any such. */
export function wishAfter(move: Move, sight: Sight, wish: Wish): Wish {
  const { retry } = wish;
  if (move.do === 'finalize')
    return { ...wish, retry: null, finalizedAfterMs: sight.standing?.refusedMs ?? 0 };
  const isUsed =
    ['resume', 'rollback'].includes(move.do) ||
    (move.do === 'start' && (sight.run !== null || wish.decision === 'rollback'));
  const isPast = ['soak', 'finalize', 'health'].includes(sight.standing?.waitsFor ?? '');
  const hasNewAttempt = attemptsOf(sight).some((attempt) => retry?.includes(attempt) !== true);
  return isUsed || isPast || hasNewAttempt ? { ...wish, retry: null } : wish;
}

export function attemptsOf({ records }: Pick<Sight, 'records'>): string[] {
  return records.map(({ member, migrationId }) => `${member} ${migrationId}`);
}

export function isDenied({ kind, forMs }: Condition): boolean {
  return kind === 'denied' && forMs >= deniedForMs;
}

function withoutRun({ run, records, unreachable }: Sight, { decision, retry }: Wish): Move {
  if (unreachable.length > 0) return stuck;
  const isOpen = records.some(({ state }) => state === 'open');
  // A start would migrate the members again that have been rolled back.
  if (isOpen || (run !== 'completed' && decision !== 'rollback'))
    return run === null || retry !== null ? { do: 'start' } : stuck;
  // A rollback ends before its last server is unsealed.
  return records.some(({ condition }) => condition.kind === 'sealed') ? wait : { do: 'end' };
}

/** A rollout that has stopped may still be bringing a member back, unless a machine is missing. */
function isRecovering(sight: Sight): boolean {
  const { migrations, unreachable } = sight;
  // Such a member may hold the group's lock, or be the voter that the others wait for.
  const isBlocked = migrations.some(({ waitsFor }) => waitsFor === 'failed' || waitsFor === 'held');
  return migrations.some(({ member, waitsFor }) => {
    if (waitsFor === 'lease') return !isBlocked && unreachable.length === 0 && !isLockedOut(sight);
    if (waitsFor === 'soak' || waitsFor === 'finalize') return failsProbes(sight, member);
    return (waitsFor === null || waitsFor === 'host-unreachable') && !unreachable.includes(member);
  });
}

/** A resumed rollback has ended, and the rollout had not heard of that when it was asked. */
function awaitsReport({ migrations, records }: Sight, { retried = [] }: ClusterStanding): boolean {
  return records.some(
    ({ member, state }) =>
      state === 'rolled-back' &&
      retried.includes(member) &&
      !migrations.some((one) => one.member === member),
  );
}

function failsProbes({ records, unreachable, isProbed }: Sight, name: string): boolean {
  const { state, condition } = records.find(({ member }) => member === name) ?? {};
  return isProbed && state === 'open' && condition?.kind === 'down' && !unreachable.includes(name);
}

function isLockedOut({ records }: Sight): boolean {
  const answering = records.filter(({ condition }) => ['up', 'denied'].includes(condition.kind));
  return answering.length > 0 && answering.every(({ condition }) => isDenied(condition));
}

/** Nothing has failed but the connection, and the agents have rolled their servers back. */
function isOnlyRescued(
  { records, unreachable }: Sight,
  { undecided, waitsFor }: ClusterStanding,
): boolean {
  const rescued = records.filter(
    (one) => one.isRescued && one.state === 'rolled-back' && one.rescues <= mostRescues,
  );
  const attempts = attemptsOf({ records: rescued });
  return (
    waitsFor === 'stopped' &&
    unreachable.length === 0 &&
    undecided.every(({ member, migrationId }) => attempts.includes(`${member} ${migrationId}`))
  );
}
