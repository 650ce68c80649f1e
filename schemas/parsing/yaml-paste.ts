/**
 * Characters that come with text pasted from a wiki or a chat: spaces that YAML does not treat as
 * spaces, and the fence of a Markdown code block. Each causes many errors that do not name it.
 */
import { parseDocument, visit } from 'yaml';

import type { ContentProblem } from './yaml-content.ts';

const falseSpaces = /[\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]/g;
/** A byte-order mark also counts, except at the beginning. */
const invisibles = /[\u00ad\u200b-\u200f\u2060]|(?<!^)\ufeff/g;
const fences = /(?<=^\ufeff?[ \t]*)(?:```|~~~)/gm;

/** The text with false spaces replaced, as its author intended it. */
export function withPlainSpaces(text: string): string {
  return text.replaceAll(falseSpaces, ' ').replaceAll(invisibles, '');
}

export function markdownFence(text: string): ContentProblem | null {
  const [offset] = outsideStrings(text, fences);
  if (offset === undefined) return null;
  const fence = text.slice(offset, offset + 3);
  const message = `${fence} is a Markdown code fence, not YAML: remove the opening and closing fence lines`;
  return { offset, message };
}

/** The first false space that is not in a comment or a quoted string. */
export function falseSpace(text: string): ContentProblem | null {
  const found = outsideStrings(text, new RegExp(`${falseSpaces.source}|${invisibles.source}`, 'g'));
  const [offset] = found;
  if (offset === undefined) return null;
  const character = text.charAt(offset);
  const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
  const name = character === '\u00a0' ? 'a no-break space' : 'a special space';
  const what =
    withPlainSpaces(` ${character}`) === ' '
      ? `an invisible character (${code}) is here: delete it`
      : `${name} (${code}) is here: replace it with an ordinary space`;
  const more = found.length > 1 ? ` (the file has ${found.length} such characters)` : '';
  return { offset, message: what + more };
}

/** Offsets of the matches, except those in comments, quoted strings and block scalars. */
function outsideStrings(text: string, pattern: RegExp): number[] {
  if (text.search(pattern) < 0) return [];
  // The replacement has the same length, so that offsets stay valid.
  const spaced = text.replaceAll(falseSpaces, ' ').replaceAll(invisibles, ' ');
  const parsed = spaced.replaceAll(/^[ \t]*(?:```|~~~).*/gm, (line) => ' '.repeat(line.length));
  const isText = new Uint8Array(text.length);
  visit(parseDocument(parsed, { uniqueKeys: false }), {
    Scalar: (_key, { type, range }) => {
      if (type !== 'PLAIN' && range) isText.fill(1, range[0], range[1]);
    },
  });
  for (const { index, 0: comment } of spaced.matchAll(/(?<=^|\s)#.*/gm)) {
    if (isText[index] === 0) isText.fill(1, index, index + comment.length);
  }
  return [...text.matchAll(pattern)].map(({ index }) => index).filter((at) => isText[at] === 0);
}
