/**
 * Puts untrusted text on one line and removes terminal control characters, so that it cannot
 * imitate a line of the command's own output.
 */
export function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ').replaceAll(/\p{Cc}/gu, '\u{fffd}');
}
