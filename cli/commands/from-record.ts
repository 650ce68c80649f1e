/**
 * `resume --from-record` and `rollback --from-record`: a new workflow adopts the record on this
 * machine, and continues or rolls back. They use Temporal directly, because only an administrator
 * can read the record.
 *
 * A rollback is passed in the workflow's input, so that no forward step runs first.
 */
import type { StartedMigration } from '../../client/migrations.ts';
import { namingCommand } from '../../client/resume/abandoned-run.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { fail } from '../../core/errors.ts';
import { parseReplica } from '../../core/ids.ts';
import { rollbackStart } from '../../core/phases.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import type { BindingRecord, MigrationState } from '../../schemas/binding-record.ts';
import { readControl } from '../../storage/binding/record/control-file.ts';
import { localRecord, storeOf } from '../connection/machine-record.ts';
import { withTemporal, type TemporalOptions } from '../options/temporal-options.ts';
import { defaultStateDir, print, type OutputFormat } from '../text/output.ts';
import { pausedText } from '../text/request-text.ts';

interface FromRecordOptions extends TemporalOptions {
  readonly output: OutputFormat;
  readonly stateDir: string;
  readonly reason?: string;
  readonly lift?: readonly string[];
}

export async function resumeFromRecord(
  text: string,
  options: FromRecordOptions,
): Promise<StartedMigration> {
  const migration = await ownerOf(text, { action: 'resume', stateDir: options.stateDir });
  const started = await withTemporal(options, (given) =>
    new MigrationClient(given).start(migration.input, { isFromRecord: true, lift: options.lift }),
  ).catch(refusing(`resume ${text}`, options));
  const paused = await isPaused(text, options.stateDir);
  print(options.output, { t: 'adopted', ...started, paused }, () =>
    [adoptedText(migration, started), ...(paused ? [pausedText(text)] : [])].join('\n'),
  );
  return started;
}

/**
 * The run decides to roll back before anything else, so that no forward step can come first. A run
 * that is already in progress gets an ordinary `rollback` request.
 */
export async function rollbackFromRecord(
  text: string,
  options: FromRecordOptions,
): Promise<StartedMigration> {
  const migration = await ownerOf(text, { action: 'roll back', stateDir: options.stateDir });
  requireWayBack(text, migration);
  const { reason = 'operator', lift } = options;
  const started = await withTemporal(options, async (given) => {
    const client = new MigrationClient(given);
    const found = await client.start(migration.input, {
      rollback: reason,
      isFromRecord: true,
      lift,
    });
    if (!found.fresh && migration.rollback === null) await client.rollback(found, reason);
    return found;
  }).catch(refusing(`rollback ${text}`, options));
  const paused = await isPaused(text, options.stateDir);
  const says = migration.rollback === null ? 'it is rolling back' : 'it was already rolling back';
  print(options.output, { t: 'adopted', ...started, paused }, () =>
    [`${adoptedText(migration, started)}: ${says}`, ...(paused ? [pausedText(text)] : [])].join(
      '\n',
    ),
  );
  return started;
}

/**
 * Builds an error handler, so that the refusal of an abandoned migration prints this same command
 * with `--lift`.
 */
function refusing(request: string, { stateDir }: FromRecordOptions): (error: unknown) => never {
  const where = stateDir === defaultStateDir() ? '' : ` --state-dir ${printedWord(stateDir)}`;
  return (error) => {
    throw namingCommand(error, `quorumshift ${request} --from-record${where}`);
  };
}

function adoptedText({ id, phase }: MigrationState, { fresh }: StartedMigration): string {
  return fresh ? `adopted migration ${id} in phase ${phase}` : `migration ${id} is already running`;
}

/** @throws `migration.illegal-action` once the migration is final */
function requireWayBack(replica: string, migration: MigrationState): void {
  const { phase, rollback } = migration;
  if (rollback !== null || rollbackStart(migration) !== null) return;
  throw fail('migration.illegal-action', {
    action: 'roll back',
    replica,
    required: 'it must not be finalized',
    actual: `it is in phase ${phase}`,
  });
}

async function isPaused(text: string, stateDir: string): Promise<boolean> {
  const { files, directory } = storeOf(parseReplica(text), stateDir);
  return (await readControl(files, directory)).paused;
}

async function ownerOf(
  text: string,
  { action, stateDir }: { action: string; stateDir: string },
): Promise<NonNullable<BindingRecord['migration']>> {
  const { migration } = await localRecord(parseReplica(text), stateDir);
  if (migration !== null) return migration;
  throw fail('migration.illegal-action', {
    action,
    replica: text,
    required: 'a migration must own it',
    actual: 'its record names none',
  });
}
