/** The texts of a schedule that the commands, the page and the notifications share. */
import type { Labels } from '../roles.ts';
import { durationText } from '../text/amount-text.ts';
import { oneLine } from '../text/one-line.ts';
import { zonedText } from '../text/zoned-time.ts';
import { endedHeadline, totalsText } from './report-view.ts';

const stateTexts = {
  waiting: 'waits for another rollout',
  began: 'began',
  missed: 'was missed',
  skipped: 'was skipped',
  dropped: 'did not begin, because the schedule was paused',
};

interface Run {
  readonly scheduledAt: string;
  readonly state?: keyof typeof stateTexts;
  readonly reason?: string;
  readonly beganAt?: string;
  readonly progress?: string;
  readonly outcome?: string;
  readonly totals?: Parameters<typeof totalsText>[0];
}

export function scheduledRunText(run: Run, timeZone: string): string {
  const { scheduledAt, state, reason, beganAt } = run;
  const because = state === 'skipped' && reason ? `, because ${oneLine(reason)}` : '';
  const result = beganAt ? `began ${zonedText(beganAt, timeZone)}` : state && stateTexts[state];
  return `due ${zonedText(scheduledAt, timeZone)}${result ? `, ${result}` : ''}${because}${fateText(run)}`;
}

function fateText({ progress, outcome, totals }: Run): string {
  const state = outcome ?? progress;
  if (state === undefined) return '';
  return `: ${endedHeadline({ outcome: state, ...(totals && { totals }) }).text.toLowerCase()}${totals ? `; ${totalsText(totals)}` : ''}`;
}

type Times =
  | { readonly cron: readonly string[] }
  | { readonly at: string }
  | { readonly everySeconds: number; readonly offsetSeconds?: number };

interface Selection {
  readonly clusters?: readonly string[];
  readonly labels?: Labels;
}

export function whenText(when: Times, timeZone: string, originZone = 'UTC'): string {
  if ('cron' in when) return `${when.cron.join('; ')} (${timeZone})`;
  if ('at' in when) return `once, at ${zonedText(when.at, timeZone)}`;
  const origin = new Date((when.offsetSeconds ?? 0) * 1000).toISOString();
  return `every ${durationText(when.everySeconds * 1000)}, counted from ${zonedText(origin, originZone)}`;
}

/** Such as `kv, orders, env=prod`, or `all`. */
export function selectedText({ clusters = [], labels = {} }: Selection): string {
  const names = clusters.length > 10 ? [`${clusters.length} by name`] : clusters;
  return [...names, ...Object.entries(labels).map((label) => label.join('='))].join(', ') || 'all';
}

interface ScheduleSettings {
  readonly reason?: string | undefined;
  readonly fleet?: string;
  readonly when?: Times;
  readonly timeZone?: string;
  readonly selection?: Selection;
  readonly followInventory?: boolean;
}

/** The reason in the audit log's lines about a schedule: what the request has set. */
export function settingsText(given: ScheduleSettings): string {
  const { reason, fleet, when, timeZone, selection, followInventory: follows } = given;
  const times = when && `when: ${whenText(when, timeZone ?? 'in its time zone')}`;
  return [
    reason,
    fleet && `fleet: ${fleet}`,
    times ?? (timeZone && `time zone: ${timeZone}`),
    selection && `clusters: ${selectedText(selection)}`,
    follows !== undefined && `${follows ? 'follows' : 'does not follow'} the inventory`,
  ]
    .filter(Boolean)
    .join('; ');
}

export function triggerRemedy(schedule: string): string {
  return `To start a run now, use "quorumshift schedule trigger ${schedule}".`;
}

export function missedText(schedule: string, missed: number): string {
  return `${missed}, because Temporal or the control worker was down when they were due. ${triggerRemedy(schedule)}`;
}
