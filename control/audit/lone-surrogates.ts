/**
 * Recognises lines of the audit log whose hash is wrong although nobody has changed them. Earlier
 * releases hashed a text as it was given. A text that is cut within an emoji ends in a lone
 * surrogate, which canonical JSON writes as `\\ud83d` and the database stores as U+FFFD.
 *
 * There are only 2,048 lone surrogates. The one that gives the hash proves what the line was.
 */
import { createHash } from 'node:crypto';

const replacement = '\u{fffd}';

/** This takes a few tenths of a second. A line with one lone surrogate needs 2,049 hashes. */
const mostHashes = 65_536;

/** The surrogates of most emoji come first, which matters for lines that have several. */
const likely = ['\\ud83d', '\\ud83c', '\\ud83e'];
const escapes = Array.from({ length: 0x800 }, (_, i) => `\\u${(0xd800 + i).toString(16)}`);
const candidates = [replacement, ...new Set([...likely, ...escapes])];

/** Whether `hash` is that of this JSON with lone surrogates in place of U+FFFD. */
export function hashedLoneSurrogates(json: string, hash: string): boolean {
  const [first = '', ...rest] = json.split(replacement);
  if (rest.length === 0) return false;
  const each = candidates.slice(0, Math.floor(mostHashes ** (1 / rest.length)));
  const matches = (text: string, at: number): boolean => {
    const part = rest[at];
    if (part === undefined) return createHash('sha256').update(text).digest('hex') === hash;
    return each.some((one) => matches(`${text}${one}${part}`, at + 1));
  };
  return matches(first, 0);
}
