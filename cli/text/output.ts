/** Command output: text for people and JSON for programs. In JSON, int64 values are strings. */
import { InvalidArgumentError, Option } from 'commander';
import pc from 'picocolors';

import { errorRegistry, exitCodes, remedyFor } from '../../core/error-registry.ts';
import { fail, isErrorCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { escapeControls } from '../../core/text/one-line.ts';
import {
  amountRules,
  bareSecondsOf,
  bytesOf,
  bytesPerSecondOf,
  secondsOf,
} from '../../core/text/written-amounts.ts';
import { systemFailure } from '../../storage/files/system-errors.ts';
import { ownReader } from '../../storage/os/own-reader.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { messageText, writeLine } from './terminal-text.ts';

export { bytesText, durationText } from '../../core/text/amount-text.ts';
export { oneLine } from '../../core/text/one-line.ts';

export const outputFormats = ['text', 'json', 'jsonl'] as const;
export type OutputFormat = (typeof outputFormats)[number];

export function outputOption(): Option {
  return new Option('-o, --output <format>', 'output format')
    .choices(outputFormats)
    .default('text');
}

/** `options.logFormat` */
export function logFormatOption(): Option {
  return new Option(
    '--log-format <format>',
    'format of the log on stderr: text, or one JSON object per line',
  )
    .choices(['text', 'json'])
    .default('text')
    .env('QUORUMSHIFT_LOG_FORMAT');
}

export const defaultHostSocket = '/run/quorumshift/host-admin.sock';

/** `options.socket` */
export function hostSocketOption(): Option {
  const described = "the storage host's admin socket";
  return new Option('--socket <path>', described).default(defaultHostSocket);
}

/** The directory of the local `dev` process, or else an agent's default. */
export function defaultStateDir(): string {
  return devBeside()?.stateDir ?? '/var/lib/quorumshift';
}

export function stateDirOption(): Option {
  return new Option('--state-dir <dir>', 'state directory that holds the binding records')
    .default(defaultStateDir())
    .env('QUORUMSHIFT_STATE_DIR');
}

/** Prints one result: a line of JSON, indented JSON, or the text that `text` makes of it. */
export function print(format: OutputFormat, value: unknown, text: () => string): void {
  if (format === 'text') writeLine(text());
  else process.stdout.write(`${toJson(value, format === 'json' ? 2 : 0)}\n`);
}

export function toJson(value: unknown, indent = 0): string {
  const json: string | undefined = JSON.stringify(
    value,
    (_key, inner: unknown) => (typeof inner === 'bigint' ? inner.toString() : inner),
    indent,
  );
  // It is undefined for undefined.
  return json && escapeControls(json);
}

/** Prints an error with code, cause and remedy; returns the exit code that belongs to it. */
export function printError(format: OutputFormat, thrown: unknown): number {
  const { error, known, message, code, remedy, exitCode } = explained(thrown);
  if (format === 'text') {
    const text = `${pc.red(`error [${code}]`)} ${messageText(message)}\n${pc.dim('what to do:')} ${remedy}`;
    writeLine(forOutput(text, process.stderr), process.stderr);
    if (!known && error instanceof Error && error.stack) writeLine(error.stack, process.stderr);
  } else {
    const stack = !known && error instanceof Error && { stack: error.stack };
    const machineCode =
      error instanceof QuorumshiftError ? error.details['machineCode'] : undefined;
    process.stderr.write(
      `${toJson({ t: 'error', code, machineCode, message, remedy, ...stack })}\n`,
    );
  }
  return exitCode;
}

/** As {@link printError}, as a line of a process's JSON log. */
export function logError(name: string, thrown: unknown): number {
  const { message, code, remedy, exitCode } = explained(thrown);
  const line = { level: 'error', time: new Date().toISOString(), process: name };
  process.stderr.write(`${toJson({ ...line, code, remedy, message })}\n`);
  return exitCode;
}

/** A refusal that passes on the error of another machine has the remedy of that error. */
function remedyOf({ code, definition, details: { machineCode } }: QuorumshiftError): string {
  if (!isErrorCode(machineCode)) return remedyFor(definition, ownReader());
  return remedyFor(
    errorRegistry[machineCode],
    code === 'migrate.refused' ? 'migrate' : 'installed',
  );
}

function explained(thrown: unknown) {
  const error = systemFailure(thrown) ?? thrown;
  const known = error instanceof QuorumshiftError;
  return {
    error,
    known,
    message: messageOf(error),
    code: known ? error.code : 'unexpected',
    remedy: known ? remedyOf(error) : 'This is a bug. Please report it.',
    exitCode: known ? error.definition.exitCode : exitCodes.unexpected,
  };
}

/** Parses a whole number that is not negative. */
export function parseCount(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('must be a whole number');
  return Number(text);
}

/** Parses a number of seconds, or a time as {@link parseDuration} does, to seconds. */
export function parseSeconds(text: string): number {
  const seconds = bareSecondsOf(text);
  if (seconds !== null) return seconds;
  throw new InvalidArgumentError(amountRules.seconds);
}

/** Parses `90s`, `30m`, `12h`, `7d` to milliseconds. */
export function parseDuration(text: string): number {
  const seconds = secondsOf(text);
  if (seconds !== null) return seconds * 1_000;
  throw new InvalidArgumentError('must be a time such as 90s, 30m, 12h or 7d');
}

/** Parses the limit of a list. Zero is refused, because it would show nothing. */
export function parseListLimit(text: string): number {
  const limit = parseCount(text);
  if (limit < 1) throw new InvalidArgumentError('must be 1 or more');
  return limit;
}

export function parsePort(text: string): number {
  const port = parseCount(text);
  if (port > 65_535)
    throw new InvalidArgumentError('must be a port from 0 to 65535; 0 chooses a free one');
  return port;
}

/** Parses `64MiB`, `10M`, `4096`: bytes, binary units. */
export function parseBytes(text: string): number {
  const bytes = bytesOf(text);
  if (bytes === null) throw new InvalidArgumentError('must be a size such as 64MiB, 10M or 4096');
  return bytes;
}

/** @throws `usage.invalid` for 0, because stopping altogether is a pause */
export function parseLimit(text: string): number | null {
  if (text === 'none') return null;
  const bytesPerSecond = bytesPerSecondOf(text);
  if (bytesPerSecond === null) throw new InvalidArgumentError(amountRules.limit);
  if (bytesPerSecond >= 1) return bytesPerSecond;
  throw fail('usage.invalid', { reason: `the limit ${amountRules.leastLimit}` });
}
