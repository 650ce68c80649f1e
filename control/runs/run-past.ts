/**
 * Folds a subject's audit lines into the runs that it has had (OPS-16). A run is open from its
 * `start` line to its `end` line, and stays open if it was abandoned. Pure.
 */
import { markers } from '../../core/text/frozen-texts.ts';
import type { AuditLine } from '../audit/audit-chain.ts';

export interface RunPast {
  readonly id: string;
  /** When a workflow was last started for the run. */
  readonly startedMs: number;
  readonly startSeq: number;
  readonly firstStartedMs?: number;
  readonly firstStartedBy?: string;
  /** A fleet's outcome, which is all that its `end` line says. */
  readonly outcome?: string | undefined;
  /**
   * The reason of the run's first `start` line. Releases before 0.13.0 stored some facts only
   * there.
   */
  readonly firstStart: string;
  /** The digest of the input in the first `start` line. */
  readonly firstDigest: string;
  /** The machine of a single migration. */
  readonly host?: string | undefined;
  /** The run has an `abandon` line after its last start. */
  readonly isAbandoned: boolean;
  /** When the run reached an outcome other than `abandoned`; null if it has not. */
  readonly endedMs: number | null;
}

/** The actions of the lines that are folded. */
export const pastActions: readonly string[] = ['start', 'refuse-start', 'abandon', 'end'];

const unstarted = { startedMs: 0, startSeq: 0, firstStart: '', firstDigest: '' };

/** @param lines of one subject, oldest first @returns the runs, the last to start first */
export function runPasts(lines: readonly AuditLine[]): RunPast[] {
  const runs = new Map<string, RunPast>();
  const beforeStart = new Map<string, RunPast>();
  for (const line of lines) {
    const { action, subject, reason } = line;
    const [id] = partsOfId(line);
    if (id === undefined) continue;
    const past = runs.get(id) ?? { id, ...unstarted, isAbandoned: false, endedMs: null };
    if (action === 'start') {
      beforeStart.set(id, past);
      runs.set(id, afterStart(line, past));
    }
    // A workflow whose start was refused has not continued the run, so its lines are ignored.
    if (action === 'refuse-start') runs.set(id, beforeStart.get(id) ?? past);
    if (action === 'abandon') runs.set(id, { ...past, isAbandoned: true });
    if (action !== 'end') continue;
    const outcome = subject.startsWith('fleet/') ? reason : undefined;
    runs.set(id, { ...past, outcome, ...(!past.isAbandoned && { endedMs: Date.parse(line.at) }) });
  }
  return [...runs.values()]
    .filter((one) => one.startSeq > 0)
    .toSorted((a, b) => b.startSeq - a.startSeq);
}

/**
 * Splits a line's id after its subject. A workflow's line has the id `<subject>/<run>/<key>`, and a
 * migration's start line adds the machine.
 */
export function partsOfId({ id, subject }: AuditLine): string[] {
  return id.startsWith(`${subject}/`) ? id.slice(subject.length + 1).split('/') : [];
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
    isAbandoned: false,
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
