/** The lines of a replica's journal as sentences, without those that repeat a neighbour. */
import { markers } from '../../core/text/frozen-texts.ts';
import type { Schemas } from '../api.ts';
import { capitalized, personOf, withShortDigests } from '../wording.ts';

type Line = Schemas['JournalPage']['lines'][number];

const eventTexts: Readonly<Record<string, string>> = {
  own: 'Migration started',
  ended: 'Migration ended',
  serve: 'Storage host began to serve the replica',
  take: 'Storage host took the replica from its process',
  give: 'Storage host returned the replica to its process',
  'mirror-begin': 'Mirror created',
  'dual-begin': 'Dual write began',
  cutover: 'Cutover done',
};

const workflowRun = /^[\da-f-]{36}\/\d+$|^migration /;

/** @param lines the newest first */
export function shownLines(lines: readonly Line[]) {
  const bySeq = new Map(lines.map((line) => [line.seq, line]));
  return lines
    .filter((line) => !isRepeated(line, bySeq))
    .map((line) => ({
      seq: line.seq,
      at: line.at,
      title: titleOf(line),
      details: withShortDigests(
        line.what.replace(new RegExp(`^done(; |$)|^${markers.approved}`), ''),
      ),
      by: workflowRun.test(line.by) ? 'workflow' : personOf(line.by),
    }));
}

function isRepeated({ seq, event, step, what }: Line, bySeq: ReadonlyMap<number, Line>): boolean {
  const [before, after] = [bySeq.get(seq - 1), bySeq.get(seq + 1)];
  // The next line reports what came of the step. Another `begin` means that it was interrupted.
  if (event === 'begin') return what === '' && after?.step === step && after.event !== 'begin';
  const isTold = before?.step === step && ['cutover', 'dual-begin'].includes(before.event);
  return event === 'finish' && what === 'done' && isTold;
}

function titleOf({ event, step, what }: Line): string {
  const name = step.replace('swap', 'cutover');
  if (event === 'begin' && what.startsWith(markers.approved))
    return `${capitalized(name)} approved`;
  if (event === 'begin') return `Step ${name} began`;
  if (event === 'finish') return `Step ${name} finished`;
  return eventTexts[event] ?? capitalized(event.replaceAll('-', ' '));
}
