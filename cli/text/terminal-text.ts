/** Every text for a person passes through here, because it may quote a user or another machine. */
import pc from 'picocolors';

import { oneLine, withoutControls } from '../../core/text/one-line.ts';

const escape = '\u001b';

/** Bold, dim, red, green and yellow, and their ends. None of them can hide or move text. */
const ownStyle = new RegExp(`(${escape}\\[(?:1|2|22|31|32|33|39)m)`);

/** Keeps lines, and the styles that the commands use. */
export function terminalText(text: string): string {
  if (!pc.isColorSupported) return withoutControls(text);
  return text
    .split(ownStyle)
    .map((part, i) => (i % 2 === 1 ? part : withoutControls(part)))
    .join('');
}

/** The message of an error. Only the indented items of a list begin a line of their own. */
export function messageText(message: string): string {
  return withoutControls(message.replaceAll(/\r?\n(?! {2})|\r/g, ' '));
}

export function writeLine(text: string, stream: NodeJS.WriteStream = process.stdout): boolean {
  return stream.write(`${terminalText(text)}\n`);
}

export function warn(text: string): void {
  writeLine(`warning: ${oneLine(text)}`, process.stderr);
}
