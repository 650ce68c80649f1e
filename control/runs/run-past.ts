/**
 * Derives from a subject's audit lines which runs it has had, and which pause, stop or abandon
 * still stands for each (OPS-16). Earlier releases wrote the same lines. Pure.
 */
import type { Hold } from '../../core/migration/holds.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { AuditLine } from '../audit/audit-chain.ts';

export interface RunPast {
  readonly id: string;
  /** The last start of a workflow for it. */
  readonly startedMs: number;
  readonly startSeq: number;
  /** The reason of its first `start` line, which has the machines and the policy. */
  readonly firstStart: string;
  /** The digest of the input in that line. */
  readonly firstDigest: string;
  readonly hold: Hold | null;
  readonly abandonedBy: string | null;
  /** When it reached an outcome other than `abandoned`; null if it has not. */
  readonly endedMs: number | null;
}

/** The API's lines are durable even while no store worker writes those of the workflows. */
const apiActions = /^(?:migration|cluster|fleet)\.(pause|stop|abandon)$/;

/** The actions of the lines that {@link runPasts} reads. */
export const pastActions: readonly string[] = [
  'start',
  'pause',
  'stop',
  'resume',
  'abandon',
  'end',
  'refuse-start',
  'fleet.stop',
  ...['migration', 'cluster', 'fleet'].flatMap((kind) => [`${kind}.pause`, `${kind}.abandon`]),
];

const unstarted = { startedMs: 0, startSeq: 0, firstStart: '', firstDigest: '' };
const undecided = { hold: null, abandonedBy: null, endedMs: null };

/** @param lines of one subject, oldest first @returns the runs, the last to start first */
export function runPasts(lines: readonly AuditLine[]): RunPast[] {
  const pasts = new Map<string, RunPast>();
  const beforeStart = new Map<string, RunPast>();
  const newestFirst = (): RunPast[] =>
    [...pasts.values()]
      .filter((one) => one.startSeq > 0)
      .toSorted((a, b) => b.startSeq - a.startSeq);
  for (const line of lines) {
    const [, requested] = apiActions.exec(line.action) ?? [];
    const id = requested === undefined ? runIdOf(line) : newestFirst()[0]?.id;
    if (id === undefined || (requested !== undefined && line.outcome !== 'done')) continue;
    const past = pasts.get(id) ?? { id, ...unstarted, ...undecided };
    if (line.action === 'start') beforeStart.set(id, past);
    // A refused workflow has continued nothing, so its lines do not count.
    if (line.action === 'refuse-start') pasts.set(id, beforeStart.get(id) ?? past);
    else
      pasts.set(id, { ...past, ...changeBy({ ...line, action: requested ?? line.action }, past) });
  }
  return newestFirst();
}

function runIdOf({ id, subject }: AuditLine): string | undefined {
  return id.startsWith(`${subject}/`) ? id.slice(subject.length + 1).split('/')[0] : undefined;
}

function changeBy(line: AuditLine, past: RunPast): Partial<RunPast> {
  const { action, subject, by, reason, seq } = line;
  const { hold, abandonedBy, startSeq } = past;
  const atMs = Date.parse(line.at);
  if (action === 'start') {
    const first = startSeq === 0 && { firstStart: reason, firstDigest: line.digests[0] ?? '' };
    return { startedMs: atMs, startSeq: seq, ...first, abandonedBy: null, endedMs: null };
  }
  if (action === 'resume') return { hold: null };
  if (action === 'abandon') return { abandonedBy: by };
  if (action === 'end') return abandonedBy === null ? { endedMs: atMs, hold: null } : {};
  // A cluster's `stop` line records a failure.
  if (action === 'stop')
    return subject.startsWith('fleet/') ? { hold: { kind: 'stopped', by, reason } } : {};
  // A fleet's pause must not replace an operator's own, which the fleet does not know.
  const isWeaker = hold !== null && (hold.kind === 'stopped' || isByFleet({ by }));
  return isWeaker ? {} : { hold: { kind: 'paused', by, reason } };
}

function isByFleet({ by }: Pick<Hold, 'by'>): boolean {
  return by.startsWith('fleet/');
}

/** The policy of a cluster's first start; undefined if its line has none. */
export function policyIn({ firstStart }: RunPast): unknown {
  const at = firstStart.indexOf(markers.policy);
  try {
    return at === -1 ? undefined : JSON.parse(firstStart.slice(at + markers.policy.length));
  } catch {
    return undefined;
  }
}

/** The machine of a single migration. */
export function machineIn({ firstStart }: RunPast): string | undefined {
  return /^\S+ on ([\w.-]+): /.exec(firstStart)?.[1];
}
