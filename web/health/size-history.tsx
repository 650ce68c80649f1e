/** A cluster's size over time, with a mark at the end of each successful run. */
import { useAnswer } from '../answer.ts';
import { answered, calls } from '../api.ts';
import { Chart } from '../parts/chart.tsx';
import { Loading } from '../parts/panel.tsx';
import { Refused } from '../parts/refused.tsx';

export function SizeHistory({
  cluster,
  checkedMs,
}: {
  readonly cluster: string;
  readonly checkedMs: number | null;
}) {
  const params = { path: { cluster } };
  const ask = () => answered(calls.GET('/v1/cluster-health/{cluster}/history', { params }));
  const { data, refusal } = useAnswer(ask, {
    name: `the sizes of ${cluster}`,
    about: String(checkedMs),
  });
  if (refusal !== null) return <Refused refusal={refusal} />;
  if (data === null) return <Loading />;
  const { sizes, results } = data;
  if (sizes.length === 0) return <p class="soft">Its size has not been measured yet.</p>;
  const [unit, scale] = sizes.some(({ bytes }) => bytes >= 2 ** 30)
    ? ['GiB', 2 ** 30]
    : ['MiB', 2 ** 20];
  // Only the newest mark has a label, because those of a year would overlap.
  const moments = results
    .filter(({ outcome }) => outcome === 'finalized')
    .map(({ atMs, isCompaction }, i) => ({
      atMs,
      label: i > 0 ? '' : isCompaction ? 'compaction' : 'rollout',
    }));
  const unused = sizes.map(({ reclaimableBytes: bytes }) => bytes && bytes / scale);
  const isKnown = unused.some((bytes) => bytes !== null);
  return (
    <Chart
      key={isKnown}
      title="Size over time"
      unit={unit}
      timesMs={sizes.map(({ atMs }) => atMs)}
      lines={[
        { label: 'Size', values: sizes.map(({ bytes }) => bytes / scale) },
        ...(isKnown ? [{ label: 'Reclaimable', values: unused }] : []),
      ]}
      annotations={{ spans: [], moments }}
    />
  );
}
