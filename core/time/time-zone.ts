/** Wall-clock time in a time zone, and its clock changes. */

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** The largest offset from UTC, in either direction. */
const furthestMs = 16 * hourMs;

/** The clocks of one time zone. Local times are milliseconds as if they were UTC. */
class TimeZone {
  readonly #format: Intl.DateTimeFormat;

  constructor(timeZone: string) {
    this.#format = new Intl.DateTimeFormat('en', {
      timeZone,
      calendar: 'gregory',
      numberingSystem: 'latn',
      hourCycle: 'h23',
      year: 'numeric',
      month: 'numeric',
      day: 'numeric',
      hour: 'numeric',
      minute: 'numeric',
      second: 'numeric',
    });
  }

  /**
   * The zone's name in its usual capitalization. For an alias, such as Asia/Kolkata, the result may
   * be another name.
   */
  get name(): string {
    return this.#format.resolvedOptions().timeZone;
  }

  /** How far local time is ahead of UTC then, in milliseconds. */
  offsetAt(ms: number): number {
    const parts: Record<string, number> = {};
    for (const { type, value } of this.#format.formatToParts(ms)) parts[type] = Number(value);
    const { year = 0, month = 1, day = 1, hour = 0, minute = 0, second = 0 } = parts;
    const local = Date.UTC(year, month - 1, day, hour, minute, second);
    return local - Math.floor(ms / 1000) * 1000;
  }

  /** The first moment at which the clock shows this time or a later one. */
  instantOf(local: number): number {
    const beforeMs = local - furthestMs;
    const afterMs = local + furthestMs;
    const before = this.offsetAt(beforeMs);
    const after = this.offsetAt(afterMs);
    if (before === after) return local - before;
    const setMs = this.changeWithin(beforeMs, afterMs);
    return local - before < setMs ? local - before : Math.max(setMs, local - after);
  }

  /** The moment of the clock change, given that there is one between these two times. */
  changeWithin(fromMs: number, toMs: number): number {
    const before = this.offsetAt(fromMs);
    let [beforeMs, afterMs] = [fromMs, toMs];
    while (afterMs - beforeMs > 1) {
      const middleMs = Math.floor((beforeMs + afterMs) / 2);
      if (this.offsetAt(middleMs) === before) beforeMs = middleMs;
      else afterMs = middleMs;
    }
    return afterMs;
  }
}

const zones = new Map<string, TimeZone>();

/** Returns the zone of this name. Zones are cached, because creating a zone takes a millisecond. */
export function zoneOf(name: string): TimeZone {
  let zone = zones.get(name);
  if (zone === undefined) {
    zone = new TimeZone(name);
    zones.set(name, zone);
  }
  return zone;
}

export function isKnownZone(name: string): boolean {
  try {
    zoneOf(name);
    return true;
  } catch {
    return false;
  }
}

/**
 * The names that `Intl` accepts beyond the IANA database: offsets, and ICU's abbreviations, which
 * mislead. ICU's `BST` is Dhaka, and its `AST` is Alaska.
 */
const foreignNames =
  /^([^a-z]|SystemV\/|((A[CEGRS]|B[ES]|C[ANST]|E[AC]|I[ES]|JS|MI|N[ES]|P[LNRS]|SS|VS)T)$)/i;

/** Whether new input may name this zone. A stored name only has to be {@link isKnownZone}. */
export function isZoneName(name: string): boolean {
  return !foreignNames.test(name) && isKnownZone(name);
}

/** A word that begins in lower case, or a place in capitals. */
const wrongCapitals = /(?:^|[/_])(?!of_|es_)[a-z]|[A-Z]{4}.*\/|\/.*[A-Z]{4}/;

/**
 * `Intl` ignores capitals, but the Temporal server does not.
 * @returns the correctly capitalized name of this known zone; null if the given name is correct
 */
export function betterSpelling(given: string): string | null {
  const { name } = zoneOf(given);
  const isLink = name.toLowerCase() !== given.toLowerCase();
  return (isLink ? wrongCapitals.test(given) : name !== given) ? name : null;
}
