/**
 * What the answers of gates mean for a cluster's rollout or a single migration (ROLL-10). The gates
 * of one moment are asked together, in a round, which gate-rounds.ts carries out. Pure.
 */
import type { GateMoment, GateRecord, GateSubject, WithGates } from '../../core/gates/gates.ts';
import { migrationDefaults } from '../../core/migration/migration-defaults.ts';
import { momentTexts } from '../../core/view/gate-view.ts';
import type { GateProgress, GateRound } from '../../schemas/gates.ts';
import type { Decided } from './decisions.ts';
import { passesOf } from './gate-passes.ts';

export class Gates {
  progress: GateProgress = { answers: [], rounds: [], soakedMs: 0 };
  /**
   * A copy of `progress` for the control store. Most passes in the soak do not update this copy.
   */
  stored?: GateProgress;
}

type Whole = { readonly gates: Readonly<Gates> };

export interface GateQuestion extends GateSubject {
  /** The gates to ask, without those that a person has let the run pass. */
  readonly names: readonly string[];
  /** The run's workflow id and its own id. */
  readonly run: string;
  /** Identifies the migrations that the question is about. */
  readonly occasion: string;
  /** The command with which a person passes a gate. */
  readonly passCommand: (gate: string) => string;
  readonly policy: {
    readonly soakSeconds: number;
    readonly probeEverySeconds: number | null;
    readonly probeFailures: number | null;
  };
}

export interface GateWait {
  readonly do: 'wait';
  readonly waiting: {
    readonly kind: 'gate';
    readonly reason: string;
    readonly remedy: string;
  };
  readonly untilMs: number;
  /** True if a gate has not passed. False if the run only awaits an answer. */
  readonly isBlocked: boolean;
  /** The round that is due. */
  readonly ask?: GateQuestion;
}

/** A pass allows a stop, a cutover or a finalize for this long. */
const validMs = 60_000;

/** The pause before a gate is asked again is a fifth of the wait so far, within these limits. */
const firstAgainMs = 5_000;
const longestAgainMs = 60_000;

/** A busy control plane may be this late with a round of the soak. */
const toleratedMs = 30_000;

/** The soak's time is stored in this many steps. */
const storedSteps = 20;

export function roundOf({ gates }: Whole, { moment, occasion }: GateQuestion): GateRound | null {
  const { rounds } = gates.progress;
  return rounds.find((one) => one.moment === moment && one.occasion === occasion) ?? null;
}

export function recordOf({ gates }: Whole, moment: GateMoment, gate: string): GateRecord | null {
  return gates.progress.answers.find((one) => one.gate === gate && one.moment === moment) ?? null;
}

function everyMs({ policy }: GateQuestion): number {
  return (policy.probeEverySeconds ?? migrationDefaults.probeEverySeconds) * 1000;
}

function leftMs({ gates }: Whole, { policy }: GateQuestion): number {
  return policy.soakSeconds * 1000 - gates.progress.soakedMs;
}

/** When the gates are to be asked next, if the question still applies then. */
export function dueMs(state: Whole, question: GateQuestion): number {
  const round = roundOf(state, question);
  if (question.names.length === 0) return Infinity;
  if (round === null) return 0;
  const { atMs, sinceMs, blocker } = round;
  if (blocker !== null && !question.names.includes(blocker)) return 0;
  if (question.moment === 'soak') {
    const left = blocker === null ? leftMs(state, question) : 0;
    return atMs + Math.min(everyMs(question), left > 0 ? left : Infinity);
  }
  if (blocker === null) return question.moment === 'beforeCluster' ? Infinity : atMs + validMs;
  const againMs = Math.max(firstAgainMs, Math.round((atMs - sinceMs) / 5));
  return atMs + Math.min(longestAgainMs, againMs);
}

/** The wait for the gates. Null if the last round has passed, and is recent enough. */
export function untilPassed(state: Whole, question: GateQuestion, nowMs: number): GateWait | null {
  const { moment, names, members, passCommand } = question;
  if (names.length === 0) return null;
  const round = roundOf(state, question);
  const askMs = dueMs(state, question);
  if (round?.blocker === null && nowMs < askMs + (moment === 'soak' ? toleratedMs : 0)) return null;
  const next = nowMs >= askMs ? { untilMs: Infinity, ask: question } : { untilMs: askMs };
  const when = moment === 'beforeMember' ? `before ${members[0]?.member}` : momentTexts[moment];
  const blocker = names.find((name) => name === round?.blocker);
  const record = blocker === undefined ? null : recordOf(state, moment, blocker);
  if (record === null) {
    const reason = `it asks its gates ${when}: ${names.join(', ')}`;
    const waiting = { kind: 'gate', reason, remedy: 'wait' } as const;
    return { do: 'wait', waiting, isBlocked: false, ...next };
  }
  const says = record.answer === 'fail' ? 'fails' : 'has no answer';
  const stands = moment === 'soak' ? ', so the time does not count' : '';
  const reason = `the gate "${record.gate}" ${says} ${when}${stands}: ${record.reason}`;
  const remedy = `fix the cause, because the gate is asked again; or run "${passCommand(record.gate)}"`;
  return { do: 'wait', waiting: { kind: 'gate', reason, remedy }, isBlocked: true, ...next };
}

