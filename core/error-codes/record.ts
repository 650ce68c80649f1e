/** Errors of the binding record. */
import { onMachine } from '../text/advice.ts';
import { advising, corrupt, refused, holdUnbegun, type ErrorDefinition } from './definition.ts';

export const recordErrors = {
  'record.missing': {
    ...refused,
    message: 'Cannot {action} replica {replica}: there is no binding record at {path}',
    ...advising(
      'Check the cluster and member names. If the agent uses another state directory, name it with --state-dir or QUORUMSHIFT_STATE_DIR. "status --local" also accepts the agent’s configuration with --config.',
      { installed: ` ${holdUnbegun}` },
    ),
  },
  'record.corrupt': {
    ...corrupt,
    message: 'Cannot read the binding record of replica {replica}, {path}: {reason}',
    ...advising(
      'Run ',
      onMachine('repair-record <replica>'),
      ' on that machine to restore the record from its copy. Do not start the replica before that. Imports and migrations on the machine are refused meanwhile, because the record could name any path. If the copy is damaged too, restore the whole directory from a backup whose journal.jsonl ends with the same line.',
    ),
  },
  'format.newer': {
    ...refused,
    message:
      'Cannot read {file}: a newer release wrote it in format {found}, and this release reads {known}',
    ...advising(
      'The file is not damaged. Leave it unchanged, and use the release that wrote it, or a newer one, for this replica. ',
      onMachine('--version'),
      ' shows the installed release.',
    ),
  },
  'record.conflict': {
    ...refused,
    message: 'Cannot {action} replica {replica}: {required}, but {actual}',
    ...advising(
      'See ',
      onMachine('status --local <replica>'),
      '. If a migration owns the replica, resume it, then finalize it or roll it back.',
    ),
  },
  'replica.elsewhere': {
    ...refused,
    message: 'Cannot migrate {replica} from {source}: its primary is {primary}',
    ...advising(
      'Use its primary as the source.',
      {
        installed:
          ' "quorumshift inventory update" writes the current primaries into an inventory.',
      },
      ' If you have moved the node by hand, run ',
      onMachine('adopt <replica> --storage <uri>'),
      ' on its machine.',
    ),
  },
  'replica.moved-already': {
    ...refused,
    message: 'Cannot migrate {replica} to {target}: it is already there',
    ...advising(
      'There is nothing to do.',
      { installed: ' "quorumshift inventory update" writes the new location into an inventory.' },
      ' To rewrite the storage in place, use --compact.',
    ),
  },
  'record.superseded': {
    ...refused,
    message: 'Step {step} of migration {migration} is superseded: {actual}',
    remedy: 'There is nothing to do, because a newer attempt owns the replica.',
  },
  'record.stamp-newer': {
    ...refused,
    message:
      'Cannot open "{instance}": its generation stamp {stamp} is newer than the record’s generation {generation}',
    remedy:
      'The record was lost, or restored from a backup. Find the newer record. If it is permanently lost, see docs/troubleshoot/recovery.md.',
  },
} as const satisfies Record<string, ErrorDefinition>;
