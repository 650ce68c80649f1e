/**
 * Who holds the lock of a Raft group, and what the lock does next. At most one voter of a group is
 * at risk at a time (I14). Pure. The workflow carries out the action and asks again.
 *
 * rule     applies when                        action         operators see
 * -------  ----------------------------------  -------------  -----------------------
 * grant    a request may have the lock         grant          its migration continues
 * idle     nobody waits or rejoins             wait, end      nothing
 * check    the last check is old               check-holders  the wait `lease`
 * explain  a request lacks the present reason  answer         the reason of that wait
 */
import type { InboxMessage } from '../../schemas/checkpoint/checkpoint.ts';
import type { GroupLeaseRequest, LeaseRequest, LeaseStatus } from '../messages.ts';

export type Holder = LeaseStatus['holders'][number];

export class GroupState {
  readonly group: string;
  holders: readonly Holder[] = [];
  queue: readonly LeaseRequest[] = [];
  /**
   * After a run was lost, the lock makes no new grant until this time, and only learns who already
   * holds it.
   */
  readonly sureAtMs: number;
  /** Why the first request in the queue waits; null if the queue is empty. */
  reason: string | null = null;
  /** The last response to each waiting request. */
  answered: readonly { readonly requestId: string; readonly reason: string }[] = [];
  /** When the holders are checked next (0: at once), and the delay that led to that time. */
  check: { readonly atMs: number; readonly afterMs: number } = { atMs: 0, afterMs: 0 };
  /** Since when nobody has held or requested the lock; null while somebody does. */
  idleSinceMs: number | null;
  /** The requests of holders whose members have left the group. */
  departed: readonly string[] = [];
  inbox: readonly InboxMessage[];
  news = 0;

  constructor({ group, isUnsure = false, inbox = [] }: GroupLeaseRequest, nowMs: number) {
    this.group = group;
    this.inbox = inbox;
    this.sureAtMs = isUnsure ? nowMs + unsureMs : 0;
    this.idleSinceMs = nowMs;
  }
}

export type GroupAction =
  | { readonly do: 'grant'; readonly request: LeaseRequest }
  /** Asks the holders, or their machines, whether they still need the lock. */
  | { readonly do: 'check-holders' }
  | { readonly do: 'answer'; readonly request: LeaseRequest; readonly reason: string }
  | { readonly do: 'wait'; readonly untilMs: number }
  | { readonly do: 'end' };

/**
 * How often a holder repeats that it holds the lock, so that the state of a lost run is rebuilt.
 */
export const heldAgainMs = 15 * 60_000;

/** Within this time every holder has repeated that it holds the lock, even if it was delayed. */
const unsureMs = 2 * heldAgainMs;

/** The workflow ends after this time without holders or requests. The next request restarts it. */
const idleMs = 60_000;

export function nextAction(state: GroupState, nowMs: number): GroupAction {
  const { holders, queue, sureAtMs, check, idleSinceMs } = state;
  const request = queue.find((one) => mayHold(state, one, nowMs));
  if (request !== undefined) return { do: 'grant', request };
  if (queue.length === 0 && !holders.some(({ isRejoining }) => isRejoining)) {
    const isIdle = holders.length === 0 && nowMs >= sureAtMs && idleSinceMs !== null;
    if (!isIdle) return { do: 'wait', untilMs: sureAtMs > nowMs ? sureAtMs : Infinity };
    const endsMs = Math.max(idleSinceMs, sureAtMs) + idleMs;
    return nowMs < endsMs ? { do: 'wait', untilMs: endsMs } : { do: 'end' };
  }
  if (nowMs >= check.atMs) return { do: 'check-holders' };
  const reason = state.reason ?? '';
  const unanswered = queue.find(
    (one) => !state.answered.some((said) => isAnswered(said, one, reason)),
  );
  if (unanswered !== undefined) return { do: 'answer', request: unanswered, reason };
  return { do: 'wait', untilMs: Math.min(check.atMs, sureAtMs > nowMs ? sureAtMs : Infinity) };
}

function isAnswered(
  said: GroupState['answered'][number],
  { requestId }: LeaseRequest,
  reason: string,
): boolean {
  return said.requestId === requestId && said.reason === reason;
}

/**
 * Whether the request may have the lock. A standalone migration always may, because an operator
 * takes responsibility for it. So may a request with `isHeld`, which an earlier run has granted.
 */
function mayHold(
  { holders, sureAtMs }: GroupState,
  { standalone, isHeld, holder, passesRejoining }: LeaseRequest,
  nowMs: number,
): boolean {
  if (standalone || isHeld === true) return true;
  const others = holders.filter((other) => other.holder !== holder);
  return nowMs >= sureAtMs && others.every(({ isRejoining }) => isRejoining && passesRejoining);
}

/** Queues a request for the lock. If one migration sends two requests, the newer counts. */
export function takeRequest(state: GroupState, request: LeaseRequest): void {
  const { holder, requestId } = request;
  if (state.holders.some((one) => isOf(one, { holder, requestId }))) return;
  const others = state.queue.filter((one) => one.holder !== holder);
  const answered = state.answered.filter((one) => one.requestId !== requestId);
  Object.assign(state, { queue: [...others, request], answered, idleSinceMs: null });
  checkAtOnce(state);
}

/**
 * Keeps the lock for a member that has yet to rejoin. The member takes the place of its migration
 * at once, so that no other request gets the lock in between.
 */
export function takeRejoining(state: GroupState, request: LeaseRequest, nowMs: number): void {
  const isOther = ({ holder }: LeaseRequest) => holder !== request.holder;
  state.holders = [...state.holders.filter(isOther), { ...request, sinceMs: nowMs }];
  state.queue = state.queue.filter(isOther);
  state.idleSinceMs = null;
  checkAtOnce(state);
}

export function takeRelease(
  state: GroupState,
  released: Pick<Holder, 'holder' | 'requestId'>,
  nowMs: number,
): void {
  state.holders = state.holders.filter((one) => !isOf(one, released));
  state.queue = state.queue.filter((one) => !isOf(one, released));
  if (state.holders.length + state.queue.length === 0) state.idleSinceMs = nowMs;
  checkAtOnce(state);
}

/**
 * Notes that a holder has left the group. Such a holder loses the lock once its workflow has ended,
 * whatever its machine says.
 */
export function takeDeparture(state: GroupState, holder: string): void {
  const { departed } = state;
  state.departed = state.holders
    .filter((one) => one.holder === holder || departed.includes(one.requestId))
    .map(({ requestId }) => requestId);
  checkAtOnce(state);
}

function isOf(
  one: Pick<Holder, 'holder' | 'requestId'>,
  { holder, requestId }: Pick<Holder, 'holder' | 'requestId'>,
): boolean {
  return one.holder === holder && one.requestId === requestId;
}

function checkAtOnce(state: GroupState): void {
  state.check = { atMs: 0, afterMs: 0 };
  state.news += 1;
}

/** Grants the lock. A holder that already had it keeps its start time. */
export function grant(state: GroupState, request: LeaseRequest, nowMs: number): void {
  const before = state.holders.find(({ holder }) => holder === request.holder);
  const granted = { ...request, sinceMs: before?.sinceMs ?? nowMs };
  state.queue = state.queue.filter((one) => one !== request);
  state.holders = [...state.holders.filter((one) => one !== before), granted];
}
