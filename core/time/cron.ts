/**
 * Cron expressions as cron itself reads them (crontab(5)): five fields, or a word such as `@daily`.
 * The Temporal server accepts more, and reads some expressions differently: its day fields must
 * both match, `#` begins a comment, a sixth field is the year, `5/15` continues to the end of the
 * field.
 *
 * `cron-parser` is not used, because it would change stored schedules. That package runs on days
 * that match either day field even if one of them is `*` with a step. It also refuses `saturday`,
 * and overlapping lists such as `0,7`.
 */

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The names of the field's values. The first name stands for `min`. */
  readonly names: readonly string[];
}

const months =
  'january february march april may june july august september october november december'.split(
    ' ',
  );
const weekdays = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];

const fields: readonly Field[] = [
  { name: 'minute', min: 0, max: 59, names: [] },
  { name: 'hour', min: 0, max: 23, names: [] },
  { name: 'day of month', min: 1, max: 31, names: [] },
  { name: 'month', min: 1, max: 12, names: months },
  { name: 'day of week', min: 0, max: 7, names: weekdays },
];

const hoursOfDay = 24;

/** Names may be abbreviated to this length. */
const leastLetters = 3;

const words: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
};

export interface Cron {
  /**
   * The expressions that make the server run when cron would. If cron matches either day field,
   * there is one expression for each.
   */
  readonly forServer: readonly string[];
  /** The numbers that each of the five fields allows. */
  readonly values?: readonly ReadonlySet<number>[];
  /** Whether the expression runs every hour, so that a clock change skips no run. */
  readonly isHourly: boolean;
  /** Whether the expression runs in this minute of local time, which is given as if it were UTC. */
  readonly runsAt: (localMs: number) => boolean;
}

/** The expression, or what is wrong with it. */
export function parseCron(text: string): Cron | string {
  const expression = text.trim();
  const parts = (words[expression] ?? expression).split(/\s+/);
  const odd = oddity(expression, parts.length);
  if (odd !== null) return odd;
  const sets: ReadonlySet<number>[] = [];
  for (const [i, field] of fields.entries()) {
    const values = valuesOf(parts[i] ?? '', field);
    if (typeof values === 'string') return values;
    sets.push(values);
  }
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = parts;
  const either = !day.startsWith('*') && !weekday.startsWith('*');
  const [, inHours = new Set(), days = new Set(), inMonths = new Set()] = sets;
  if (!either && Math.min(...days) > Math.max(...[...inMonths].map(daysIn))) {
    return `month ${month} has no day ${day}`;
  }
  const runsAt = (localMs: number): boolean => {
    const at = new Date(localMs);
    const shown = [at.getUTCMinutes(), at.getUTCHours(), at.getUTCDate(), at.getUTCMonth() + 1];
    const matches = [...shown, at.getUTCDay()].map((value, i) => sets[i]?.has(value) === true);
    const [minuteFits, hourFits, dayFits, monthFits, weekdayFits] = matches;
    const onDay = either ? dayFits || weekdayFits : dayFits && weekdayFits;
    return Boolean(minuteFits && hourFits && monthFits && onDay);
  };
  const forServer = either
    ? [`${minute} ${hour} ${day} ${month} *`, `${minute} ${hour} * ${month} ${weekday}`]
    : [expression];
  return { forServer, values: sets, isHourly: inHours.size === hoursOfDay, runsAt };
}

/** How the server would run the unmodified expression; null if that is the same as cron. */
export function serverDifference(expression: string): string | null {
  const cron = parseCron(expression);
  if (typeof cron === 'string') return cron;
  return cron.forServer.length === 1
    ? null
    : 'runs only on days that match both day fields; cron runs on those that match either';
}

/** The number of days that the month has in a leap year. */
function daysIn(month: number): number {
  return new Date(Date.UTC(2000, month, 0)).getUTCDate();
}

/** Finds syntax that the server would accept but read differently from cron. */
function oddity(expression: string, count: number): string | null {
  if (expression.includes('#')) return 'the text after "#" is a comment and is ignored';
  if (expression.startsWith('@every')) {
    return '"@every" names an interval, not a time of day: use --every instead';
  }
  if (/^(CRON_)?TZ=/.test(expression)) return 'give the time zone with --time-zone instead';
  if (expression.startsWith('@') && !(expression in words)) return `"${expression}" is unknown`;
  if (count === fields.length) return null;
  const read = { 6: ': the sixth is read as the year', 7: ': the first is read as seconds' }[count];
  return `it has ${count} fields instead of five${read ?? ''}`;
}

/** The numbers that a field allows, or what is wrong with it. */
function valuesOf(text: string, field: Field): ReadonlySet<number> | string {
  const { name, min, max } = field;
  const values = new Set<number>();
  for (const part of text.split(',')) {
    const [, first = '', last, step] =
      /^([^-/]+)(?:-([^-/]+))?(?:\/0*([1-9]\d?))?$/.exec(part) ?? [];
    const from = first === '*' ? min : valueOf(first, field);
    const to = last === undefined ? from : valueOf(last, field);
    if (from === null || to === null || to < from || (first === '*' && last !== undefined)) {
      return `${name} "${part}" is not between ${min} and ${max}`;
    }
    if (step !== undefined && first !== '*' && last === undefined) {
      return `${name} "${part}" has a step, but no range: write "${first}-${max}/${step}"`;
    }
    const end = first === '*' ? max : to;
    // Sunday is both 0 and 7.
    for (let value = from; value <= end; value += Number(step ?? 1)) {
      values.add(field.names === weekdays ? value % weekdays.length : value);
    }
  }
  return values;
}

function valueOf(text: string, { min, max, names }: Field): number | null {
  const named = names.findIndex((name) => name.startsWith(text.toLowerCase()));
  if (named >= 0 && text.length >= leastLetters) return min + named;
  const value = /^\d{1,2}$/.test(text) ? Number(text) : -1;
  return value >= min && value <= max ? value : null;
}
