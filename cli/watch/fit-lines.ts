/**
 * Fits lines to a terminal: wraps them with a hanging indent, or truncates them if there is no
 * room.
 */
import { stripVTControlCharacters } from 'node:util';

const escape = '\u001b';

/** Colours, as picocolors writes them, and single characters. */
const piece = new RegExp(`${escape}\\[[0-9;]*m|.`, 'gsu');

/** Characters that take two columns: East Asian ones and emoji. */
const wide =
  /\p{Emoji_Presentation}|[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff00-\uff60]/u;

/** Characters that combine with the preceding character. */
const combining = /^[\p{Mn}\p{Me}\p{Cf}]$/u;

/** The minimum width of text on a continuation line, after its indentation. */
const minTextColumns = 20;

/** A tree's branches, and the label before a text: a word and spaces up to the tenth column. */
const labelled = /^[│├└─ ]*(?:\S{8} |\S+ {2,})?/u;

/** Columns that the text takes. */
export function widthOf(text: string): number {
  let width = 0;
  for (const character of stripVTControlCharacters(text)) width += columnsOf(character);
  return width;
}

function columnsOf(character: string): number {
  if (combining.test(character)) return 0;
  return wide.test(character) ? 2 : 1;
}

/** Truncates to `columns`, ending with an ellipsis if anything is omitted. */
export function cutLine(line: string, columns: number): string {
  return widthOf(line) <= columns ? line : `${headOf(line, columns - 1)}…${escape}[0m`;
}

/** The width of a terminal that does not report its size. */
const usualColumns = 80;

/**
 * The last column stays free, because a terminal may wrap a line that ends there. At least two
 * columns are needed to hold every character.
 */
export function usableWidth(columns: number | undefined): number {
  return Math.max(2, (columns || usualColumns) - 1);
}

/** Wraps for a terminal of the given width. */
export function wrapText(text: string, columns: number | undefined): string {
  const width = usableWidth(columns);
  return text
    .split('\n')
    .flatMap((line) => wrapLine(line, width))
    .join('\n');
}

/**
 * The same for text that stays on the screen. A command, a path or a digest is not broken, so that
 * it can be copied; the terminal continues it on the next row.
 */
export function wrapAtWords(text: string, columns: number | undefined): string {
  const width = usableWidth(columns);
  const isCommand = (line: string) =>
    /^(?:next|safe:|see:) +\S*quorumshift /.test(stripVTControlCharacters(line));
  return text
    .split('\n')
    .map((line) => line.replaceAll(quotedWord, (word) => word.replaceAll(' ', keptSpace)))
    .flatMap((line) => (isCommand(line) ? line : wrapLine(line, width, true)))
    .join('\n')
    .replaceAll(keptSpace, ' ');
}

/** A break inside a shell's quotes would change the word. */
const quotedWord = /(?<=^|[ =])(?:'[^']*'|\\')+/g;

/** A character for private use, which is one column wide. */
const keptSpace = '\u{F8FE}';

/** Wraps the text if the stream is a terminal, and otherwise leaves it unchanged. */
export function forOutput(
  text: string,
  { isTTY, columns }: NodeJS.WriteStream = process.stdout,
): string {
  return isTTY ? wrapAtWords(text, columns) : text;
}

/** Wraps to at most `columns`. Continuation lines align with the text that follows the label. */
function wrapLine(line: string, columns: number, keepsWords = false): string[] {
  const plain = stripVTControlCharacters(line);
  const [label = ''] = labelled.exec(plain) ?? [];
  const indented = widthOf(label) + minTextColumns <= columns;
  const indent = indented ? label.replaceAll(/[^│├ ]/gu, ' ').replaceAll('├', '│') : '';
  const lines: string[] = [];
  let rest = line;
  while (widthOf(rest) > columns) {
    const head = headOf(rest, columns);
    // Break at the last space, unless that is inside the label.
    const space = head.lastIndexOf(' ');
    const isText = widthOf(head.slice(0, space)) > widthOf(lines.length === 0 ? label : indent);
    const wordEnd = keepsWords ? rest.indexOf(' ', head.length) : head.length;
    const end = isText ? space : wordEnd;
    if (end === -1) break;
    lines.push(rest.slice(0, end));
    rest = `${indent}${rest.slice(end).trimStart()}`;
  }
  return [...lines, rest];
}

/** As much of the line as fits in `columns`, including its colours. */
function headOf(line: string, columns: number): string {
  let width = 0;
  let head = '';
  for (const [part] of line.matchAll(piece)) {
    width += part.startsWith(escape) ? 0 : columnsOf(part);
    if (width > columns) break;
    head += part;
  }
  return head;
}
