/** A Markdown table, to paste into docs/internals/benchmarks.md. */
export function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [headings, headings.map(() => '---'), ...rows];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** A figure that misses its goal is bold. */
export function judged(figure: string, isMet: boolean): string {
  return isMet ? figure : `**${figure}**`;
}
