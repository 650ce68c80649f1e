/** Values over time, as lines. The legend has the values under the pointer, or else the newest. */
import { useEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';

import { zonedText } from '../../core/text/zoned-time.ts';
import { timeText } from '../clock.ts';

export interface Line {
  readonly label: string;
  /** Null where there is no value. */
  readonly values: readonly (number | null)[];
}

/** What happened meanwhile. A span without an end continues. */
export interface Annotations {
  readonly spans: readonly { readonly fromMs: number; readonly toMs: number | null }[];
  readonly moments: readonly { readonly atMs: number; readonly label: string }[];
}

interface ChartOptions {
  readonly title: string;
  readonly unit: string;
  readonly timesMs: readonly number[];
  /** One or two. */
  readonly lines: readonly Line[];
  readonly annotations: Annotations;
  /** By default the browser's. */
  readonly timeZone?: string;
}

const height = 150;

/** The time axis is never shorter, so that a single sample has a scale too. */
const leastSeconds = 60;

/** The axis includes a span that began this long before the first sample, with a margin. */
const markedSeconds = 15 * 60;
const marginSeconds = 5;

export function Chart(options: ChartOptions) {
  const { title, unit, timesMs, lines, timeZone } = options;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const latest = useRef(options);
  latest.current = options;
  const [hovered, setHovered] = useState<number | null>(null);
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const draw = () => {
      plot.current?.destroy();
      const settings = settingsFor(element, { latest: () => latest.current, setHovered });
      plot.current = new UPlot(settings, dataOf(latest.current), element);
    };
    draw();
    const resized = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height }),
    );
    resized.observe(element);
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.addEventListener('change', draw);
    return () => {
      resized.disconnect();
      scheme.removeEventListener('change', draw);
      plot.current?.destroy();
    };
  }, []);
  const annotated = JSON.stringify(options.annotations);
  useEffect(() => plot.current?.setData(dataOf(options)), [timesMs.at(-1), annotated]);
  const at = hovered ?? timesMs.length - 1;
  const atMs = timesMs[at];
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong>
        <small>{atMs !== undefined && captionText(atMs, timeZone)}</small>
        <span class="legend">
          {lines.map(({ label, values }, i) => (
            <small key={label} class={`key line-${i}`}>
              {label} <b>{valueText(values[at] ?? null, unit)}</b>
            </small>
          ))}
        </span>
      </figcaption>
      <div ref={box} aria-hidden="true" class="chart" />
    </figure>
  );
}

function captionText(atMs: number, timeZone: string | undefined): string {
  if (timeZone === undefined) return timeText(atMs, { seconds: true });
  return zonedText(new Date(atMs).toISOString(), timeZone);
}

function tickText(time: Date, stepSeconds: number): string {
  const clock = time.toTimeString().slice(0, stepSeconds < 60 ? 8 : 5);
  if (stepSeconds < 86_400 && clock !== '00:00') return clock;
  return time.toLocaleDateString(undefined, { day: 'numeric', month: 'short' });
}

function valueText(value: number | null, unit: string): string {
  if (value === null) return 'none';
  return `${value.toFixed(value >= 100 ? 0 : value >= 1 || value === 0 ? 1 : 2)} ${unit}`;
}

function dataOf({ timesMs, lines }: ChartOptions): UPlot.AlignedData {
  return [timesMs.map((ms) => ms / 1000), ...lines.map(({ values }) => [...values])];
}

function settingsFor(
  element: HTMLElement,
  { latest, setHovered }: { latest: () => ChartOptions; setHovered: (at: number | null) => void },
): UPlot.Options {
  const style = getComputedStyle(element);
  const colour = (name: string) => style.getPropertyValue(name);
  const font = `11px ${style.fontFamily}`;
  const axis = { stroke: colour('--soft'), font, ticks: { show: false } };
  const timeRange = (): [number, number] => {
    const { timesMs, annotations } = latest();
    const [first, last] = [(timesMs[0] ?? 0) / 1000, (timesMs.at(-1) ?? 0) / 1000];
    const marks = annotations.spans
      .map(({ fromMs }) => fromMs / 1000 - marginSeconds)
      .filter((at) => at > first - markedSeconds);
    return [Math.min(first, last - leastSeconds, ...marks), last];
  };
  const tzDate = (seconds: number): Date => {
    const [time, { timeZone }] = [new Date(seconds * 1000), latest()];
    return timeZone === undefined ? time : UPlot.tzDate(time, timeZone);
  };
  return {
    tzDate,
    width: element.clientWidth,
    height,
    padding: [18, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: 'charts' } },
    scales: {
      x: { range: timeRange },
      y: { range: (_plot, _least, most) => [0, Math.max(1, most * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 80,
        grid: { show: false },
        values: (_plot, ticks, _axis, _space, step) =>
          ticks.map((tick) => tickText(tzDate(tick), step)),
      },
      { ...axis, size: 44, space: 28, grid: { stroke: colour('--line'), width: 1 } },
    ],
    series: [
      {},
      ...latest().lines.map((_line, i) => ({
        stroke: colour(`--line-${i}`),
        width: 1.75,
        // A line needs two points, and a short copy may have only one.
        points: { size: 4, fill: colour(`--line-${i}`), space: 12 },
      })),
    ],
    hooks: {
      setCursor: [({ cursor }) => setHovered(cursor.idx ?? null)],
      drawAxes: [(plot) => annotate(plot, latest().annotations, style)],
    },
  };
}

function annotate(plot: UPlot, { spans, moments }: Annotations, style: CSSStyleDeclaration): void {
  const { ctx, bbox } = plot;
  const [left, right] = [bbox.left, bbox.left + bbox.width];
  const xOf = (ms: number) => plot.valToPos(ms / 1000, 'x', true);
  const within = (x: number) => Math.min(right, Math.max(left, x));
  ctx.save();
  ctx.fillStyle = style.getPropertyValue('--band');
  for (const { fromMs, toMs } of spans) {
    const [from, to] = [within(xOf(fromMs)), toMs === null ? right : within(xOf(toMs))];
    ctx.fillRect(from, bbox.top, to - from, bbox.height);
  }
  ctx.fillStyle = style.getPropertyValue('--text');
  ctx.font = `${11 * devicePixelRatio}px ${style.fontFamily}`;
  ctx.textAlign = 'center';
  ctx.textBaseline = 'bottom';
  for (const { atMs, label } of moments) {
    const x = Math.round(xOf(atMs));
    if (x !== within(x)) continue;
    ctx.fillRect(x, bbox.top, devicePixelRatio, bbox.height);
    ctx.fillText(label, x, bbox.top - 2 * devicePixelRatio);
  }
  ctx.restore();
}
