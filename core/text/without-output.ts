/** Keeps what an operator's command has printed out of notifications (OPS-18). Pure. */

/**
 * Matches the failure of a command whose output is shown (OPS-7). The output runs to the end of the
 * reason.
 */
const output =
  /(: (?:exit code \d+|ended by SIG\w+|it ran longer than \d+ ms and was killed)): [^]*/;

export function withoutOutput(reason: string): string {
  return reason.replace(output, '$1; its output is in the agent’s log on that machine');
}
