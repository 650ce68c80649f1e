/** Errors of the control store, with its backups, audit log and tokens. */
import {
  away,
  busy,
  corrupt,
  exitCodes,
  invalid,
  needsOperator,
  refused,
  type ErrorDefinition,
} from './definition.ts';

export const controlStoreErrors = {
  'store.unusable': {
    ...refused,
    message: 'Cannot use the control store {file}: {reason}',
    remedy:
      'Name the store’s directory with --control-dir or QUORUMSHIFT_CONTROL_DIR, or its configuration with --control-config. "dev" keeps its store in "control" in the agent’s state directory. If permission is denied, run the command as the control worker’s user, and give that user the directory and its files (chown -R). A store of a newer release needs that release. Restore a damaged store from a backup (docs/operate/upgrade.md).',
  },
  'store.unavailable': {
    ...away,
    message: 'Cannot reach the control store at {place}: {reason}',
    remedy:
      'Check that PostgreSQL is running and has the database, and check "postgres" in the configuration. The password comes from "passwordFile" or PGPASSWORD. Running processes reconnect by themselves.',
  },
  'store.not-converted': {
    ...refused,
    message: 'Cannot convert the control store {place} of an earlier release: {reason}',
    remedy:
      'The store is unchanged. A backup is saved in "controlDir" before the conversion, so free space there, and let this user write to that directory. With PostgreSQL, the role must own the tables. Then try again.',
  },
  'store.moved': {
    ...refused,
    message: 'Cannot use the control store {file}: it has moved to {place}',
    remedy:
      'Restart the process with a configuration that has "postgres". Give commands that file with --control-config, instead of --control-dir. To use SQLite again, move that directory away.',
  },
  'store.not-moved': {
    ...refused,
    message: 'Cannot use PostgreSQL as the control store: {controlDir} still has a SQLite store',
    remedy:
      'Move it with "quorumshift move-store --control-config <file>". If you do not need its content, choose another "controlDir".',
  },
  'store.not-empty': {
    ...refused,
    message: 'Cannot {action}: the control store {place} is not empty',
    remedy:
      'Nothing was changed. Stop the API servers and control workers. Then name an empty PostgreSQL database, or move the files control.db* out of "controlDir". Leave audit.head where it is.',
  },
  'backup.not-written': {
    ...refused,
    message: 'Cannot write the backup {file}: {reason}',
    remedy: 'Name a new file in a directory that you can write to and that has enough space.',
  },
  'backup.invalid': {
    ...corrupt,
    message: 'Cannot use the backup {file}: {reason}',
    remedy:
      'Nothing was restored. Name a complete file of "quorumshift backup <file>". If you have a copy of control.db instead, put it into "controlDir" and run "quorumshift restore --in-place".',
  },
  'audit.conflict': {
    ...refused,
    message: 'Cannot write audit entry "{id}": line {seq} has the same id and different content',
    remedy: 'Give each operation its own id.',
  },
  'audit.broken': {
    ...corrupt,
    message: 'Cannot trust the audit log {place}: {reason}',
    remedy:
      'Quorumshift does not append to a log that has lost its last lines. "quorumshift audit verify" shows what is left. If no newer copy exists, "quorumshift restore --in-place" records the loss and lets the log continue.',
  },
  'freeze.invalid': {
    ...invalid,
    message: 'Cannot create the freeze: {reason}',
    remedy: 'This freeze was not created. Correct the request, and send it again.',
  },
  'freeze.ended': {
    ...refused,
    message: 'Freeze {id} is not in effect, because it was lifted or has ended meanwhile',
    remedy:
      'Run "quorumshift audit list --action freeze.lift" to see who has lifted it, and create it again if you need it.',
  },
  'freeze.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find freeze {id}',
    remedy: 'See "quorumshift freeze list".',
  },
  'freeze.standing': {
    ...refused,
    message: 'Cannot start a migration of {replica}, because {reason}',
    remedy:
      'Nothing was changed. Start it after the freeze, or ask its author to run "quorumshift freeze lift <id>".',
  },
  'report.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find a report of {subject}: {actual}',
    remedy:
      'A run has a report once it has ended, so see its status until then. Name a schedule’s run by its fleet, and a member of a rollout by its cluster. The store keeps the last 60 reports of each name.',
  },
  'report.unfinished': {
    ...refused,
    httpStatus: 404,
    message: 'Run {id} of {subject} has not ended, so it has no report yet',
    remedy:
      'Wait for its end, which its status shows, or name an earlier run with --id. A job can wait with "quorumshift schedule trigger <schedule> --wait".',
  },
  'inventory.loss': {
    ...refused,
    message: 'Cannot replace the inventory without {options}: it would {effect}',
    remedy:
      'Nothing was changed. If your file is outdated, start from "quorumshift inventory get". If you mean it, add those options. The API takes them as the parameters "remove" and "unfreeze".',
  },
  'apply.invalid': {
    ...invalid,
    message: 'Cannot apply {file}: {problems}',
    remedy:
      'Nothing was changed. Correct the listed lines. docs/reference/apply.md describes each key.',
  },
  'apply.failed': {
    ...needsOperator,
    message: 'Cannot finish applying {file}: {step} has failed: {reason}. Done before that: {done}',
    remedy: 'Fix the cause, and apply the file again. That makes only the missing changes.',
  },
  'apply.busy': {
    ...busy,
    message: 'Cannot apply {file}: another apply is in progress',
    remedy: 'Apply the file again when the other one has ended.',
  },
  'token.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot {action} token "{name}": it does not exist',
    remedy: 'See "quorumshift token list".',
  },
  'token.exists': {
    ...refused,
    message: 'Cannot create token "{name}": {actual}',
    remedy: 'Choose another name, or revoke the existing token first.',
  },
} as const satisfies Record<string, ErrorDefinition>;
