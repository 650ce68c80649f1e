/** The texts of a schedule that the commands, the page and the notifications share. */
import { durationText } from '../text/amount-text.ts';
import { zonedText } from '../text/zoned-time.ts';

const stateTexts = {
  waiting: 'waits for another rollout',
  began: 'began',
  missed: 'was missed',
  skipped: 'was skipped, because another rollout was in progress',
  dropped: 'did not begin, because the schedule was paused',
};

interface Run {
  readonly scheduledAt: string;
  readonly state?: keyof typeof stateTexts;
  readonly beganAt?: string;
}

export function scheduledRunText({ scheduledAt, state, beganAt }: Run, timeZone: string): string {
  const result = beganAt ? `began ${zonedText(beganAt, timeZone)}` : state && stateTexts[state];
  return `due ${zonedText(scheduledAt, timeZone)}${result ? `, ${result}` : ''}`;
}

export function everyText(when: {
  readonly everySeconds: number;
  readonly offsetSeconds?: number;
}): string {
  const origin = new Date((when.offsetSeconds ?? 0) * 1000).toISOString();
  return `every ${durationText(when.everySeconds * 1000)}, counted from ${zonedText(origin, 'UTC')}`;
}

export function triggerRemedy(schedule: string): string {
  return `To start a run now, use "quorumshift schedule trigger ${schedule}".`;
}

export function missedText(schedule: string, missed: number): string {
  return `${missed}, because Temporal or the control worker was down when they were due. ${triggerRemedy(schedule)}`;
}
