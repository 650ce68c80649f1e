/**
 * The command line. It loads only the declaration of the given command, and its code only when it
 * runs. Loading was most of the time of a short command.
 */
import { constants } from 'node:os';

import { CommanderError } from 'commander';

import { exitCodes } from '../core/error-registry.ts';
import { fail } from '../core/errors.ts';
import { isBlank } from '../worker/temporal/temporal-variables.ts';
import { buildProgram } from './program/build-program.ts';
import { logError, printError, type OutputFormat } from './text/output.ts';

/** Needed for errors both before and after the options are parsed. */
function outputFormat(): OutputFormat {
  const args = process.argv.join(' ');
  if (/(-o|--output)[ =]?jsonl/.test(args)) return 'jsonl';
  return /(-o|--output)[ =]?json/.test(args) ? 'json' : 'text';
}

// The reader of the output has exited (`| head`), so exit as if killed by a broken pipe.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  process.exit(128 + constants.signals.SIGPIPE);
});

// Commander would take an empty variable for the value of its option.
for (const [name, value = ''] of Object.entries(process.env))
  if (isBlank(name, value)) delete process.env[name];

const given = process.argv.slice(2);
try {
  await (await buildProgram(given)).parseAsync();
} catch (error) {
  // Workers that were created but never ran would keep the process alive and swallow its signals.
  process.exit(endOf(error));
}

/**
 * The exit code. Help that was requested, or shown instead of a command, is not printed as an
 * error.
 */
function endOf(error: unknown): number {
  if (!(error instanceof CommanderError)) return report(error);
  if (error.exitCode === 0) return exitCodes.ok;
  if (error.code === 'commander.help') return exitCodes.usage;
  const reason = error.message.replace(/^error: /, '');
  return report(fail('usage.invalid', { reason }));
}

/** The error that ends a long-running process is the last line of its log. */
function report(error: unknown): number {
  const [name = ''] = given;
  const [, format = process.env['QUORUMSHIFT_LOG_FORMAT']] =
    /--log-format[ =](\w+)/.exec(given.join(' ')) ?? [];
  const isLogged = format === 'json' && ['agent', 'control', 'host', 'api', 'dev'].includes(name);
  return isLogged ? logError(name, error) : printError(outputFormat(), error);
}
