/** What to do with the copies that migrations have kept, for `inspect` and `migrate`. */
import { oneLine } from '../../core/text/one-line.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import type { KeptCopy } from '../../remote/contract.ts';

const reasons = {
  open: 'Delete no kept copy, because a migration is open. Finalize it or roll it back first.',
  ahead:
    'Delete no kept copy, because one may have entries that the server lacks. See "Clean up" in docs/operate/compaction.md.',
};

/** @param copies those of one server */
export function deletionLines(copies: readonly KeptCopy[]): string[] {
  if (copies.length === 0) return [];
  const used = copies.filter(({ neededBecause }) => neededBecause === 'in-use');
  for (const { path, neededBecause, otherFile = path, doubt = '' } of [...used, ...copies]) {
    if (neededBecause === 'in-use')
      return [
        `Delete no kept copy, because the server uses a file in ${oneLine(path)}, through a link, a mount or an open file. See "Clean up" in docs/operate/compaction.md.`,
      ];
    if (neededBecause === 'unsound')
      return [
        `Delete no kept copy, because the server may not start on its own storage: ${oneLine(doubt)}. See "Clean up" in docs/operate/compaction.md.`,
      ];
    if (neededBecause === 'other-files')
      return [
        `Delete no kept copy yet, because ${oneLine(otherFile)} may exist nowhere else: the server lacks that file, or has another version. Move it away first.`,
      ];
    if (neededBecause === 'no-log')
      return [
        `Delete no kept copy yet, because ${oneLine(path)} has lost its log, and cannot be compared with the server. Once the server has caught up with its cluster, delete that copy first.`,
      ];
    if (neededBecause !== null) return [reasons[neededBecause]];
  }
  return [
    'If the server is healthy, and you have accepted no loss of writes, delete the kept copies:',
    `  sudo rm -r ${copies.map(({ path }) => printedWord(path)).join(' ')}`,
  ];
}
