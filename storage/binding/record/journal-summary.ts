/** A line of a replica's journal in a few words, as people read it. */
import { markers } from '../../../core/text/frozen-texts.ts';
import type { JournalLine } from './journal.ts';

export interface JournalSummary {
  readonly seq: number;
  /** When the line was written, in ISO 8601, UTC. */
  readonly at: string;
  readonly event: string;
  readonly by: string;
  /** The step that has finished, not the next one; empty for none. */
  readonly step: string;
  readonly what: string;
}

export function journalSummary(line: JournalLine): JournalSummary {
  const { seq, at, event, by, phase } = line;
  const decision = objectOf(line['decision']);
  return {
    seq: Number(seq),
    at: textOf(at),
    event: textOf(event),
    // The workflow begins a step, but the person who allowed it is the one to show.
    by: textOf(decision['by'] ?? by),
    step: textOf(line['step'] ?? phase ?? ''),
    what: whatOf(line),
  };
}

/**
 * Describes what a journal line records. This is only a summary, and `journal -o jsonl` prints the
 * whole line.
 */
function whatOf(line: JournalLine): string {
  const decision = objectOf(line['decision']);
  const info = objectOf(line['info']);
  const digest = decision['digest'];
  const parts = [
    ...(line['input'] === undefined ? [] : [movementOf(line)]),
    ...(digest === undefined
      ? []
      : [
          `${markers.approved}proof ${textOf(digest)}, generation ${textOf(decision['generation'])}`,
        ]),
    ...[line['accepted'], line['outcome'], line['result'], line['reason'], info['reason']].map(
      textOf,
    ),
    ...(info['proof'] === undefined ? [] : [`proof ${textOf(info['proof'])}`]),
  ];
  return parts.filter((part) => part !== '').join('; ');
}

function movementOf({ migration, input }: JournalLine): string {
  const { source, target } = objectOf(input);
  const [from, to] = [source, target].map((place) => textOf(objectOf(place)['log']));
  return `${textOf(migration)}: ${from} to ${to}`;
}

function objectOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
    ? Object.fromEntries(Object.entries(value))
    : {};
}

function textOf(value: unknown): string {
  if (value === undefined || value === null) return '';
  return typeof value === 'string' ? value : JSON.stringify(value);
}
