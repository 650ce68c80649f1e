/**
 * Derives from a subject's audit lines which runs it has had, and which pause, stop or abandon
 * still stands for each (OPS-16). Earlier releases wrote the same lines. Pure.
 */
import {
  authored,
  isInherited,
  withHold,
  type Authored,
  type Hold,
} from '../../core/migration/holds.ts';
import { markers } from '../../core/text/frozen-texts.ts';
import type { AuditLine } from '../audit/audit-chain.ts';

export interface RunPast {
  readonly id: string;
  /** The last start of a workflow for it. */
  readonly startedMs: number;
  readonly startSeq: number;
  /** Absent from a store worker before 0.13.0, as is every optional field. */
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

/** The API's lines are durable even while no store worker writes those of the workflows. */
const apiActions = /^(?:migration|cluster|fleet)\.(pause|stop|abandon)$/;

/** The actions of the lines that {@link runPasts} reads. */
export const pastActions: readonly string[] = [
  'start',
  'pause',
  'stop',
  'resume',
  'lift-fleet-pause',
  'abandon',
  'end',
  'refuse-start',
  'fleet.stop',
  ...['migration', 'cluster', 'fleet'].flatMap((kind) => [`${kind}.pause`, `${kind}.abandon`]),
];

const unstarted = { startedMs: 0, startSeq: 0, firstStart: '', firstDigest: '' };
const undecided = { holds: [], hold: null, abandonedBy: null, endedMs: null };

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
    const id = requested === undefined ? partsOfId(line)[0] : newestFirst()[0]?.id;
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

/** A workflow's line has the id `<subject>/<run>/<key>`, and a migration's start adds its machine. */
function partsOfId({ id, subject }: AuditLine): string[] {
  return id.startsWith(`${subject}/`) ? id.slice(subject.length + 1).split('/') : [];
}

function changeBy(line: AuditLine, past: RunPast): Partial<RunPast> {
  const { action, subject, by, reason, seq } = line;
  const { holds = [], abandonedBy, startSeq } = past;
  const atMs = Date.parse(line.at);
  const held = (left: readonly Hold[]) => ({ holds: left, hold: left[0] ?? null });
  if (action === 'start') {
    const first = startSeq === 0 && { firstStart: reason, firstDigest: line.digests[0] ?? '' };
    const anew = (startSeq === 0 || past.endedMs !== null) && {
      firstStartedMs: atMs,
      firstStartedBy: by,
    };
    const host = subject.startsWith('replica/') ? partsOfId(line)[2] : undefined;
    const open = { outcome: undefined, abandon: undefined, abandonedBy: null, endedMs: null };
    return { startedMs: atMs, startSeq: seq, host, ...first, ...anew, ...open };
  }
  if (action === 'resume') return held([]);
  if (action === 'lift-fleet-pause') return held(holds.filter((hold) => !isInherited(hold)));
  if (action === 'abandon') return { abandonedBy: by, abandon: authored(line, atMs) };
  if (action === 'end') {
    const outcome = subject.startsWith('fleet/') ? reason : undefined;
    return { outcome, ...(abandonedBy === null && { endedMs: atMs, ...held([]) }) };
  }
  // A cluster's `stop` line records a failure.
  if (action === 'stop' && !subject.startsWith('fleet/')) return {};
  const kind = action === 'stop' ? 'stopped' : 'paused';
  return held(withHold(holds, { kind, ...authored(line, atMs) }));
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
