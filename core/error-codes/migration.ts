/** Errors of migrations and rollouts. */
import { busy, exitCodes, refused, type ErrorDefinition } from './definition.ts';

const needsOperator = { ...refused, exitCode: exitCodes.needsOperator } as const;

export const migrationErrors = {
  'fence.cannot-look': {
    ...refused,
    message: 'Cannot look for open files of {instance}: the agent must be allowed to: {reason}',
    remedy:
      'Run the agent as the user who owns the replica’s files, or as root; or with CAP_SYS_PTRACE, CAP_DAC_READ_SEARCH and CAP_LEASE.',
  },
  'fence.hidden-from-root': {
    ...refused,
    message: 'Cannot look for open files of {instance}: the agent must be allowed to: {reason}',
    remedy:
      'The agent is root already, so a sandbox, container or security module hides these processes. Run the agent outside it. Or, if none of them uses the replica, set "mayNotLook": "pass-over" in its configuration.',
  },
  'fence.unexpected': {
    ...refused,
    message:
      'Cannot exchange "{path}": one name must hold the instance and one the fence: {actual}',
    remedy: 'Somebody moved files by hand. Put them back as the record says, then resume.',
  },
  'fence.needed': {
    ...refused,
    message: 'Cannot remove the fence at "{path}": nothing may need it any more: {actual}',
    remedy:
      'Move the data that it names away first. Otherwise leave the fence, because a migration may use the place.',
  },
  'location.missing': {
    ...needsOperator,
    message: 'Cannot continue with {replica}: its disks must be there: {found}',
    remedy:
      'Nothing was written there. Mount the disk, then resume. If it is lost for good and no rollback is offered, abandon the migration and replace the member by Raft’s own means.',
  },
  'target.damaged': {
    ...needsOperator,
    message: 'Cannot start {replica} on its target: it must hold what was proven: {found}',
    remedy: 'Put back what is missing, then resume.',
  },
  'migration.needs-choice': {
    ...needsOperator,
    message: 'Cannot continue with {replica} without an operator: {found}. You may run {offer}',
    remedy:
      'If the disk or the files can come back, mount or restore them and resume: nothing is lost then. Otherwise accept one of the losses that are offered.',
  },
  'migration.no-copy': {
    ...needsOperator,
    message: 'Cannot start {replica}: one copy of its state must be readable: {found}',
    remedy:
      'Mount or restore its storage, then resume. If that is lost for good, abandon the migration and replace the member by Raft’s own means.',
  },
  'hook.failed': {
    retryable: true,
    httpStatus: 502,
    exitCode: exitCodes.needsOperator,
    message: 'Hook {hook} of {replica} must end with exit code 0: {actual}',
    remedy: 'Run the hook by hand to see why, repair it, then resume.',
  },
  'hook.still-running': {
    ...busy,
    message:
      'Cannot run hook {hook} of {replica}: the one before must be gone: process group {group} is alive',
    remedy: 'Wait, or end that process group.',
  },
  'preflight.failed': {
    ...refused,
    message: 'Cannot start migration of {replica}: every preflight check must pass: {summary}',
    remedy: 'Nothing was changed. Repair what the findings name, then start again.',
  },
  'migration.conflict': {
    ...refused,
    message: 'Cannot start migration {migration}: the same id must have the same input: {actual}',
    remedy: 'Use a new migration id.',
  },
  'migration.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find migration of replica {replica}',
    remedy: 'List migrations, or look at "quorumshift status --local <replica>" on the machine.',
  },
  'watch.timed-out': {
    retryable: true,
    httpStatus: 504,
    exitCode: exitCodes.timedOut,
    message: 'Cannot wait longer for {subject}: it must end within {waited}: it is still running',
    remedy: 'Nothing was stopped. Watch it again with a longer --timeout.',
  },
  'watch.missed': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.missed,
    message:
      'Cannot wait until {subject} reaches "{until}": it must still be running: it is {outcome}',
    remedy: 'It ended without passing that phase or state. Its status shows how.',
  },
  'schedule.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find schedule {schedule}',
    remedy: 'List the schedules: quorumshift schedule list.',
  },
  'schedule.exists': {
    ...refused,
    message: 'Cannot create schedule {schedule}: no schedule may have this name: one has',
    remedy:
      'Choose another name, or delete the schedule first. Rollouts that it has started go on.',
  },
  'migration.illegal-action': {
    ...refused,
    message: 'Cannot {action} migration of {replica}: {required}: {actual}',
    remedy: 'See status for what is possible now.',
  },
  'migration.coordinated': {
    ...refused,
    message:
      'Cannot approve the cutover of {replica}: no rollout may coordinate it: {coordinator} does, and checks the group before each cutover',
    remedy:
      'Approve the cluster ("quorumshift cluster approve"). If its rollout is gone, start it again, or abandon this migration and resume it --from-record.',
  },
  'recovery.needs-standalone': {
    ...refused,
    message:
      'Cannot recover {replica}: an operator must answer for its Raft group: the replica may serve now, and the step "{step}" puts it at risk',
    remedy:
      'Check that the other voters of the group are healthy, and that nobody moves one of them. Then give --standalone --note "<why it is safe>".',
  },
  'recovery.needs-approval': {
    ...needsOperator,
    message: 'Cannot cut over {replica}: an operator must approve proof {digest}',
    remedy: 'Run the same command with --approve and the digest of that proof.',
  },
  'recovery.stopped': {
    ...needsOperator,
    message: 'Cannot go on with the recovery of {replica}: phase {phase} must succeed: {reason}',
    remedy:
      'Repair the cause, then run the same command again: it goes on from there. Without --yes it shows what else is safe.',
  },
  'rollout.not-found': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot find rollout of {subject}',
    remedy: 'List rollouts: "quorumshift cluster list".',
  },
  'rollout.illegal-action': {
    ...refused,
    message: 'Cannot {action} {subject}: {required}: {actual}',
    remedy: 'See status for what is possible now.',
  },
  'rollout.conflict': {
    ...refused,
    message: 'Cannot start rollout {rollout}: the same id must mean the same rollout: {actual}',
    remedy: 'Give a new id for another rollout, or the same inventory and policy.',
  },
  'proof.stale': {
    ...refused,
    message: 'Cannot cut over: the proof must be the present one ({present}): given was {given}',
    remedy:
      'Approve the proof that "quorumshift status" shows. By hand, at a storage host: make a new proof ("quorumshift replica prove <replica>"), then cut over.',
  },
  'cutover.too-late': {
    ...refused,
    message: 'Cannot cut over: the window that it was approved for must be open: it ended {ended}',
    remedy: 'Wait. In the next window the group is checked, and the cutover approved, anew.',
  },
} as const satisfies Record<string, ErrorDefinition>;
