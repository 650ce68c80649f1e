/**
 * Finds advice whose effect depends on its reader: a plain resume also lifts that person's own
 * pause, which may be keeping a node down for a repair (OPS-16).
 */

/** A whole command, or a bare `resume` that a sentence tells the reader to run. */
const beginnings = ['quorumshift ', '(?:cluster|fleet) ', '(?:[Rr]un|send|then|use) ["`]'];
const advised = new RegExp(`\\b(?:${beginnings.join('|')})resume\\b[^"\`\\n]*`, 'g');

const safeForms = /--(?:if-interrupted|lift|from-record|local)\b/;

export function plainResumes(text: string): string[] {
  return (text.match(advised) ?? []).filter((command) => !safeForms.test(command));
}
