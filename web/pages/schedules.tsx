/** Schedules of fleets' rollouts: when they run next, and which runs were missed. */
import { durationText } from '../../core/text/amount-text.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { Actions } from '../actions/actions.tsx';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { Facts } from '../parts/facts.tsx';
import { Mark } from '../parts/mark.tsx';
import { Refused } from '../parts/refused.tsx';
import { linkTo } from '../route.ts';

type Schedule = Schemas['ScheduleList']['items'][number];

const everyMs = 5_000;

export function Schedules() {
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/schedules')), '', everyMs);
  return (
    <>
      <h1>Schedules</h1>
      {refusal !== null && <Refused refusal={refusal} />}
      {data?.items.length === 0 && (
        <p class="calm">
          There are no schedules. <code>quorumshift schedule create</code> creates one.
        </p>
      )}
      {data?.items.map((schedule) => (
        <One key={schedule.schedule} schedule={schedule} />
      ))}
    </>
  );
}

function One({ schedule }: { readonly schedule: Schedule }) {
  const { schedule: name, fleet, paused, note, next, recent, missed, skipped, running } = schedule;
  const timeText = (iso: string) => zonedText(iso, schedule.timeZone);
  return (
    <section class="card">
      <h2>{name}</h2>
      <Mark
        {...(paused
          ? ({ shape: 'held', text: 'Paused' } as const)
          : running > 0
            ? ({ shape: 'moving', text: 'A run is in progress' } as const)
            : ({ shape: 'waits', text: 'Waiting for its next run' } as const))}
      />
      <Facts
        facts={{
          Fleet: <a href={linkTo('fleet', fleet)}>{fleet}</a>,
          When: whenText(schedule),
          Next: next.length === 0 ? 'never again' : next.slice(0, 3).map(timeText).join(' · '),
          Note: note === '' ? null : note,
          'Last runs':
            recent.length === 0
              ? null
              : recent
                  .slice(0, 3)
                  .map(({ startedAt }) => timeText(startedAt))
                  .join(' · '),
          Missed: missed > 0 ? `${missed}, because Temporal was down when they were due` : null,
          Skipped:
            skipped > 0 ? `${skipped}, because the previous run was still in progress` : null,
        }}
      />
      <Actions
        subject={{ kind: 'schedule', name }}
        allowed={[paused ? 'resume' : 'pause', 'trigger']}
      />
    </section>
  );
}

function whenText({ when, timeZone }: Schedule): string {
  if ('cron' in when) return `${when.cron.join('; ')} (${timeZone})`;
  if ('at' in when) return `once, at ${zonedText(when.at, timeZone)}`;
  return `every ${durationText(when.everySeconds * 1000)}`;
}
