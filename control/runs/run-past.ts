/**
 * Folds a subject's audit lines into the runs that it has had, and the holds that stand for each
 * (OPS-16, OPS-20). Earlier releases wrote the same lines. Pure.
 *
 * line              the run               its holds                its kept holds
 * ----------------  --------------------  -----------------------  ---------------------------
 * start             is open               stay                     stay
 * refuse-start      as before that start  as before that start     taken ones wait again
 * pause, stop       -                     one more                 that operation's is taken
 * keep-pause, -stop -                     -                        one more, which waits
 * resume            -                     none                     taken ones are lifted
 * lift-fleet-pause  -                     none from its fleet      -
 * abandon           is abandoned          stay                     stay
 * end               has ended             none                     none
 * end if abandoned  stays abandoned       stay                     stay
 *
 * A workflow writes every line but those that keep a hold. So a resume lifts no kept hold that its
 * workflow has not seen. The API's line for a pause, a stop or an abandon that it has delivered
 * counts as the workflow's, for the newest run, because it is durable even without a store worker.
 */
import { runIdOf } from '../../core/ids.ts';
import {
  authored,
  type Authored,
  type Hold,
  holdTimeOf,
  isInherited,
  keepActions,
  type KeptHold,
  withHold,
} from '../../core/migration/holds.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { AuditLine } from '../audit/audit-chain.ts';
import type { RunName } from './kept-run-table.ts';

export interface RunPast {
  readonly id: string;
  /** The last start of a workflow for it. */
  readonly startedMs: number;
  readonly startSeq: number;
  readonly firstStartedMs?: number;
  readonly firstStartedBy?: string;
  /** A fleet's outcome, which is all that its `end` line says. */
  readonly outcome?: string | undefined;
  /** The reason of its first `start` line, for what releases before 0.13.0 stored only there. */
  readonly firstStart: string;
  /** The digest of the input in that line. */
  readonly firstDigest: string;
  /** The machine of a single migration. */
  readonly host?: string | undefined;
  readonly holds?: readonly Hold[];
  readonly abandon?: Authored | undefined;
  /** The first of the holds. */
  readonly hold: Hold | null;
  readonly abandonedBy: string | null;
  /** When it reached an outcome other than `abandoned`; null if it has not. */
  readonly endedMs: number | null;
}

export interface StandingKeptHold {
  readonly hold: KeptHold;
  readonly seq: number;
  readonly isTaken: boolean;
}

interface Folded {
  readonly past: RunPast;
  /** The lines that keep a hold, since the run last ended. */
  readonly kept: readonly AuditLine[];
  /** The ids of the workflow's pause and stop lines. Such a line may precede the one that keeps. */
  readonly taken: readonly string[];
  /** How many of those a resume has lifted. */
  readonly lifted: number;
}

const apiActions = /^(?:migration|cluster|fleet)\.(pause|stop|abandon)$/;

/** The actions of the lines that are folded. */
export const pastActions: readonly string[] = [
  'start',
  'pause',
  'stop',
  'resume',
  'lift-fleet-pause',
  'abandon',
  'end',
  'refuse-start',
  ...Object.values(keepActions),
  'fleet.stop',
  ...['migration', 'cluster', 'fleet'].flatMap((kind) => [`${kind}.pause`, `${kind}.abandon`]),
];

const unstarted = { startedMs: 0, startSeq: 0, firstStart: '', firstDigest: '' };
const undecided = { holds: [], hold: null, abandonedBy: null, endedMs: null };

/** @param lines of one subject, oldest first @returns the runs, the last to start first */
export function runPasts(lines: readonly AuditLine[]): RunPast[] {
  return started(fold(lines, ({ id }) => id));
}

/** @param lines of the run's subject, oldest first. All migrations of a member share its holds */
export function keptHoldsIn(lines: readonly AuditLine[], run: RunName): StandingKeptHold[] {
  const { kept = [], taken = [], lifted = 0 } = fold(lines, runIdOf).get(runIdOf(run)) ?? {};
  return kept.flatMap((line) => {
    const hold = keptHoldOf(line);
    const at = taken.findIndex((id) => id.endsWith(`/${hold.operationId}`));
    return at !== -1 && at < lifted ? [] : { hold, seq: line.seq, isTaken: at !== -1 };
  });
}

export function keepsHold({ action }: Pick<AuditLine, 'action'>): boolean {
  return action === keepActions.paused || action === keepActions.stopped;
}

