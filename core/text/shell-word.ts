/** One word of a command, as a shell reads it. */
export function quoted(text: string): string {
  return /^[\w./:-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/**
 * The same for a command that a person will copy. The word has no control character, and no white
 * space but single spaces, so a message can be put on one line without changing it.
 */
export function printedWord(text: string): string {
  if (!/[^\S ]|[\p{Cc}\p{Bidi_Control}]/u.test(text))
    return quoted(text).replaceAll(/ (?= )/g, " ''");
  return `$'${text.replaceAll(/[^\w./:-]/gu, octalBytes)}'`;
}

function octalBytes(character: string): string {
  const bytes = [...new TextEncoder().encode(character)];
  return bytes.map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
}
