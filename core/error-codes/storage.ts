/** Errors of storage: URIs, instances, logs, snapshots, images and files. */
import { busy, corrupt, exitCodes, invalid, refused, type ErrorDefinition } from './definition.ts';

export const storageErrors = {
  'uri.invalid': {
    ...invalid,
    message: 'Cannot use storage URI "{uri}": {reason}',
    remedy: 'Give a URI such as local:///data/a, rocksdb:///data/b or sqlite:///data/c.',
  },
  'uri.ambiguous': {
    ...invalid,
    message:
      'Cannot use storage URI "{uri}": it leads to "{read}", because braft drops white space, but "{typed}" exists',
    remedy:
      'If you mean the directory without white space, write the URI without it. If you mean the other one, rename it or reach it by a path without white space.',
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
    remedy:
      'Check the path, and that its disk is mounted; use import or a migration to create an instance. For a replica of a storage host, see "quorumshift replica show <replica>".',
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
  'instance.acl-not-carried': {
    ...refused,
    message: 'Cannot give a copy the ACLs of its source ("{instance}"): {reason}',
    remedy:
      'Choose a target on a file system with POSIX ACLs, and give all directories and files of the source the same entries ("setfacl -R -m"). If nobody needs the ACLs, remove them from the source ("setfacl -R -b").',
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
  'image.pipe-closed': {
    ...refused,
    message: 'Cannot write the image to {image}: the program that reads it has ended',
    remedy: 'Discard what that program has written, fix the cause of its end, and export again.',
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
} as const satisfies Record<string, ErrorDefinition>;
