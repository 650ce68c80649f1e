/**
 * Makes untrusted text safe to show. Control characters can steer a terminal, and those of
 * bidirectional text can reorder what a person reads. Pure.
 */

/** All such characters but the line feed and the tab. */
const unsafe = /(?![\n\t])[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

export function withoutControls(text: string): string {
  return text.replaceAll(unsafe, '\u{fffd}');
}

/** Also puts the text on one line, so that it cannot imitate a line of the output around it. */
export function oneLine(text: string): string {
  return withoutControls(text.replaceAll(/\s+/g, ' '));
}

/** Writes them as JSON's escapes, so a JSON document keeps its value. */
export function escapeControls(text: string): string {
  return text.replaceAll(unsafe, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
