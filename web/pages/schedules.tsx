/** Schedules of fleets' rollouts: when they run next, and which runs were missed. */
import { frozenRunText, zonedFreezeText } from '../../core/migration/freezes.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { headlineOf } from '../../core/view/headlines.ts';
import {
  missedText,
  scheduledRunText,
  selectedText,
  whenText,
} from '../../core/view/schedule-view.ts';
import { Actions } from '../actions/actions.tsx';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { Facts, Lines } from '../parts/facts.tsx';
import { Goal } from '../parts/goal.tsx';
import { Badge } from '../parts/mark.tsx';
import { Loading } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';
import { linkTo } from '../route.ts';
import { StartLink } from '../start/start-link.tsx';
import { personOf } from '../wording.ts';
import { ScheduleRuns } from '../health/schedule-runs.tsx';

type Schedule = Schemas['ScheduleList']['items'][number];

/** How often the list is refreshed. Each list is a visibility call of Temporal. */
const everyMs = 5_000;

const shownTimes = 3;
const shownClusters = 20;

export function Schedules() {
  const asked = () => answered(calls.GET('/v1/schedules'));
  const { data, refusal, again } = useAnswer(asked, { name: 'the schedules', everyMs });
  return (
    <>
      <div class="page-head">
        <h1>Schedules</h1>
        <StartLink to="schedule">Plan a schedule</StartLink>
      </div>
      {refusal !== null && <Refused refusal={refusal} />}
      {data === null && refusal === null && <Loading />}
      {data?.items.length === 0 && <p class="calm">There are no schedules.</p>}
      {data?.items.map((schedule) => (
        <One key={schedule.schedule} schedule={schedule} onDone={again} />
      ))}
      <p class="soft">
        <a href="#/reports">Reports of earlier runs</a>, also of deleted schedules
      </p>
    </>
  );
}

function One({ schedule, onDone }: { readonly schedule: Schedule; readonly onDone: () => void }) {
  const { schedule: name, fleet, paused, note, next, recent, missed, skipped, notes } = schedule;
  const times = (all: readonly string[]) => (
    <Lines
      texts={all
        .slice(0, shownTimes)
        .map(
          (iso) => `${zonedText(iso, schedule.timeZone)}${frozenRunText(schedule.freezes, iso)}`,
        )}
    />
  );
  const runs = recent.slice(0, shownTimes).map((run) => scheduledRunText(run, schedule.timeZone));
  const hasRun = recent.length > 0;
  const goal = schedule.goal && { ...schedule.goal, from: null };
  return (
    <section class="panel">
      <div class="panel-head">
        <div class="title">
          <h2>{name}</h2>
          <Badge {...stateOf(schedule)} />
        </div>
        <Actions
          subject={{ kind: 'schedule', name }}
          allowed={[paused ? 'resume' : 'pause', 'trigger', 'delete']}
          {...(goal && { goal })}
          onDone={onDone}
        />
      </div>
      <Facts
        facts={{
          Fleet: hasRun ? <a href={linkTo('fleet', fleet)}>{fleet}</a> : fleet,
          Selection: schedule.selection?.labels && selectedText(schedule.selection),
          Clusters: clustersText(schedule),
          When: whenText(schedule.when, schedule.timeZone, schedule.timeZone),
          'Next runs': paused
            ? 'none while it is paused'
            : next.length === 0
              ? 'none'
              : times(next),
          'Last runs': hasRun ? <Lines texts={runs} /> : null,
          Remarks: notes?.length ? <Lines texts={notes} /> : null,
          Freezes: schedule.freezes && (
            <Lines texts={schedule.freezes.map((one) => zonedFreezeText(one, schedule.timeZone))} />
          ),
          Missed: missed > 0 ? missedText(name, missed) : null,
          Skipped:
            skipped > 0 ? `${skipped}, because the previous run was still in progress` : null,
          Note: note === '' ? null : personOf(note),
          'Created by': personOf(schedule.requestedBy),
        }}
      />
      {goal && <Goal summary={goal} />}
      {hasRun && (
        <ScheduleRuns schedule={name} timeZone={schedule.timeZone} running={schedule.running} />
      )}
    </section>
  );
}

function stateOf({ paused, running, next, recent }: Schedule) {
  if (paused) return { tone: 'held', text: 'Paused' } as const;
  if (running > 0 && recent[0]?.state === 'waiting')
    return { tone: 'waits', text: 'A run waits for another rollout' } as const;
  const progress = recent[0]?.progress;
  if (progress !== undefined && headlineOf(progress).tone !== 'moving') return headlineOf(progress);
  if (running > 0) return { tone: 'moving', text: 'A run is in progress' } as const;
  return { tone: 'waits', text: next.length === 0 ? 'Ended' : 'Waiting for its next run' } as const;
}

/** Lists a schedule's clusters in the order of their rollout. */
function clustersText({ pinnedClusters: names, followInventory }: Schedule): string | null {
  if (names === undefined) return null;
  const more = names.length > shownClusters ? ` and ${names.length - shownClusters} more` : '';
  const follows = followInventory === true ? ' (follows the inventory)' : '';
  return `${names.slice(0, shownClusters).join(', ')}${more}${follows}`;
}
