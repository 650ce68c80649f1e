/** A schedule's last runs, with their outcomes, the space that they freed and their downtime. */
import type { VNode } from 'preact';

import { bytesText } from '../../core/text/amount-text.ts';
import { zonedText } from '../../core/text/zoned-time.ts';
import { isKnownZone } from '../../core/time/time-zone.ts';
import { outcomeText } from '../../core/view/health-view.ts';
import { downText, hadNothingToDo } from '../../core/view/report-view.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { Chart } from '../parts/chart.tsx';
import { Refused } from '../parts/refused.tsx';
import { reportLink } from '../route.ts';

type Run = Schemas['ScheduleRuns']['runs'][number];

export function ScheduleRuns({
  schedule,
  timeZone,
  running,
}: {
  readonly schedule: string;
  readonly timeZone: string;
  readonly running: number;
}) {
  const params = { path: { schedule } };
  const ask = () => answered(calls.GET('/v1/schedules/{schedule}/runs', { params }));
  const { data, refusal } = useAnswer(ask, {
    name: `the runs of ${schedule}`,
    about: String(running),
    everyMs: 30_000,
    isAside: true,
  });
  if (refusal !== null) return <Refused refusal={refusal} />;
  if (data === null || data.runs.length === 0) return null;
  return (
    <>
      <Trends
        timeZone={timeZone}
        runs={data.runs.filter(({ outcome }) => outcome !== null).toReversed()}
      />
      <div class="figures" tabIndex={0} role="region" aria-label={`Runs of ${schedule}`}>
        <table>
          <thead>
            <tr>
              <th scope="col">Started</th>
              <th scope="col">Clusters</th>
              <th scope="col">Space freed</th>
              <th scope="col">Longest downtime</th>
              <th scope="col">Report</th>
            </tr>
          </thead>
          <tbody>
            {data.runs.map((run) => (
              <tr key={run.rolloutId}>
                <td>{zonedText(new Date(run.startedMs).toISOString(), timeZone)}</td>
                <td>{outcomesText(run)}</td>
                <td>{run.freedBytes === null ? '–' : bytesText(run.freedBytes)}</td>
                <td>{run.longestDowntimeMs === null ? '–' : downText(run.longestDowntimeMs)}</td>
                <td>
                  {run.outcome === null ? (
                    '–'
                  ) : (
                    <a href={reportLink('fleet', run.fleet, run.rolloutId)}>{run.rolloutId}</a>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

/** @param runs those that have a report, the oldest first */
function Trends({
  runs,
  timeZone,
}: {
  readonly runs: readonly Run[];
  readonly timeZone: string;
}): VNode | null {
  if (runs.length < 2) return null;
  const isLarge = runs.some(({ freedBytes }) => (freedBytes ?? 0) >= 2 ** 30);
  const [unit, scale] = isLarge ? ['GiB', 2 ** 30] : ['MiB', 2 ** 20];
  const shared = {
    timeZone: isKnownZone(timeZone) ? timeZone : 'UTC',
    timesMs: runs.map(({ startedMs }) => startedMs),
    annotations: { spans: [], moments: [] },
  };
  const freed = runs.map(({ freedBytes: bytes }) => bytes && bytes / scale);
  const down = runs.map(({ longestDowntimeMs: ms }) => ms && ms / 1000);
  return (
    <div class="charts">
      <Chart
        title="Space freed by each run"
        unit={unit}
        lines={[{ label: 'Freed', values: freed }]}
        {...shared}
      />
      <Chart
        title="Longest downtime of each run"
        unit="s"
        lines={[{ label: 'Downtime', values: down }]}
        {...shared}
      />
    </div>
  );
}

function outcomesText({ outcome, totals, outcomes, clusters }: Run): string {
  if (outcome !== null && totals && hadNothingToDo({ outcome, totals }))
    return `${clusters} had nothing to do`;
  const left = outcomes.reduce((rest, one) => rest - one.clusters, clusters);
  const ended = outcomes.map((one) => `${one.clusters} ${outcomeText(one)}`);
  return [...ended, ...(left > 0 ? [`${left} without a result`] : [])].join(', ');
}