/**
 * The time at which the gates will have passed for the whole soak, if they keep passing. Null if
 * that time has come.
 */
export function gatedSoakEndsMs(
  state: Whole,
  question: GateQuestion,
  nowMs: number,
): number | null {
  const round = roundOf(state, question);
  if (question.names.length === 0) return null;
  if (round === null) return nowMs + question.policy.soakSeconds * 1000;
  return leftMs(state, question) > 0 ? round.atMs + leftMs(state, question) : null;
}

/**
 * Applies a round. In the soak, the time between two punctual rounds counts if both have passed.
 * @returns why the run must roll back; null if it need not
 */
export function takeRound(
  state: { readonly gates: Gates },
  question: GateQuestion,
  round: {
    readonly records: readonly GateRecord[];
    readonly askedMs: number;
    readonly atMs: number;
  },
): string | null {
  const { gates } = state;
  const { moment, occasion, policy } = question;
  const { records, askedMs, atMs } = round;
  const before = roundOf(state, question);
  const worst = (answer: string) => records.find((one) => one.answer === answer)?.gate;
  const blocker = worst('fail') ?? worst('unknown') ?? null;
  const sinceMs = before?.blocker == null ? atMs : before.sinceMs;
  const limit = moment === 'soak' ? (policy.probeFailures ?? Infinity) : Infinity;
  const failed = records.find(({ failsInRow }) => failsInRow >= limit);
  let { soakedMs } = gates.progress;
  if (moment === 'soak' && before === null) soakedMs = 0;
  else if (moment === 'soak' && before?.blocker === null && blocker === null) {
    const longestMs = everyMs(question) + toleratedMs;
    if (askedMs - before.atMs <= longestMs) soakedMs += Math.min(longestMs, atMs - before.atMs);
  }
  const isReplaced = (one: GateRecord): boolean =>
    one.moment === moment && records.some(({ gate }) => gate === one.gate);
  gates.progress = {
    answers: [
      ...gates.progress.answers.filter((one) => !isReplaced(one)),
      // If an operator cancels the rollback, the count begins again.
      ...records.map((one) => (failed ? { ...one, failsInRow: 0 } : one)),
    ],
    rounds: [
      ...gates.progress.rounds.filter((one) => one.moment !== moment),
      { moment, occasion, atMs, sinceMs, blocker },
    ],
    soakedMs: Math.min(soakedMs, policy.soakSeconds * 1000),
  };
  const essence = (progress?: GateProgress): string => essenceOf(progress, policy.soakSeconds);
  if (moment !== 'soak' || essence(gates.progress) !== essence(gates.stored))
    gates.stored = gates.progress;
  if (failed === undefined) return null;
  const value = failed.value === null ? '' : `${Number(failed.value.toPrecision(6))} is `;
  return `the gate "${failed.gate}" failed ${limit} times in the soak: ${value}${failed.reason}`;
}

function essenceOf(progress: GateProgress | undefined, soakSeconds: number): string {
  const { answers = [], rounds = [], soakedMs = 0 } = progress ?? {};
  return JSON.stringify([
    answers.map(({ answer, failsInRow }) => [answer, Math.min(failsInRow, storedSteps)]),
    rounds.map(({ occasion }) => occasion),
    Math.floor((soakedMs * storedSteps) / (soakSeconds * 1000 || 1)),
  ]);
}

export function shownGates(state: Whole & Decided): WithGates {
  const { answers } = state.gates.progress;
  return { ...(answers.length > 0 && { gates: answers }), ...passesOf(state) };
}

/**
 * The `gateProgress` field of a checkpoint.
 * @param isForStore use the copy that changes less often
 */
export function keptGates({ gates }: Whole, isForStore = false): { gateProgress?: GateProgress } {
  const gateProgress = isForStore ? gates.stored : gates.stored && gates.progress;
  return gateProgress ? { gateProgress } : {};
}

/** Restores the gates' progress, unless the run already has answers, which are newer. */
export function restoreGates({ gates }: { readonly gates: Gates }, kept?: GateProgress): void {
  if (kept !== undefined && gates.stored === undefined) gates.progress = gates.stored = kept;
}
