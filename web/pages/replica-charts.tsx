/** What a replica's clients feel during its migration, and how fast it is copied. */
import type { Phase } from '../../core/phases.ts';
import type { StepView } from '../../core/view/replica-steps.ts';
import type { Schemas } from '../api.ts';
import { useHistory } from '../history.ts';
import { Chart, type Annotations } from '../parts/chart.tsx';
import { Panel } from '../parts/panel.tsx';

type Sample = Schemas['ReplicaHistory']['samples'][number];

/** Samples that are further apart are not joined by a line. */
const gapMs = 60_000;

/** How much is shown of the time before the migration. */
const beforeMs = 5 * 60_000;

const bytesPerMebibyte = 1024 * 1024;

export function ReplicaCharts({ migration }: { readonly migration: Schemas['Migration'] }) {
  const { replica, summary, startedAt } = migration;
  const history = useHistory(replica);
  const fromMs = Date.parse(startedAt) - beforeMs;
  const samples = withGaps(history.samples.filter(({ atMs }) => atMs >= fromMs));
  const isLive = summary.mode === 'live';
  const annotations = annotationsOf(summary.steps);
  const chart = (title: string, unit: string, lines: Record<string, Reading>) => {
    const drawn = Object.entries(lines).map(([label, read]) => ({
      label,
      values: samples.map((sample) => (sample.isGap ? null : (read(sample) ?? null))),
    }));
    if (drawn.every(({ values }) => values.every((value) => value === null))) return [];
    const timesMs = samples.map(({ atMs }) => atMs);
    return [<Chart key={title} {...{ title, unit, timesMs, annotations }} lines={drawn} />];
  };
  // The storage host reports a lag of 0 without a mirror.
  const hasMirror = (atMs: number) =>
    annotations.spans.some(({ fromMs: from, toMs }) => atMs >= from && atMs <= (toMs ?? atMs));
  const hasCopied = samples.some(({ copyBytesPerSecond: rate }) => rate !== null && rate > 0);
  const charts = [
    ...chart('Append latency', 'ms', {
      p99: ({ latency }) => latency?.appendP99Ms,
      median: ({ latency }) => latency?.appendP50Ms,
    }),
    ...chart('Write rate', 'entries/s', { writes: ({ latency }) => latency?.entriesPerSecond }),
    ...chart('Mirror lag', 'ms', {
      p99: ({ atMs, latency }) => (hasMirror(atMs) ? latency?.mirrorLagP99Ms : null),
    }),
    ...chart('Copy and validation', 'MiB/s', {
      rate: ({ copyBytesPerSecond: rate }) => (hasCopied ? (rate ?? 0) / bytesPerMebibyte : null),
    }),
  ];
  if (!isLive && charts.length === 0) return null;
  const problem = history.refusal?.message ?? history.problem;
  const isShaded = annotations.spans.length > 0 && charts.length > 0;
  return (
    <Panel title="Performance" note={isShaded ? <span class="key band">dual write</span> : null}>
      {problem !== null && <p class="soft">The last measurement failed: {problem}</p>}
      {charts.length === 0 && problem === null && (
        <p class="soft">
          {samples.length === 0 ? 'Measuring …' : 'No storage host serves this replica now.'}
        </p>
      )}
      <div class="charts">{charts}</div>
      {isLive && charts.length > 0 && (
        <small>Latency and lag are percentiles of the minute before each sample.</small>
      )}
    </Panel>
  );
}

type Reading = (sample: Sample) => number | null | undefined;

function withGaps(samples: readonly Sample[]): (Sample & { readonly isGap?: true })[] {
  return samples.flatMap((sample, i) => {
    const lastMs = samples[i - 1]?.atMs ?? sample.atMs;
    if (sample.atMs - lastMs <= gapMs) return [sample];
    return [{ ...sample, atMs: lastMs + 1, isGap: true as const }, sample];
  });
}

const momentTexts: Partial<Record<Phase, string>> = {
  swap: 'cutover',
  'rollback-swap': 'rollback',
};

/** Dual write lasts from the end of `mirror` until the mirror is lost, discarded or finalized. */
function annotationsOf(steps: readonly StepView[]): Annotations {
  const spans: { fromMs: number; toMs: number | null }[] = [];
  const moments: { atMs: number; label: string }[] = [];
  for (const { phase, outcome, endedMs } of steps) {
    if (endedMs === null || outcome === null) continue;
    const [open, label] = [spans.at(-1), momentTexts[phase]];
    const isOver = outcome === 'lost' || phase === 'discard' || phase === 'finalize';
    if (open?.toMs === null && (isOver || phase === 'mirror')) open.toMs = endedMs;
    if (outcome !== 'done') continue;
    if (phase === 'mirror') spans.push({ fromMs: endedMs, toMs: null });
    if (label !== undefined) moments.push({ atMs: endedMs, label });
  }
  return { spans, moments };
}
