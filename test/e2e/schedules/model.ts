/** What each command must do to a schedule, while another rollout keeps its fleet busy. */
import type { FleetSchedule } from '../../../schemas/fleet-schedule.ts';
import type { SeededRandom } from '../../../storage/testing/seeded-random.ts';

export type Settings = Pick<FleetSchedule, 'when' | 'timeZone' | 'overlap' | 'paused' | 'note'>;

export interface Model {
  readonly settings: Settings;
  readonly isEdited: boolean;
  readonly lastRun: 'waiting' | 'skipped' | 'dropped' | null;
}

export type Command = { readonly isStale: boolean } & (
  | { readonly kind: 'create' | 'put'; readonly given: Settings }
  | { readonly kind: 'update'; readonly given: Partial<Settings> }
  | { readonly kind: 'pause' | 'resume' | 'trigger' | 'delete' | 'edit' }
);

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Half a year ahead, so that no run becomes due. */
const far = new Date(Date.now() + 180 * 86_400_000);
const month = far.getUTCMonth() + 1;
const year = 365 * 86_400;
const interval = { everySeconds: year, offsetSeconds: Math.floor(far.getTime() / 1000) % year };

const goodTimes: Settings['when'][] = [
  { cron: [`0 12 10 ${month} *`] },
  { cron: [`0 12 10-20/5 ${month} *`, `0 12 11 ${month} *`] },
  interval,
  { at: '2090-01-31T23:00:07+01:00' },
];
const badTimes: Settings['when'][] = [
  { cron: ['61 0 * * *'] },
  { at: '2020-01-01T00:00:00Z' },
  { everySeconds: 3600, offsetSeconds: 7200 },
];
const hoursAhead: Record<string, number> = { UTC: 0, 'Asia/Tokyo': 9 };

export function firstRun({ when, timeZone }: Settings): string {
  if ('at' in when) return new Date(when.at).toISOString();
  if ('everySeconds' in when) return far.toISOString().replace(/\.\d+/, '.000');
  const hour = 12 - (hoursAhead[timeZone] ?? 0);
  return new Date(Date.UTC(far.getUTCFullYear(), month - 1, 10, hour)).toISOString();
}

export function randomCommand(random: SeededRandom, model: Model | null): Command {
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item;
  const rarely = (): boolean => random.below(7) === 0;
  const fresh: Settings = {
    when: pick(rarely() ? badTimes : goodTimes),
    timeZone: pick(rarely() ? ['Local', 'CEST', ''] : Object.keys(hoursAhead)),
    overlap: pick(['skip', 'buffer-one', 'buffer-one']),
    paused: random.below(3) === 0,
    note: pick(['', 'a note']),
  };
  const kind = pick<Command['kind']>(
    model === null && !rarely()
      ? ['create', 'put']
      : [
          'create',
          'put',
          'put',
          'update',
          'update',
          'pause',
          'resume',
          'delete',
          'edit',
          model?.lastRun === 'waiting' ? 'pause' : 'trigger',
        ],
  );
  const isStale = model !== null && !['create', 'edit'].includes(kind) && random.below(4) === 0;
  if (kind === 'create' || kind === 'put')
    return { kind, isStale, given: pick([fresh, model?.settings ?? fresh]) };
  if (kind !== 'update') return { kind, isStale };
  return { kind, isStale, given: Object.fromEntries([pick(Object.entries(fresh))]) };
}

/** Returns the answer, which is an error's code for a refusal, and the schedule afterwards. */
export function apply(model: Model | null, command: Command): [string, Model | null] {
  const { kind, isStale } = command;
  if (kind === 'create' || (kind === 'put' && model === null)) {
    if (isBad(command.given)) return ['usage.invalid', model];
    if (model !== null) return ['schedule.exists', model];
    return ['done', { settings: command.given, isEdited: false, lastRun: null }];
  }
  if (model === null) return ['schedule.not-found', null];
  if (kind === 'put' || kind === 'update') {
    const after = changed(model, command.given);
    if (isSame(after, model)) return ['unchanged', model];
    if (isStale) return ['schedule.changed', model];
    return isBad(after.settings) ? ['usage.invalid', model] : ['done', after];
  }
  if (isStale) return ['schedule.changed', model];
  if (kind === 'delete') return ['done', null];
  if (kind === 'edit') return ['done', { ...model, isEdited: true }];
  if (kind !== 'trigger') return ['done', changed(model, { paused: kind === 'pause', note: kind })];
  const lastRun = model.settings.overlap === 'skip' ? 'skipped' : 'waiting';
  return [lastRun, { ...model, lastRun }];
}

function isBad({ when, timeZone }: Settings): boolean {
  return badTimes.includes(when) || !(timeZone in hoursAhead);
}

function changed({ settings, isEdited, lastRun }: Model, given: Partial<Settings>): Model {
  const pauses = given.paused === true && !settings.paused;
  return {
    settings: { ...settings, ...given },
    isEdited: isEdited && !('when' in given || 'timeZone' in given),
    lastRun: pauses && lastRun === 'waiting' ? 'dropped' : lastRun,
  };
}
