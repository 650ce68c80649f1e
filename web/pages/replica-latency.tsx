/** How long the appends of a live replica take, while the page is open. */
import { useEffect, useState } from 'preact/hooks';

import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { Chart } from '../parts/chart.tsx';

/** Each is a figure of the last minute, and a call of the machine's agent. */
const everyMs = 5_000;

/** An hour. */
const mostSamples = 720;

type Latency = NonNullable<Schemas['ReplicaLatency']['latency']>;

interface Sample extends Latency {
  readonly atMs: number;
}

export function ReplicaLatency({
  replica,
  results,
}: {
  readonly replica: { readonly cluster: string; readonly member: string };
  readonly results: Schemas['MigrationStatus']['results'];
}) {
  const [samples, setSamples] = useState<readonly Sample[]>([]);
  const path = { params: { path: replica } };
  const { data, refusal } = useAnswer(
    () => answered(calls.GET('/v1/migrations/{cluster}/{member}/latency', path)),
    `${replica.cluster}/${replica.member}`,
    everyMs,
  );
  useEffect(() => {
    const latency = data?.latency ?? null;
    if (latency === null) return;
    setSamples((before) => [...before.slice(1 - mostSamples), { ...latency, atMs: Date.now() }]);
  }, [data]);
  const pauses = results.flatMap(({ did, step, info }) => {
    const ms = info['pauseMs'];
    return typeof ms === 'number' ? [{ did, step, ms }] : [];
  });
  const line = (label: string, colour: '--accent' | '--soft', key: keyof Latency) => ({
    label,
    colour,
    values: samples.map((sample) => sample[key]),
  });
  return (
    <section>
      <h2>Appends</h2>
      {refusal !== null && <p class="soft">{refusal.message}</p>}
      {data?.latency === null && <p class="soft">No storage host serves this replica now.</p>}
      {samples.length > 0 && (
        <Chart
          title="Append latency"
          unit="ms"
          timesMs={samples.map(({ atMs }) => atMs)}
          lines={[
            line('99th percentile', '--accent', 'appendP99Ms'),
            line('median', '--soft', 'appendP50Ms'),
          ]}
        />
      )}
      {pauses.length > 0 && (
        <>
          <h3>Write pauses</h3>
          <ul class="bars">
            {pauses.map(({ did, step, ms }) => (
              <li key={step}>
                <span>{did}</span>
                <meter min="0" max={Math.max(10, ...pauses.map((one) => one.ms))} value={ms}>
                  {ms}
                </meter>
                {ms.toFixed(1)} ms
              </li>
            ))}
          </ul>
        </>
      )}
    </section>
  );
}
