/**
 * The one registry of errors. `docs/errors.md` is generated from it and held equal by a test.
 *
 * A message says the action, the required state and the actual one; `{name}` marks a value that the
 * thrower must give, checked by the compiler. The registry is pure data: it is in the workflow
 * bundle.
 */

export interface ErrorDefinition {
  /** Template; every `{name}` is required in {@link fail}'s details. */
  readonly message: string;
  /** Whether the same call may succeed later without anyone changing anything. */
  readonly retryable: boolean;
  readonly httpStatus: number;
  readonly exitCode: number;
  /** What the operator does next. */
  readonly remedy: string;
  /** The code of earlier releases, which programs may ask for. */
  readonly formerCode?: string;
}

/** Process exit codes of the command line; documented in docs/errors.md. */
export const exitCodes = {
  ok: 0,
  unexpected: 1,
  usage: 2,
  refused: 3,
  notEquivalent: 4,
  corrupt: 5,
  busy: 6,
  unreachable: 7,
  needsOperator: 8,
  rolledBack: 9,
  abandoned: 10,
  partly: 11,
  timedOut: 12,
  missed: 13,
} as const;

const refused = { retryable: false, httpStatus: 409, exitCode: exitCodes.refused } as const;
const invalid = { retryable: false, httpStatus: 400, exitCode: exitCodes.usage } as const;
const corrupt = { retryable: false, httpStatus: 422, exitCode: exitCodes.corrupt } as const;
const away = { retryable: true, httpStatus: 503, exitCode: exitCodes.unreachable } as const;
const busy = { retryable: true, httpStatus: 423, exitCode: exitCodes.busy } as const;

