/** Lays out the parts of a view (core/view/) that replicas, clusters and fleets have in common. */
import pc from 'picocolors';

import { answerText, momentTexts, passText } from '../../core/view/gate-view.ts';
import type { Headline, Tone } from '../../core/view/headlines.ts';
import { resultText, type RunView, type Wait } from '../../core/view/run-view.ts';
import { bytesText, durationText, oneLine } from './output.ts';
import { actionsLine } from './request-text.ts';

export interface TextOptions {
  /** Adds what only troubleshooting needs. */
  readonly verbose?: boolean;
}

const colours: Partial<Record<Tone, (text: string) => string>> = {
  asks: pc.yellow,
  held: pc.yellow,
  failed: pc.red,
  done: pc.green,
};

/** Formats the state without colour. */
export function stateText({ text }: Headline): string {
  return text.toLowerCase();
}

export function headlineText(headline: Headline): string {
  return (colours[headline.tone] ?? pc.bold)(stateText(headline));
}

/** @param run.id such as `migration m-1` */
export function headLine(
  { headline }: RunView,
  run: {
    readonly name: string;
    readonly id: string;
    readonly startedAt: string;
    readonly closedAt: string | null;
  },
): string {
  const { name, id, startedAt, closedAt } = run;
  const since =
    closedAt === null ? `started ${momentText(startedAt)}` : `ended ${momentText(closedAt)}`;
  return `${pc.bold(name)}  ${headlineText(headline)}  ${pc.dim(`${id}, ${since}`)}`;
}

/** ISO 8601 without fractions of a second. */
export function momentText(iso: string): string {
  return iso.replace(/\.\d+/, '');
}

/** Formats the run's source, target and policy. */
export function aimLines(
  view: Pick<RunView, 'from' | 'to' | 'policy' | 'bytesPerSecond' | 'outcome'>,
): string[] {
  const { from, to, policy, bytesPerSecond, outcome } = view;
  const settings = policy.map(({ name, value }) => `${name} ${value}`);
  const isThrottled = bytesPerSecond !== null && outcome === null;
  return [
    ...(from === null ? [] : [`from     ${from}`]),
    `to       ${to ?? 'the same storage, with a new program'}`,
    `policy   ${settings.join(', ')}`,
    ...(isThrottled ? [`throttle ${bytesText(bytesPerSecond)}/s`] : []),
  ];
}

export function waitingLines(waiting: Wait | null): string[] {
  if (waiting === null) return [];
  const { kind, reason, remedy, sinceMs } = waiting;
  const since = sinceMs === null ? '' : `for ${durationText(Math.max(0, Date.now() - sinceMs))}; `;
  return [
    `${pc.yellow('waiting')}  ${kind}: ${oneLine(reason)}`,
    `         ${since}what to do: ${remedy}`,
  ];
}

export function soakLines(soakEndsMs: number | null): string[] {
  const leftMs = (soakEndsMs ?? 0) - Date.now();
  return leftMs > 0 ? [`soak     ${durationText(leftMs)} left`] : [];
}

function gateLines({ gates = [], passedGates = [] }: RunView): string[] {
  const answers = gates.map((one) => {
    const age = durationText(Math.max(0, Date.now() - one.atMs));
    return `gate     ${one.gate} ${momentTexts[one.moment]}, ${age} ago: ${oneLine(answerText(one))}`;
  });
  return [...answers, ...passedGates.map((one) => `gate     ${oneLine(passText(one))}`)];
}

/** Formats the outcome or, while the run is in progress, what an operator can do. */
export function closingLines(view: RunView): string[] {
  const { outcome, actions, next, notes = [] } = view;
  const result = resultText(view);
  return [
    ...gateLines(view),
    ...notes.map((note) => `${pc.yellow('note')}     ${oneLine(note)}`),
    ...(result === null ? [] : [`result   ${result}`]),
    ...(outcome === null ? [] : [`outcome  ${outcome}`]),
    ...(actions.length === 0 ? [] : [actionsLine(actions)]),
    ...(next === null ? [] : [`next     ${pc.bold(next)}`]),
  ];
}

/**
 * Formats the reason why there is no status. The outcome of a run that has ended is known without a
 * status.
 */
export function unansweredLines(view: RunView): string[] {
  const { unanswered, outcome, waiting } = view;
  if (waiting !== null) return [...waitingLines(waiting), ...closingLines(view)];
  if (outcome === null)
    return [`${pc.yellow('unknown')}  ${unanswered ?? ''}`, ...closingLines(view)];
  return [`outcome  ${outcome}`, pc.dim(`details  not available, because ${unanswered ?? ''}`)];
}

/** Draws the items as branches of a tree. An item's first line is its head. */
export function treeLines(items: readonly (readonly string[])[]): string[] {
  return items.flatMap(([head = '', ...rest], i) => {
    const isLast = i === items.length - 1;
    const below = rest.map((line) => `${isLast ? '   ' : '│  '}${line}`);
    return [`${isLast ? '└─' : '├─'} ${head}`, ...below];
  });
}