function keptHoldOf(line: AuditLine): KeptHold {
  const { action, by, reason } = line;
  const kind = action === keepActions.paused ? 'paused' : 'stopped';
  return {
    kind,
    by,
    reason,
    atMs: holdTimeOf(line),
    operationId: partsOfId(line)
      .slice(2)
      .join('/')
      .replace(/^@\d+\//, ''),
  };
}

function started(runs: ReadonlyMap<string, Folded>): RunPast[] {
  return [...runs.values()]
    .map(({ past }) => past)
    .filter((one) => one.startSeq > 0)
    .toSorted((a, b) => b.startSeq - a.startSeq);
}

/** @param keyOf the id under which the lines of this run are folded */
function fold(lines: readonly AuditLine[], keyOf: (run: RunName) => string): Map<string, Folded> {
  const runs = new Map<string, Folded>();
  const beforeStart = new Map<string, Folded>();
  for (const line of lines) {
    const [, requested] = apiActions.exec(line.action) ?? [];
    if (requested !== undefined && line.outcome !== 'done') continue;
    const [own] = partsOfId(line);
    const id = requested ? started(runs)[0]?.id : own && keyOf({ subject: line.subject, id: own });
    if (id === undefined) continue;
    const run = runs.get(id) ?? {
      past: { id, ...unstarted, ...undecided },
      kept: [],
      taken: [],
      lifted: 0,
    };
    if (line.action === 'start') beforeStart.set(id, run);
    // A refused workflow has continued nothing, so its lines do not count.
    if (line.action === 'refuse-start')
      runs.set(id, { ...(beforeStart.get(id) ?? run), kept: run.kept });
    else
      runs.set(
        id,
        after({ ...line, action: requested ?? line.action }, run, requested === undefined),
      );
  }
  return runs;
}

/** A workflow's line has the id `<subject>/<run>/<key>`, and a migration's start adds its machine. */
function partsOfId({ id, subject }: AuditLine): string[] {
  return id.startsWith(`${subject}/`) ? id.slice(subject.length + 1).split('/') : [];
}

function after(line: AuditLine, run: Folded, isOfWorkflow: boolean): Folded {
  const { action, subject, by, reason } = line;
  const { past, taken } = run;
  const { holds = [] } = past;
  const atMs = Date.parse(line.at);
  const held = (left: readonly Hold[]): RunPast => ({
    ...past,
    holds: left,
    hold: left[0] ?? null,
  });
  if (keepsHold(line)) return { ...run, kept: [...run.kept, line] };
  if (action === 'start') return { ...run, past: afterStart(line, past) };
  if (action === 'resume') return { ...run, past: held([]), lifted: taken.length };
  if (action === 'lift-fleet-pause')
    return { ...run, past: held(holds.filter((hold) => !isInherited(hold))) };
  if (action === 'abandon')
    return { ...run, past: { ...past, abandonedBy: by, abandon: authored(line, atMs) } };
  if (action === 'end') {
    const outcome = subject.startsWith('fleet/') ? reason : undefined;
    if (past.abandonedBy !== null) return { ...run, past: { ...past, outcome } };
    return { ...run, past: { ...held([]), outcome, endedMs: atMs }, kept: [] };
  }
  // A cluster's `stop` line records a failure.
  if (action === 'stop' && !subject.startsWith('fleet/')) return run;
  const kind = action === 'stop' ? 'stopped' : 'paused';
  const hold = { kind, ...authored(line, holdTimeOf(line)) } as const;
  // The API's line follows the workflow's, whose hold has the id that statuses have printed.
  if (!isOfWorkflow && holds.some((one) => one.kind === kind && one.by === hold.by)) return run;
  return {
    ...run,
    past: held(withHold(holds, hold)),
    taken: isOfWorkflow ? [...taken, line.id] : taken,
  };
}

function afterStart(line: AuditLine, past: RunPast): RunPast {
  const { subject, by, reason, seq } = line;
  const atMs = Date.parse(line.at);
  const isFirst = past.startSeq === 0;
  return {
    ...past,
    startedMs: atMs,
    startSeq: seq,
    host: subject.startsWith('replica/') ? partsOfId(line)[2] : undefined,
    ...(isFirst && { firstStart: reason, firstDigest: line.digests[0] ?? '' }),
    ...((isFirst || past.endedMs !== null) && { firstStartedMs: atMs, firstStartedBy: by }),
    outcome: undefined,
    abandon: undefined,
    abandonedBy: null,
    endedMs: null,
  };
}

/** The policy of a cluster that began before 0.12.0; undefined if its line has none. */
export function policyIn({ firstStart }: RunPast): unknown {
  const at = firstStart.indexOf(markers.policy);
  try {
    return at === -1 ? undefined : JSON.parse(firstStart.slice(at + markers.policy.length));
  } catch {
    return undefined;
  }
}

/** The machine of a single migration that began before 0.13.0. */
export function machineIn({ firstStart }: RunPast): string | undefined {
  return /^\S+ on ([\w.-]+): /.exec(firstStart)?.[1];
}
