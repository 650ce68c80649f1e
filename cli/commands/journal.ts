/** `quorumshift journal`: what was done to a replica of this machine, when, and for whom. */

import { fail } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import { journalSummary } from '../../storage/binding/record/journal-summary.ts';
import {
  readJournal,
  verifyJournal,
  type JournalLine,
} from '../../storage/binding/record/journal.ts';
import { storeOf } from '../connection/machine-record.ts';
import { oneLine, print, toJson, type OutputFormat } from '../text/output.ts';
import { textTable } from '../text/text-table.ts';

/** @throws `record.missing`; `data.corrupt`, naming the first line that breaks the chain */
export async function showJournal(
  text: string,
  { output, stateDir }: { readonly output: OutputFormat; readonly stateDir: string },
): Promise<void> {
  const { files, directory } = storeOf(parseReplica(text), stateDir);
  const { head } = await verifyJournal(files, directory.journal);
  const lines = await readJournal(files, directory.journal);
  if (head === null) {
    throw fail('record.missing', { action: 'show', replica: text, path: directory.journal });
  }
  if (output === 'jsonl') {
    for (const line of lines) process.stdout.write(`${toJson(line)}\n`);
    return;
  }
  print(output, { t: 'journal', replica: text, head: `${lines.length}:${head}`, lines }, () =>
    [
      textTable([['line', 'at', 'event', 'by', 'phase', 'what'], ...lines.map(cellsOf)]),
      `head: ${lines.length}:${head}`,
    ].join('\n'),
  );
}

function cellsOf(line: JournalLine): string[] {
  const { seq, at, event, by, step, what } = journalSummary(line);
  const time = at.slice(0, 19).replace('T', ' ');
  return [`${seq}`, time, event, oneLine(by), step === '' ? '-' : step, oneLine(what)];
}
