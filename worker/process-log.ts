/** The log of a long-running process, on stderr: sentences for people, or a line of JSON each. */
import { pino } from 'pino';

import type { Log } from '../core/log.ts';
import { escapeControls } from '../core/text/one-line.ts';

export type LogFormat = 'text' | 'json';

/**
 * A line is written before its call returns, so a killed process has logged what it did. If the log
 * has no reader any more, the line is lost.
 * @param name the process's name, which each line of JSON includes
 */
export function processLog(name: string, format: LogFormat): Log {
  const { stderr } = process;
  if (stderr.listenerCount('error', ignore) === 0) stderr.on('error', ignore);
  if (format === 'text') return (line) => void stderr.write(`${oneLine(line)}\n`);
  const logger = pino(
    {
      base: { process: name },
      messageKey: 'message',
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (level) => ({ level }) },
    },
    { write: (line) => void stderr.write(escapeControls(line)) },
  );
  return (line, parts = {}, level = 'info') => logger[level](parts, line);
}

/** A reason that a user gave must not look like another log line. */
function oneLine(line: string): string {
  return escapeControls(line).replaceAll('\n', '\\u000a').replaceAll('\t', '\\u0009');
}

function ignore(): void {}
