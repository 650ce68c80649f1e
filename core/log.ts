/** A log entry of a long-running process: a sentence, and its structured fields. */
export type LogLevel = 'info' | 'warn' | 'error';

export type Log = (
  line: string,
  /** Fields for programs. The sentence already contains everything that matters. */
  parts?: Readonly<Record<string, string | number | null>>,
  level?: LogLevel,
) => void;

export const quiet: Log = () => {};
