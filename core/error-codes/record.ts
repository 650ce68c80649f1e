/** Errors of the binding record. */
import { corrupt, refused, type ErrorDefinition } from './definition.ts';

export const recordErrors = {
  'record.missing': {
    ...refused,
    message:
      'Cannot {action} replica {replica}: a binding record must exist: there is none at {path}',
    remedy:
      'Check the names of cluster and member. Where the agent’s configuration names another state directory, name that: --state-dir, or QUORUMSHIFT_STATE_DIR. "status --local" takes the configuration itself: --config.',
  },
  'record.corrupt': {
    ...corrupt,
    message: 'Cannot read the binding record of replica {replica}, {path}: {reason}',
    remedy:
      'On that machine, run "quorumshift repair-record <replica>": it restores the record from its copy. Do not start the replica before. Nothing is imported or migrated there meanwhile, because the record may name any place. If the copy is damaged too, restore the whole directory from a backup whose journal.jsonl ends with the same line.',
  },
  'format.newer': {
    ...refused,
    message:
      'Cannot read {file}: its format must be {known}, which this release knows: it is {found}, of a newer release',
    remedy:
      'It is not damaged. Leave it as it is, and use the release that wrote it, or a newer one, for this replica. "quorumshift --version" shows which one runs here.',
  },
  'record.conflict': {
    ...refused,
    message: 'Cannot {action} replica {replica}: {required}: {actual}',
    remedy:
      'See "quorumshift status --local <replica>". A migration that owns the replica must end first: resume it, then finalize it or roll it back.',
  },
  'replica.elsewhere': {
    ...refused,
    message: 'Cannot migrate {replica} from {source}: its primary is {primary}',
    remedy:
      'Name its primary as the source. "quorumshift inventory update" writes it into an inventory.',
  },
  'replica.moved-already': {
    ...refused,
    message: 'Cannot migrate {replica} to {target}: it is there already',
    remedy:
      'Nothing is left to do. "quorumshift inventory update" writes its place into an inventory.',
  },
  'record.superseded': {
    ...refused,
    message: 'Step {step} of migration {migration} is superseded: {actual}',
    remedy: 'Nothing to do: a newer attempt owns the replica.',
  },
  'record.stamp-newer': {
    ...refused,
    message:
      'Cannot open "{instance}": its generation stamp {stamp} must not be newer than the record\'s {generation}',
    remedy:
      'The record was lost, or restored from a backup. Find the newer one. docs/troubleshoot/recovery.md says what to do if it is gone for good.',
  },
} as const satisfies Record<string, ErrorDefinition>;
