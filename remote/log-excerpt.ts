/** Chooses the lines of a unit's log that explain a failure. Pure. */

/** Go prints every goroutine's stack, and after a signal the registers, below the cause. */
const stackLines = [
  /^(goroutine \d+|created by) /,
  /^\s*\S+\.(go|s):\d+( \+0x.*| fp=.*)?$/,
  /^[\w./*()[\]{}%-]+\([^()]*\)$/,
  /^\w{2,6} +0x[\da-f]+$/,
];

/** Restarts may fail in other words, and push these out of the excerpt. */
const causes = [/no space left|disk quota exceeded/i, /^(panic|fatal error): /];

/** @param newestFirst the log @returns its last lines and the causes, each once, oldest first */
export function logExcerpt(newestFirst: readonly string[], count: number): string[] {
  const lines = [...new Set(newestFirst)].filter(
    (line) => line !== '' && !stackLines.some((pattern) => pattern.test(line)),
  );
  const found = causes.map((cause) => lines.find((line) => cause.test(line)));
  return lines.filter((line, i) => i < count || found.includes(line)).toReversed();
}
