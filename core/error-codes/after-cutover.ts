/** Why a migration that has cut over, or whose machine went back in time, waits for a person. */
import { retry } from '../text/advice.ts';
import { advising, needsOperator, type ErrorDefinition } from './definition.ts';

export const afterCutoverErrors = {
  'start.wrong-state': {
    ...needsOperator,
    message: 'The node of {replica} does not come back as itself on {copy}: {found}. {action}',
    ...advising(
      'Both copies are kept. Any writes that the node has accepted on other storage are only there. Correct its configuration, its unit or the "repoint" hook. If it has created a log of another family in the directory of the copy, move that away. Then ',
      retry('resume'),
      '.',
      { installed: ' If the node has no adapter, start it first.' },
    ),
  },
  'finalize.target-damaged': {
    ...needsOperator,
    message: 'Cannot finalize {replica}, because its source may be the last good copy. {found}',
    remedy: 'Nothing was deleted. Restore the target’s files, then finalize again.',
  },
  'finalize.damage-unrecorded': {
    ...needsOperator,
    message:
      'Cannot finalize {replica}, because its target is damaged, and the journal cannot be written to record that. {found}',
    remedy:
      'Nothing was deleted. The node’s next snapshot may hide the damage from a later finalize, so restore the target’s files before that, or replace the member. The agent’s log says what is wrong with its state directory.',
  },
  'finalize.node-unhealthy': {
    ...needsOperator,
    message: 'Cannot finalize {replica}, because its node does not serve: {found}',
    ...advising(
      'Nothing was deleted, and the target shows no damage. Repair the node and finalize again, or ',
      {
        installed: 'run "quorumshift finalize <replica> --allow unhealthy-node".',
        migrate: 'finalize with "--allow unhealthy-node".',
      },
    ),
  },
  'record.reverted': {
    ...needsOperator,
    message:
      'The machine of {replica} went back in time, as after reverting a VM snapshot: it has no record of {step}. If its data went back too, the writes and votes that the node has acknowledged since the snapshot are missing there',
    ...advising(
      'Nothing was changed. Make sure that the other members have those writes. To continue, ',
      {
        installed:
          'run "quorumshift resume <replica> --allow reverted-machine --lift none", or for a rollout "quorumshift cluster resume <cluster> --allow reverted-machine --lift none"',
        migrate: 'resume with "--allow reverted-machine"',
      },
      ', which repeats the checks and the whole soak.',
      { migrate: ' To end the migration instead, add "--rollback" as well.' },
    ),
  },
  'migrate.machine-reverted': {
    ...needsOperator,
    message:
      '{machine} has lost its part in the open migration, as after reverting a VM snapshot. The writes and votes that its server has acknowledged since the snapshot are missing there',
    remedy:
      'No server was changed. Make sure that all servers are healthy. To migrate this one again, with its checks and a new soak, add "--allow reverted-machine". To roll the others back instead, add "--rollback" as well.',
  },
} as const satisfies Record<string, ErrorDefinition>;
