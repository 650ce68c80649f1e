/** Errors of migrations and rollouts. */
import { onMachine, retry } from '../text/advice.ts';
import {
  away,
  advising,
  busy,
  exitCodes,
  needsOperator,
  refused,
  holdUnbegun,
  type ErrorDefinition,
} from './definition.ts';

export const migrationErrors = {
  'fence.cannot-look': {
    ...refused,
    message: 'The agent may not search for open files of {instance}: {reason}',
    remedy:
      'Run the agent as the user who owns the replica’s files, as root, or with CAP_SYS_PTRACE, CAP_DAC_READ_SEARCH and CAP_LEASE.',
  },
  'fence.hidden-from-root': {
    ...refused,
    message: 'The agent may not search for open files of {instance}: {reason}',
    remedy:
      'The agent already runs as root, so a sandbox, container or security module hides these processes. Run the agent outside it. If you are sure that none of them uses the replica, set "mayNotLook": "pass-over" in the agent’s configuration.',
  },
  'fence.unexpected': {
    ...refused,
    message: 'Cannot exchange the instance and its fence at "{path}": {actual}',
    ...advising(
      'The files were moved by hand. Move them back to the paths that ',
      onMachine('status --local <replica>'),
      ' shows, then ',
      retry('resume'),
      '.',
    ),
  },
  'fence.needed': {
    ...refused,
    message: 'The fence at "{path}" is still needed: {actual}',
    remedy:
      'Leave the fence in place. If it only guards data that you no longer need, move that data elsewhere and try again. The fence of a finalized source always stays (docs/operate/compaction.md).',
  },
  'location.missing': {
    ...needsOperator,
    message: 'Cannot continue the migration of {replica}: {found}',
    ...advising('Nothing was written there. Mount the disk, then ', retry('resume'), '.', {
      installed:
        ' If it is permanently lost and no rollback is offered, abandon the migration and replace the member through Raft’s membership change.',
      migrate: ' If it is permanently lost, see docs/troubleshoot/migrate.md.',
    }),
  },
  'vault-db.misplaced': {
    ...needsOperator,
    message: 'The current vault.db is not at "{path}": {found}',
    ...advising(
      'Move the current file there, then ',
      retry('resume'),
      '. Never use a retired one, which is older than the log. If the file is lost, let the server join again with an empty data directory, and run ',
      onMachine('adopt <replica>'),
      '.',
    ),
  },
  'target.damaged': {
    ...needsOperator,
    message:
      'Cannot start {replica}, because its target no longer holds the validated state: {found}',
    ...advising(
      'Restore the missing data, then ',
      retry('resume'),
      '. If only the source has it, roll back.',
    ),
  },
  'migration.needs-choice': {
    ...needsOperator,
    message:
      'The migration of {replica} needs an operator’s decision: {found}. You may run {offer}',
    ...advising(
      'If you can mount the disk or restore the files, do that and ',
      retry('resume'),
      '. Nothing is lost then. Otherwise accept one of the offered losses.',
    ),
  },
  'replica.changed-by-hand': {
    ...needsOperator,
    message:
      'The storage of {replica} is not as Quorumshift left it, and was not touched: {found}. To keep what is there, run {adopt}',
    ...advising(
      'Finish the repair, and start the node yourself. Then adopt the storage, which ends any migration of it, or ',
      retry('resume the migration'),
      ' if the node runs on its target again.',
    ),
  },
  'replica.cannot-adopt': {
    ...refused,
    message: 'Cannot adopt the storage of {replica}: {reason}',
    remedy:
      'Nothing was changed. Start the node on its repaired storage first. If that is at another path or of another family, name it with --storage.',
  },
  'rollback.refused': {
    ...needsOperator,
    message: 'Cannot roll back {replica}, and its node was not stopped: {summary}',
    ...advising('Fix that, then resume.', {
      installed: ' To stay on the target instead, run "quorumshift rollback <replica> --cancel".',
    }),
  },
  'site.refused': {
    ...needsOperator,
    message: 'Cannot {action} {replica}: {summary}',
    ...advising(
      'The node was left as it is. Fix that and ',
      retry('resume'),
      ', or ',
      retry('resume'),
      ' with the named "--allow".',
    ),
  },
  'site.dependent-down': {
    ...needsOperator,
    message:
      'The node of {replica} runs again, but these units stopped with it and do not start: {units}',
    remedy:
      'Find the cause with "journalctl -u" on its machine, fix it, then resume. To continue without them, resume with "--allow unstartable-units".',
  },
  'site.still-running': {
    ...needsOperator,
    message:
      'The server of {replica} runs as process {pid}, which its stop does not end, and {state}. "{command}" ends it',
    ...advising(
      'Its storage was left as it is. Set KillMode=control-group in its unit, and run "systemctl daemon-reload", or else correct the stop hook. End that process once its cluster can spare it, then ',
      retry('resume'),
      '.',
    ),
  },
  'request.refused': {
    ...needsOperator,
    message: '{reason}. {remedy}',
    remedy:
      'The status shows the refusal, and the phase in which the migration waits, until you act.',
  },
  'member.serves-again': {
    ...refused,
    message: 'The node of {replica} was not stopped, because it may vote again',
    remedy: 'There is nothing to do. The migration checks the group, and then continues.',
  },
  'start.not-repeated': {
    ...needsOperator,
    message: 'The node of {replica} was not started again, because {actual}',
    ...advising('Finish the repair, then ', retry('resume'), '.'),
  },
  'replica.paused-locally': {
    ...needsOperator,
    message: 'No step of {replica} begins, because {by} has paused it on its machine',
    remedy:
      'When the work on that machine is done, run "quorumshift resume --local <replica>" there.',
  },
  'local-pause.refused': {
    ...refused,
    message: 'Cannot pause {replica} on this machine: {actual}',
    remedy: `Nothing was changed. Pause its run without "--local". ${holdUnbegun} If Temporal is unavailable, stop the agent on this machine, which then begins no step and no rescue.`,
  },
  'migration.no-copy': {
    ...needsOperator,
    message: 'Cannot start {replica}, because no copy of its state is readable: {found}',
    ...advising('Mount or restore its storage, then ', retry('resume'), '.', {
      installed:
        ' If the storage is permanently lost, abandon the migration and replace the member through Raft’s membership change.',
      migrate: ' If it is permanently lost, see docs/troubleshoot/migrate.md.',
    }),
  },
  'hook.failed': {
    retryable: true,
    httpStatus: 502,
    exitCode: exitCodes.needsOperator,
    message: 'The {hook} hook of {replica} failed: {actual}',
    ...advising(
      {
        installed: 'Find the cause in the hook’s output or by running it, fix it, then ',
        migrate: 'Find the cause in the server’s log, fix it, then ',
      },
      retry('resume'),
      '.',
    ),
  },
  'probe.wrong-backend': {
    ...needsOperator,
    message:
      'The node of {replica} runs on {actual} instead of {family}, and not on its own state: {holder} has locked {file}',
    ...advising(
      'Stop the node at once. Make the "repoint" hook set its backend to QUORUMSHIFT_FAMILY, and correct the setting by hand. Move the locked file, which the node has created, out of its directory. Then start the node and ',
      retry('resume'),
      '.',
    ),
  },
  'probe.backend-unused': {
    ...needsOperator,
    message: 'The node of {replica} does not run on {family}: no process has locked {file}',
    ...advising(
      'Check that the node is running, and that its data directory and backend setting match this file. Make the "probe" hook wait until the node has started. Then ',
      retry('resume'),
      '.',
    ),
  },
  'migration.not-in-place': {
    ...refused,
    message: 'Cannot migrate {replica} in place: {reason}',
    remedy:
      'Choose a target in another directory, and omit --compact, because every copy is compact. If the directory only holds other files, you can move those elsewhere instead.',
  },
  'hook.still-running': {
    ...busy,
    message:
      'Cannot run the {hook} hook of {replica}: the previous hook, or a process that it left behind, is still running in session {group}',
    ...advising(
      '"ps -s <session>" lists these processes. Wait for them, then ',
      retry('resume'),
      '. Only the start hook may leave a process behind, so change any other hook to wait for its processes or to start them with setsid.',
    ),
  },
  'preflight.failed': {
    ...refused,
    message: 'Cannot start the migration of {replica}, because preflight checks failed: {summary}',
    remedy:
      'No stored state was changed. Fix the failed checks, then start again. If the migration has already stopped the node, roll it back first.',
  },
  'migration.conflict': {
    ...refused,
    message: 'Migration {migration} already exists: {actual}',
    remedy: 'Use a new migration id.',
  },
  'migration.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find a migration of replica {replica}',
    ...advising(
      'Run ',
      { installed: '"quorumshift list", or ' },
      onMachine('status --local <replica>'),
      ' on the replica’s machine.',
      { installed: ` ${holdUnbegun}` },
    ),
  },
  'run.failed': {
    ...refused,
    message: 'The workflow of {subject} has failed: {reason}',
    remedy: 'Fix the cause, and start it again.',
  },
  'run.interrupted': {
    ...refused,
    message: 'The workflow of {subject} has no result, because its state is "{state}"',
    remedy:
      'Its machines keep their records. Continue it with "resume --if-interrupted", which "cluster" and "fleet" have too.',
  },
  'release.too-old': {
    ...refused,
    message:
      'The control workers have release {release}, and serve no command or client before {oldest}',
    remedy: 'Upgrade this command or client, and repeat the request. Nothing was changed.',
  },
  'release.runs-open': {
    ...refused,
    message: 'Cannot hand back to the previous release, because these workflows are open: {runs}',
    remedy:
      'Start the control worker, and end or abandon those runs. If this release cannot do that, end each workflow with "temporal workflow terminate", and run "quorumshift orphans --resume" after the downgrade.',
  },
  'run.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find the run {id} of {subject}',
    remedy:
      'Check the id. Temporal forgets an ended run after the namespace’s retention period. The audit log keeps the outcome.',
  },
  'run.abandoned': {
    ...refused,
    exitCode: exitCodes.abandoned,
    message:
      'Cannot continue {subject}, because {actual}; only "{command} --lift {lift}" undoes that',
    remedy: 'Nothing was changed. Ask its author first. A new run needs another --id.',
  },
  'run.held': {
    ...refused,
    message: 'Cannot resume {subject} with this --lift, because {actual}',
    remedy:
      'Nothing was changed. The status names each pause or stop, and prints the command that lifts it. Ask its author first.',
  },
  'run.store-silent': {
    ...away,
    message: 'Cannot resume {subject}, because the control store does not answer',
    remedy:
      'The store has the run’s input, and any pause or stop. Start its database and "quorumshift control --config <file>", then repeat the command.',
  },
  'run.not-latest': {
    ...refused,
    message: 'Cannot steer the run {id} of {subject}, because its latest run is {latest}',
    remedy: 'Nothing was changed. Read the status of the latest run before you steer that one.',
  },
  'schedule.not-begun': {
    ...refused,
    message: 'The run of schedule {schedule} at {scheduledAt} has no rollout: {reason}',
    remedy:
      'Check "quorumshift schedule show <schedule>", and trigger it again when its fleet is idle.',
  },
  'watch.timed-out': {
    retryable: true,
    httpStatus: 504,
    exitCode: exitCodes.timedOut,
    message: 'Timed out after {waited}: {subject} is still running',
    remedy: 'Nothing was stopped. Watch it again with a longer --timeout.',
  },
  'watch.missed': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.missed,
    message: 'Cannot wait until {subject} reaches "{until}": it is {outcome}',
    remedy: 'It ended without reaching that phase or state. Its status shows the outcome.',
  },
  'schedule.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find schedule {schedule}',
    remedy: 'List the schedules with "quorumshift schedule list".',
  },
  'schedule.exists': {
    ...refused,
    message: 'Schedule {schedule} already exists',
    remedy:
      'Choose another name, or change the schedule with "quorumshift schedule update <schedule>".',
  },
  'migration.illegal-action': {
    ...refused,
    message: 'Cannot {action} the migration of {replica}: {required}, but {actual}',
    remedy: 'The status lists the actions that are possible now.',
  },
  'migration.coordinated': {
    ...refused,
    message:
      'Cannot approve the cutover of {replica} directly: {coordinator} coordinates it, and checks the group before each cutover',
    remedy:
      'Run "quorumshift cluster approve <cluster>". If the rollout is interrupted, run "quorumshift cluster resume <cluster> --if-interrupted" first.',
  },
  'recovery.needs-standalone': {
    ...refused,
    message:
      'Cannot recover {replica} without --standalone: the replica may be serving, and the step "{step}" puts it at risk',
    remedy:
      'Check that the other voters of the group are healthy, and that none of them is being migrated. Then add --standalone --note "<why it is safe>".',
  },
  'recovery.needs-approval': {
    ...needsOperator,
    message: 'Cannot cut over {replica}: an operator must approve proof {digest}',
    remedy: 'Run the same command with --approve and the digest of that proof.',
  },
  'recovery.stopped': {
    ...needsOperator,
    message: 'The recovery of {replica} stopped in phase {phase}: {reason}',
    remedy:
      'Fix the cause, then run the same command again to continue. Without --yes, the command shows the other safe actions.',
  },
  'rollout.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find a rollout of {subject}',
    remedy:
      'List the rollouts with "quorumshift cluster list" or "quorumshift fleet list". One that Temporal has lost is found only while the control store answers.',
  },
  'rollout.illegal-action': {
    ...refused,
    message: 'Cannot {action} {subject}: {required}, but {actual}',
    remedy: 'The status lists the actions that are possible now.',
  },
  'rollout.conflict': {
    ...refused,
    message: 'Rollout {rollout} already exists: {actual}',
    remedy:
      'Use a new id for a new rollout. To continue this one, use "cluster resume --if-interrupted" or "fleet resume --if-interrupted", or the same inventory and policy. Only "cluster start" accepts added or removed members.',
  },
  'rollout.needs-start': {
    ...refused,
    message: 'Cannot resume rollout {id} of {subject}, because {reason}',
    remedy:
      'Repeat its "cluster start" or "fleet start" with the same --id, inventory and policy. It keeps its pause or stop. If it was abandoned, finalize or roll back its open migrations, and use another --id.',
  },
  'proof.stale': {
    ...refused,
    message: 'Cannot cut over: the given proof ({given}) is not the current one ({present})',
    remedy:
      'Approve the proof that "quorumshift status <replica>" shows. If you operate the storage host by hand, run "quorumshift replica prove <replica>", then cut over.',
  },
  'cutover.too-late': {
    ...refused,
    message: 'Cannot cut over: the approval was for a window that ended {ended}',
    remedy: 'Wait. The rollout checks the group and approves the cutover again in the next window.',
  },
} as const satisfies Record<string, ErrorDefinition>;
