/** A freeze keeps new work from starting in the clusters that it covers (OPS-21). Pure. */
import { authoredText } from '../decisions/decision.ts';
import { labelsText, type Labels } from '../roles.ts';
import { fieldDifferences, type FieldDifference } from '../text/field-differences.ts';
import { zonedText } from '../text/zoned-time.ts';

export interface Freeze {
  readonly id: string;
  /** A request with this name finds the freeze while the freeze is standing or coming. */
  readonly name?: string;
  readonly by: string;
  readonly reason: string;
  /** The freeze covers everything if both `cluster` and `labels` are null. */
  readonly cluster: string | null;
  readonly labels: Labels | null;
  readonly createdMs: number;
  /**
   * Null if the freeze began when it was created, so that no other machine's clock can delay it.
   */
  readonly fromMs: number | null;
  /** The exclusive end. Null if the freeze lasts until it is lifted. */
  readonly untilMs: number | null;
}

/** A freeze as a run sees it. */
export interface RunFreeze extends Freeze {
  /**
   * The positions of a fleet's clusters that the freeze covers. Absent if the freeze covers the
   * whole run.
   */
  readonly positions?: readonly number[];
  /**
   * Set if this entry summarizes that many freezes, because listing them would make the answer too
   * long.
   */
  readonly more?: number;
}

/** The part of a report, a plan or a schedule that names its standing and coming freezes. */
export interface WithFreezes {
  /** Absent if there are none, or if the control store has not answered. */
  readonly freezes?: readonly Freeze[];
}

export function withFreezes(freezes: readonly RunFreeze[] = []): WithFreezes {
  const named = freezes.filter(({ more }) => more === undefined);
  if (named.length === 0) return {};
  return { freezes: named.map(({ positions: _positions, ...freeze }) => freeze) };
}

/**
 * Omits the freezes that begin at or after the run's deadline, when the run may start nothing
 * anyway.
 */
export function freezesBefore({ freezes = [] }: WithFreezes, deadlineMs: number): WithFreezes {
  return withFreezes(freezes.filter(({ fromMs }) => fromMs === null || fromMs < deadlineMs));
}

/** A run that nobody holds has ended within this time, so a later freeze does not concern it. */
const runMs = 7 * 24 * 3_600_000;

/** The freezes that stand now, and those that a run with one of these starts may meet. */
export function freezesNear(
  { freezes = [] }: WithFreezes,
  { nowMs, startsMs = [nowMs] }: { readonly nowMs: number; readonly startsMs?: readonly number[] },
): Freeze[] {
  const meets = ({ fromMs, untilMs }: Freeze, startMs: number): boolean =>
    (fromMs ?? -Infinity) < startMs + runMs && startMs < (untilMs ?? Infinity);
  return freezes.filter((one) => isStanding(one, nowMs) || startsMs.some((ms) => meets(one, ms)));
}

/** A workflow may act on the store's answer for this long after it has asked. */
export const freezesFreshMs = 15_000;

/**
 * How long a new freeze needs to take effect: `freezesFreshMs`, plus the minute for which a
 * permission to stop or cut over is valid.
 */
export const freezeTakesEffectMs = freezesFreshMs + 60_000;

export function isStanding({ fromMs, untilMs }: Freeze, atMs: number): boolean {
  return (fromMs ?? -Infinity) <= atMs && atMs < (untilMs ?? Infinity);
}

export function coversEverything({ cluster, labels }: Pick<Freeze, 'cluster' | 'labels'>): boolean {
  return cluster === null && labels === null;
}

/** The freezes in effect at that time. The one that ends last comes first. */
export function standingAt<One extends Freeze>(freezes: readonly One[], atMs: number): One[] {
  const endOf = ({ untilMs }: Freeze): number => untilMs ?? Number.MAX_SAFE_INTEGER;
  return freezes.filter((one) => isStanding(one, atMs)).toSorted((a, b) => endOf(b) - endOf(a));
}

/** The freezes that begin later. The next one comes first. */
export function comingAfter<One extends Freeze>(freezes: readonly One[], atMs: number): One[] {
  return freezes
    .filter(({ fromMs }) => fromMs !== null && fromMs > atMs)
    .toSorted((a, b) => (a.fromMs ?? 0) - (b.fromMs ?? 0));
}

/** `everything`, `cluster kv`, or `the clusters with env=prod`. */
export function scopeText({ cluster, labels }: Pick<Freeze, 'cluster' | 'labels'>): string {
  if (cluster !== null) return `cluster ${cluster}`;
  return labels === null ? 'everything' : `the clusters with ${labelsText(labels)}`;
}

/** Such as `ann has frozen everything until 2027-12-01 00:00 UTC (freeze 5d41c0de): sale`. */
export function freezeText(freeze: RunFreeze): string {
  return zonedFreezeText(freeze, 'UTC');
}

export function zonedFreezeText(freeze: RunFreeze, zone: string): string {
  const { id, by, reason, fromMs, untilMs, more } = freeze;
  if (more !== undefined) return `one of ${more} further freezes covers it`;
  const from = fromMs === null ? '' : ` from ${zonedMomentText(fromMs, zone)}`;
  const until = untilMs === null ? 'without an end' : `until ${zonedMomentText(untilMs, zone)}`;
  const what = `${scopeText(freeze)}${from} ${until} (freeze ${id})`;
  return authoredText({ by, reason }, `has frozen ${what}`);
}

/** How a new freeze differs from a stored one. All starts in the past are the same. */
export function freezeDifferences(stored: Freeze, wanted: Freeze): FieldDifference[] {
  const fieldsOf = ({ reason, cluster, labels, fromMs, untilMs }: Freeze): object => ({
    reason,
    cluster,
    labels,
    from: fromMs === null || fromMs <= wanted.createdMs ? 'now' : momentText(fromMs),
    until: untilMs === null ? 'no end' : momentText(untilMs),
  });
  return fieldDifferences(fieldsOf(stored), fieldsOf(wanted));
}

/** The reason in the audit log's lines about a lift. */
export function liftText(freeze: Freeze, reason = ''): string {
  return `${reason === '' ? '' : `${reason}; `}lifts this: ${freezeText(freeze)}`;
}

export function liftCommand({ id, more }: Pick<RunFreeze, 'id' | 'more'>): string {
  return more === undefined ? `quorumshift freeze lift ${id}` : 'quorumshift freeze list';
}

/**
 * Returns the note for a schedule's run that is due during one of the freezes; empty for any other
 * run.
 */
export function frozenRunText(freezes: readonly Freeze[] = [], dueAt: string): string {
  const [freeze] = standingAt(freezes, Date.parse(dueAt));
  return freeze === undefined ? '' : ` (in freeze ${freeze.id})`;
}

/** The wait of a run that a freeze holds back. */
export function frozenWaiting(freeze: Freeze): {
  readonly kind: 'frozen';
  readonly reason: string;
  readonly remedy: string;
} {
  const remedy = `wait, or run "${liftCommand(freeze)}"`;
  return { kind: 'frozen', reason: freezeText(freeze), remedy };
}

/** Such as `2027-12-01 00:00 UTC`, with seconds only if there are some. */
export function momentText(ms: number): string {
  const time = new Date(ms).toISOString().slice(0, -5).replace(/^\+0*/, '').replace('T', ' ');
  return `${time.replace(/:00$/, '')} UTC`;
}

export function zonedMomentText(ms: number, zone: string): string {
  return zone === 'UTC' ? momentText(ms) : zonedText(new Date(ms).toISOString(), zone);
}
