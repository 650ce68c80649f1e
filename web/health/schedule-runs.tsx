/** A schedule's last runs, with their outcomes and the space that they freed. */
import { bytesText } from '../../core/text/amount-text.ts';
import { outcomeText } from '../../core/view/health-view.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';

export function ScheduleRuns({
  schedule,
  running,
}: {
  readonly schedule: string;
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
    <div class="figures" tabIndex={0} role="region" aria-label={`Runs of ${schedule}`}>
      <table>
        <thead>
          <tr>
            <th scope="col">Started</th>
            <th scope="col">Clusters</th>
            <th scope="col">Space freed</th>
          </tr>
        </thead>
        <tbody>
          {data.runs.map((run) => (
            <tr key={run.rolloutId}>
              <td>
                <Time at={run.startedMs} />
              </td>
              <td>{outcomesText(run)}</td>
              <td>{run.freedBytes === null ? '–' : bytesText(run.freedBytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function outcomesText({ outcomes, clusters }: Schemas['ScheduleRuns']['runs'][number]): string {
  const left = outcomes.reduce((rest, one) => rest - one.clusters, clusters);
  const ended = outcomes.map((one) => `${one.clusters} ${outcomeText(one)}`);
  return [...ended, ...(left > 0 ? [`${left} without a result`] : [])].join(', ');
}