export const errorRegistry = {
  'uri.invalid': {
    ...invalid,
    message: 'Cannot use storage URI "{uri}": {reason}',
    remedy: 'Give a URI such as local:///data/a, rocksdb:///data/b or sqlite:///data/c.',
  },
  'uri.group-missing': {
    ...invalid,
    message:
      'Cannot use storage URI "{uri}": it is shared by groups, so the group id must be given',
    remedy:
      'Name the group as braft does, <group>_<idx>: by --group (--source-group, --target-group), or by "groupId" beside the URIs in a file.',
    formerCode: 'uri.invalid',
  },
  'uri.unknown-scheme': {
    ...invalid,
    message: 'Cannot use storage URI "{uri}": no family has the scheme "{scheme}"; known: {known}',
    remedy: 'Use one of the known schemes, or register the family that has this one.',
  },
  'uri.mixed-families': {
    ...invalid,
    message: 'Cannot open instance: its log, metadata and snapshot must be of one family: {actual}',
    remedy: 'Give three URIs of the same family.',
  },
  'instance.missing': {
    ...refused,
    message: 'Cannot open "{instance}": nothing is there: {actual}',
    remedy: 'Check the path; use import or a migration to create an instance.',
  },
  'instance.misnamed': {
    ...refused,
    message: 'Cannot open "{instance}": its URI must name what is there: that is {actual}',
    remedy: 'Use that URI. Nothing is damaged.',
  },
  'instance.not-empty': {
    ...refused,
    message: 'Cannot {action} "{instance}": the target must be empty: {actual}',
    remedy: 'Choose an empty target, or move what is there away yourself.',
  },
  'instance.locked': {
    ...busy,
    message: 'Cannot {action} "{instance}": it must not be open elsewhere: held by {holder}',
    remedy: 'Stop that process, or wait until it has ended.',
  },
  'instance.foreign-owner': {
    ...refused,
    message: 'Cannot copy "{instance}": the copy must belong to the same user and group: {reason}',
    remedy: 'Run the command as that user with that group, or as root.',
  },
  'instance.staging': {
    ...refused,
    message:
      'Cannot open "{instance}": it must be complete: an import or a copy into it has not ended ({actual})',
    remedy: 'Run the same "import" or "copy" again to resume it, or discard the staging place.',
  },
  'instance.fenced': {
    ...refused,
    message:
      'Cannot open "{instance}": no fence may stand at {path}: one of {migration} for replica {replica} does, {data}',
    remedy:
      'Do not remove the file. If "import" or "copy" made it, run that command again to complete it. Otherwise "quorumshift status --local <replica>" shows where the replica is and what to do. "quorumshift discard <uri>" removes a fence that nothing needs any more.',
  },
  'instance.closed': {
    ...refused,
    message: 'Cannot {action} "{instance}": it must be open: it is closed',
    remedy: 'Open the instance again.',
  },
  'instance.poisoned': {
    ...refused,
    message:
      'Cannot change "{instance}": an earlier mutation must not have failed: {cause} left its outcome unknown',
    remedy: 'Close the instance and open it again: opening re-reads the disk.',
  },
  'instance.read-only': {
    ...refused,
    message: 'Cannot {action} "{instance}": it must be open for writing: it is open read-only',
    remedy: 'Open the instance read-write.',
  },
  'instance.named-by-record': {
    ...refused,
    message:
      'Cannot write to "{instance}": no binding record may name it: it belongs to replica {replica} ({record})',
    remedy:
      'Choose other places. Or migrate that replica, after the migration that owns it has ended.',
  },
  'log.gap': {
    ...refused,
    message: 'Cannot append to "{instance}": entries must follow index {last}: they follow {after}',
    remedy: 'Send the missing entries first, or install a snapshot.',
  },
  'log.conflict': {
    ...refused,
    message:
      'Cannot append to "{instance}" at index {index}: the entry there must be the same or truncated first: stored term {storedTerm}, given term {givenTerm}',
    remedy: 'Truncate the suffix in the same mutation.',
  },
  'log.identity-reused': {
    ...refused,
    message:
      'Cannot append to "{instance}": entry (index {index}, term {term}) must have one payload for ever: the one given differs from the one stored',
    remedy:
      'Either one term had two leaders, or the sender is corrupt. Stop the replica and compare its peers.',
  },
  'log.term-falls': {
    ...refused,
    message:
      'Cannot append to "{instance}" at index {index}: terms must not fall along the log: the entry before has term {stored}, the one given {given}',
    remedy:
      'Correct the writer: it follows another log. To replace entries, truncate the suffix in the same mutation.',
  },
  'log.truncate-below-first': {
    ...refused,
    message:
      'Cannot truncate the suffix of "{instance}" to {lastKept}: it must be at least {floor}, one before the first index',
    remedy: 'Use reset to move the log to another place.',
  },
  'log.out-of-range': {
    ...refused,
    message: 'Cannot read "{instance}" at index {index}: it must be within {first}..{last}',
    remedy: 'Ask for an index of the retained range.',
  },
  'log.invalid-batch': {
    ...invalid,
    message: 'Cannot use entry batch: {reason}',
    remedy: 'Give contiguous entries in canonical form.',
  },
  'meta.term-falls': {
    ...refused,
    message:
      'Cannot save metadata of "{instance}": the term must not fall: stored {stored}, given {given}',
    remedy: 'An older writer is still alive: find and stop it.',
  },
  'meta.vote-changes': {
    ...refused,
    message:
      'Cannot save metadata of "{instance}": the vote of term {term} must not change: stored {stored}, given {given}',
    remedy: 'An older writer is still alive: find and stop it.',
  },
  'meta.conflict': {
    ...corrupt,
    message: 'Cannot open "{instance}": its two copies of the metadata must agree: {actual}',
    remedy:
      'There are two votes in one term, and the replica may forget neither. Restore it from its peers.',
  },
  'snapshot.older': {
    ...refused,
    message:
      'Cannot publish snapshot at {given} in "{instance}": it must not be below the present one, at {stored}',
    remedy: 'Discard the older snapshot.',
  },
  'snapshot.kept-elsewhere': {
    ...refused,
    message: 'Cannot {action} {replica}: its storage host must have its snapshots: {actual}',
    remedy:
      'Let the Raft process give its snapshots to the storage host (WriteSnapshot), and write one. The state cannot start without it, and it would stay behind.',
  },
  'snapshot.file-missing': {
    ...corrupt,
    message:
      'Cannot read snapshot of "{instance}": every listed file must be there: "{path}" is not',
    remedy: 'Take a new snapshot with the replica running, then start again.',
  },
  'snapshot.invalid-path': {
    ...invalid,
    message: 'Cannot use snapshot file name "{path}": {reason}',
    remedy: 'Use relative names of UTF-8 components without ".." or empty parts.',
  },
  'limit.exceeded': {
    ...refused,
    message: 'Cannot store state in family {family}: {what} must be {limit}: {actual}',
    remedy: 'Choose a family whose limits hold the state.',
  },
  'data.corrupt': {
    ...corrupt,
    message: 'Cannot read "{file}" at byte {offset}: {reason}',
    remedy: 'Restore the file from a copy, or let the replica rebuild its state from its peers.',
  },
  'log.unfinished-write': {
    ...corrupt,
    message:
      'Cannot read "{file}" at byte {offset}: zeros follow, as a write leaves them that was interrupted',
    remedy:
      'Start the storage host again: it cuts them off. If braft writes the log itself, start it once with "-raft_recover_log_from_corrupt". Nothing is missing that was acknowledged.',
  },
  'image.corrupt': {
    ...corrupt,
    message: 'Cannot read image at byte {offset}: {reason}',
    remedy:
      'Export the image again. Nothing of it has been imported. If an import had begun, "import --discard" removes what it left.',
  },
  'image.unsupported-version': {
    ...refused,
    message: 'Cannot read image: its version must be {supported}: it is {actual}',
    remedy: 'Use a release of quorumshift that reads this version.',
  },
  'image.resume-mismatch': {
    ...refused,
    message: 'Cannot resume {action}: it must continue the same source: {actual}',
    remedy:
      'Discard the staging place and start again. After "import" or "copy": the same command with --discard.',
  },
  'image.source-changed': {
    ...refused,
    message:
      'Cannot read the state of "{instance}" at one cut: it must not change meanwhile: {actual}',
    remedy: 'Stop whoever writes to it, then read it again.',
  },
  'state.different': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.notEquivalent,
    message: 'The states differ: {summary}',
    remedy: 'See the report: it names the earliest difference and what can be done.',
  },
  'copy.different': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.notEquivalent,
    message: 'Cannot complete the copy to "{instance}": it must equal its source: {summary}',
    remedy:
      'Start no node on it. Make sure that nothing writes to the source, remove the copy by the same command with --discard, and copy again.',
  },
  'state.unsound': {
    ...corrupt,
    message: 'Cannot {action} "{instance}": no node could start on its state: {problems}',
    remedy:
      'Restore the replica from a copy. Or remove the member from its group, empty its storage, and add it again: the leader sends it everything. To read the state as it is, use "--force" with copy, export, import or verify.',
  },
  'io.failed': {
    retryable: true,
    httpStatus: 503,
    exitCode: exitCodes.unexpected,
    message: 'Cannot {action} "{path}": {reason}',
    remedy: 'Check the disk, permissions and mounts of the machine, then try again.',
  },
  'io.too-many-open-files': {
    retryable: true,
    httpStatus: 503,
    exitCode: exitCodes.unexpected,
    message: 'Cannot {action} "{path}": more files must be allowed to be open: {reason}',
    remedy:
      'Raise the limit of the process: LimitNOFILE= in its systemd unit, or "ulimit -n" before it starts. ENFILE is the limit of the machine: sysctl fs.file-max.',
  },
  'io.exchange-unsupported': {
    ...refused,
    message:
      'Cannot exchange "{path}": its file system must support renameat2 RENAME_EXCHANGE: {reason}',
    remedy:
      'Keep the storage on ext4, xfs, btrfs or tmpfs, in a directory inside the mount (not the mount point itself), and in a container on a volume.',
  },
  'path.not-allowed': {
    ...refused,
    message: 'Cannot use path "{path}": it must lie under one of the allowed roots: {roots}',
    remedy:
      'Add the root to "roots" in the configuration of the agent, or, for a replica that registers itself, of the storage host. Or choose another path.',
  },
  'path.file-in-way': {
    ...refused,
    message: 'Cannot make directory "{path}": a file is in its way',
    remedy: 'Choose another path, or move the file away.',
  },
  'path.linked': {
    ...refused,
    message: 'Cannot move "{path}": it must be a directory itself: it is a link to {real}',
    remedy:
      'Name the directory that it leads to, by --source-log, --source-meta, --source-snapshot or the same of the target, or by the URIs log, meta and snapshot in a file. The node may go on using the link.',
  },
  'pair.below-watermark': {
    ...refused,
    message:
      'Cannot open pair with "{instance}": it must hold everything acknowledged, up to index {index} of term {term}: {actual}',
    remedy:
      'It has lost durable data: do not use it. Continue from the other side alone ("quorumshift replica promote <replica> --reason …", with "--side primary" if the mirror has lost the data), then make a new mirror.',
  },
  'pair.diverged': {
    ...refused,
    message:
      'Cannot open pair "{primary}" and "{mirror}": both must hold the same but for what was in flight: {actual}',
    remedy:
      'Nothing was undone. Compare both ("quorumshift verify"), then continue from the right one alone ("quorumshift replica promote <replica> --reason …", with "--side primary" if that is the right one).',
  },
  'promotion.refused': {
    ...refused,
    message: 'Cannot promote the {side} of {replica}: {actual}',
    remedy: 'Nothing was changed. "quorumshift replica show <replica>" shows its state.',
  },
  'pair.mirror-failed': {
    ...refused,
    message:
      'Cannot change "{primary}": its mirror "{mirror}" must take every change too: {reason}',
    remedy: 'Repair the mirror and open the pair again, or detach the mirror.',
  },
  'mirror.restart-failed': {
    ...corrupt,
    message: 'Cannot begin dual write with "{instance}": another process must open it: {reason}',
    remedy:
      'Check its disk. Then remove the mirror (roll back, or "replica drop") and make it again.',
  },
  'mirror.behind': {
    retryable: true,
    httpStatus: 503,
    exitCode: exitCodes.busy,
    message:
      'Cannot begin dual write to "{instance}": it must lack at most {bytes} bytes: after {rounds} rounds it lacks more',
    remedy: 'The replica is written faster than it is copied. Try again when it is written less.',
  },
  'host.unreachable': {
    ...away,
    message: 'Cannot ask the storage host at {socket}: it must answer: {reason}',
    remedy: 'Start it ("quorumshift host"), or name its admin socket by --socket.',
  },
  'session.fenced': {
    ...refused,
    message:
      'Cannot use session of epoch {epoch} of {replica}: it must be the one that was opened last: that is epoch {current}',
    remedy: 'Stop this client: another one has opened the replica.',
  },
  'replica.with-process': {
    ...busy,
    message: 'Cannot use {replica}: its storage host must have it: {actual}',
    remedy:
      'Nothing is wrong: the process opens its storage itself. It gives the replica to the host when a migration begins ("quorumshift start", or "replica mirror").',
  },
  'replica.in-use': {
    ...refused,
    message: 'Cannot delete {replica}: nobody may use it: {actual}',
    remedy:
      'Stop its Raft process, end its migration, and remove its mirror with "quorumshift replica drop". Then delete it.',
  },
  'session.invalid-request': {
    ...invalid,
    message: 'Cannot take request: {reason}',
    remedy: 'See docs/storage-host-protocol.md.',
  },
  'session.unknown-replica': {
    ...invalid,
    message: 'Cannot open {replica}: this host must serve it: it serves {served}',
    remedy: "Add it to the host's configuration, register it, or ask the host that serves it.",
  },
  'replica.opening': {
    ...busy,
    message: 'Cannot use {replica}: it must be open: its host has been opening it since {since}',
    remedy: 'Try again in a moment. If it stays like this, its disk does not answer.',
  },
  'session.stream-idle': {
    ...busy,
    message: 'Cannot continue the stream: it must not be idle for {idleMs} ms: it was',
    remedy: 'Begin it again, and send or read without long pauses.',
  },
  'session.too-many-streams': {
    ...busy,
    message: 'Cannot begin another snapshot stream: at most {most} may be under way',
    remedy: 'Try again when one has ended; the host\'s "snapshotStreams.most" is the limit.',
  },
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
      'The record was lost, or restored from a backup. Find the newer one. docs/recovery.md says what to do if it is gone for good.',
  },
  'agent.wrong-machine': {
    ...refused,
    message: 'Cannot run activity: it must reach agent {wanted}: this one is {actual}',
    remedy:
      'Two agents use one machine name. Give each machine a "host" and a "stateDir" of its own in its agent.json, and restart its agent; then "quorumshift resume" the migration. "quorumshift doctor" names both. If the machine was made anew: "quorumshift abandon <replica> --machine-lost <machine>".',
  },
  'agent.contract-version': {
    ...refused,
    message: 'Cannot run activity: its contract version must be within {supported}: it is {actual}',
    remedy: 'Upgrade the agent or the control worker.',
  },
  'agent.not-started': {
    ...refused,
    message: 'Cannot start the agent of machine {host}: it must become ready: {reason}',
    remedy:
      'Its last lines say why. If a signal ended it, this machine or its Node cannot run a native module: "npm ci" installs those for this Node.',
  },
  'agent.unreachable': {
    ...away,
    message: 'Cannot reach the agent of machine {host}: {reason}',
    remedy: 'Start the agent there; the migration goes on by itself.',
  },
  'control.unreachable': {
    ...away,
    message:
      'Cannot {action} migration of {replica}: a control worker must answer: none did in {waitedMs} ms',
    remedy:
      'Start one ("quorumshift control", or "dev"). Then see the status: the request may have arrived.',
  },
  'member.no-adapter': {
    ...refused,
    message:
      "Cannot {action} {replica}: the agent's configuration must say how its member is asked: {actual}",
    remedy: 'Give its cluster an adapter in the configuration: docs/cluster-adapters.md.',
  },
  'member.transfer-failed': {
    retryable: true,
    httpStatus: 502,
    exitCode: exitCodes.unreachable,
    message: 'Cannot transfer the leadership from {replica} to {to}: {reason}',
    remedy:
      'Check that the cluster has a leader and that the member has caught up. The rollout tries again.',
  },
  'control.no-worker': {
    ...away,
    message: 'Cannot {action}: a control worker must answer: none did in {waitedMs} ms',
    remedy: 'Start one: "quorumshift control", or "dev".',
  },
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
    ...refused,
    exitCode: exitCodes.needsOperator,
    message: 'Cannot cut over {replica}: an operator must approve proof {digest}',
    remedy: 'Run the same command with --approve and the digest of that proof.',
  },
  'recovery.stopped': {
    ...refused,
    exitCode: exitCodes.needsOperator,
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
  'metrics.not-served': {
    ...refused,
    message: 'Cannot serve metrics at {address}: it must be free to listen on: {reason}',
    remedy: 'Give another --metrics-port, or end what listens there.',
  },
  'temporal.unavailable': {
    ...away,
    message: 'Cannot reach Temporal at {address}: {reason}',
    remedy:
      'Start it ("quorumshift dev"), or set TEMPORAL_ADDRESS and TEMPORAL_NAMESPACE. "status --local <replica>" works without.',
  },
  'dev.running': {
    ...busy,
    message: 'Cannot start dev on {stateDir}: no other one may run there: {holder} does',
    remedy:
      'Use that one, or end it first. For a second one, name another "stateDir" and other ports.',
  },
  'dev.server-away': {
    ...away,
    message:
      'Cannot start dev: the Temporal server that is configured ({foundBy}) must answer: none does at {address}',
    remedy:
      'Start that server. Or run "unset TEMPORAL_ADDRESS", or remove the address from the Temporal profile: then dev starts a server of its own.',
  },
  'temporal.no-server': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot get a Temporal server: one of the known ways must work: {tried}',
    remedy:
      'Set TEMPORAL_ADDRESS to a running server; or install the Temporal CLI (on PATH, or named by QUORUMSHIFT_TEMPORAL_BIN); or install micromamba or Go, by which it is fetched or built.',
  },
  'temporal.start-failed': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unreachable,
    message: 'Cannot start Temporal server {binary}: it must answer at {address}: {reason}',
    remedy:
      'End the process that holds the port or the database file, give another --port, or name another server by TEMPORAL_ADDRESS.',
  },
  'request.invalid': {
    ...invalid,
    message: 'Cannot take request: {reason}',
    remedy: 'Correct what "errors" names; /openapi.json says what is taken.',
  },
  'request.body-too-large': {
    ...invalid,
    httpStatus: 413,
    message: 'Cannot take request: its body must have at most {bytes} bytes',
    remedy: 'Send less at once.',
  },
  'request.url-too-long': {
    ...invalid,
    httpStatus: 414,
    message: 'Cannot take request: its URL must have at most {bytes} bytes',
    remedy: 'Use a cursor as it was given, and names of at most 64 letters.',
  },
  'request.headers-too-large': {
    ...invalid,
    httpStatus: 431,
    message: 'Cannot take request: its headers must have at most {bytes} bytes in all',
    remedy: 'Send fewer or shorter headers.',
  },
  'request.media-type': {
    ...invalid,
    httpStatus: 415,
    message: 'Cannot take request: its body must be application/json: it is {actual}',
    remedy: 'Send JSON, and say so by Content-Type.',
  },
  'request.not-found': {
    ...invalid,
    httpStatus: 404,
    message: 'Cannot find resource {path}',
    remedy: '/openapi.json lists every resource.',
  },
  'request.method-not-allowed': {
    ...invalid,
    httpStatus: 405,
    message: 'Cannot {method} resource {path}: the method must be one of {allowed}',
    remedy: '/openapi.json says which methods a resource has.',
  },
  'auth.refused': {
    ...refused,
    httpStatus: 401,
    message: 'Cannot take request: a valid API token must come with it',
    remedy:
      'Send "Authorization: Bearer <token>" with one that is neither expired nor revoked; commands take it from QUORUMSHIFT_API_TOKEN. "quorumshift token create" makes one.',
  },
  'auth.role': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot {action}: the token must have role {required} or more: it has {actual}',
    remedy: 'Use a token of that role; docs/api.md lists what each may do.',
  },
  'auth.origin': {
    ...refused,
    httpStatus: 403,
    message: 'Cannot take request: its header {header} must be {required}: it is {actual}',
    remedy:
      'Open the page at that address. A program may use a token instead, which no other page knows.',
  },
  'auth.approval': {
    ...refused,
    httpStatus: 403,
    message:
      'Cannot {action}: under {setting} its start is the approval of cutovers, so the token must have role {required} or more: it has {actual}',
    remedy:
      'Use a token of that role, or a policy under which every cutover waits for one; docs/api.md says which.',
  },
  'proof.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find proof or report {file} of replica {replica} on machine {host}',
    remedy:
      'GET /v1/migrations/<cluster>/<member>/proofs lists those that are kept, on the machine that the replica lies on now.',
  },
  'idempotency.key-missing': {
    ...invalid,
    message: 'Cannot take change: the header Idempotency-Key must come with it: {actual}',
    remedy: 'Send a new UUID with each change, and the same one when you repeat it.',
  },
  'idempotency.in-progress': {
    ...refused,
    retryable: true,
    message:
      'Cannot take change again: the first with this Idempotency-Key must have ended: {operation} has not',
    remedy: 'Wait, then repeat it; or ask for that operation.',
  },
  'idempotency.key-reused': {
    ...invalid,
    httpStatus: 422,
    message:
      'Cannot take change: its Idempotency-Key must be new: operation {operation} has it, for something else',
    remedy: 'Send a new key with each change.',
  },
  'operation.not-found': {
    ...refused,
    httpStatus: 404,
    message: 'Cannot find operation {operation}',
    remedy:
      'Operations are kept for a day; see the audit log for older ones. If a restart of the API has interrupted one, send the call again with its key.',
  },
  'api.rate-limited': {
    ...busy,
    httpStatus: 429,
    message: 'Cannot take request: at most {most} may come in {window}',
    remedy: 'Wait as long as Retry-After says; watch by /events instead of asking again.',
  },
  'api.overloaded': {
    ...away,
    message: 'Cannot take request: at most {most} {what} may be under way',
    remedy: 'Try again in a moment.',
  },
  'api.unreachable': {
    ...away,
    message: 'Cannot reach the API at {url}: {reason}',
    remedy:
      'Start it ("quorumshift api"), or correct QUORUMSHIFT_API. Without that variable, commands use Temporal directly, as an administrator.',
  },
  'listen.failed': {
    ...refused,
    message: 'Cannot listen at {address}: {reason}',
    remedy:
      'Give another address or port, or end the process that listens there: "ss -lptnx" names it.',
  },
  'file.unreadable': {
    ...invalid,
    message: 'Cannot read {file}: {reason}',
    remedy:
      'Name a file that exists and that this user may read. docs/agent.md, docs/storage-host.md and docs/control-plane.md each show a configuration file to begin with.',
  },
  'config.invalid': {
    ...invalid,
    message: 'Cannot use configuration {file}: {reason}',
    remedy: 'Correct the file as the message says.',
  },
  'inventory.invalid': {
    ...invalid,
    message: 'Cannot use inventory {file}: {problems}',
    remedy:
      'Correct the lines named; docs/inventory-and-policy.md says what each key means. An editor that reads docs/schemas checks it as you type.',
  },
  'inventory.changed': {
    ...refused,
    httpStatus: 412,
    message: 'Cannot replace inventory: the present one must be {expected}: it is {actual}',
    remedy: 'Read the present inventory, put the change into that, and send its ETag.',
  },
  'inventory.not-written': {
    ...refused,
    message: 'Cannot write inventory {file}: {reason}',
    remedy:
      'Nothing is changed. Run the command as the owner of the file, who may write to its directory, or name another file with --output.',
  },
  'policy.invalid': {
    ...invalid,
    message: 'Cannot use rollout policy {file}: {problems}',
    remedy:
      'Correct the lines named; docs/inventory-and-policy.md says what each key means. An editor that reads docs/schemas checks it as you type.',
  },
  'rollout.invalid': {
    ...invalid,
    message: 'Cannot make a rollout of {subject}: {reason}',
    remedy: 'Correct the inventory, the policy or the selection; nothing was started.',
  },
  'snapshot.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot read rollout snapshot {digest}: the store at {store} must hold it: {actual}',
    remedy:
      'Run the store worker over the directory in which the rollout was started ("controlDir"); a backup of it holds the snapshot too.',
  },
  'store.unusable': {
    ...refused,
    message: 'Cannot use the control store {file}: {reason}',
    remedy:
      'Name the directory of the store by --control-dir or QUORUMSHIFT_CONTROL_DIR; that of "dev" is "control" in the agent’s state directory. A store of a newer release needs that release; a damaged one is restored from a backup (docs/audit.md).',
  },
  'audit.conflict': {
    ...refused,
    message:
      'Cannot write audit entry "{id}": the same id must have the same content: line {seq} has another',
    remedy: 'Give each operation an id of its own.',
  },
  'audit.broken': {
    ...corrupt,
    message: 'Cannot trust the audit log {place}: {reason}',
    remedy:
      'Nothing is written to a log that has lost its end. "quorumshift audit verify" shows what is there, and docs/audit.md how to accept a loss that is understood.',
  },
  'token.unknown': {
    retryable: false,
    httpStatus: 404,
    exitCode: exitCodes.refused,
    message: 'Cannot {action} token "{name}": it must exist: it does not',
    remedy: 'See "quorumshift token list".',
  },
  'token.exists': {
    ...refused,
    message: 'Cannot create token "{name}": its name must be free: {actual}',
    remedy: 'Choose another name, or revoke that one first.',
  },
  'usage.invalid': {
    ...invalid,
    message: 'Cannot run command: {reason}',
    remedy: 'See --help.',
  },
} as const satisfies Record<string, ErrorDefinition>;
