/** Errors of storage: URIs, instances, logs, snapshots, images and files. */
import { onMachine, retry } from '../text/advice.ts';
import {
  advising,
  busy,
  corrupt,
  exitCodes,
  invalid,
  refused,
  type ErrorDefinition,
} from './definition.ts';

export const storageErrors = {
  'uri.invalid': {
    ...invalid,
    message: 'Cannot use storage URI "{uri}": {reason}',
    remedy: 'Use a URI such as local:///data/a, rocksdb:///data/b or sqlite:///data/c.',
  },
  'uri.ambiguous': {
    ...invalid,
    message:
      'Cannot use storage URI "{uri}": it resolves to "{read}" because braft drops white space, but "{typed}" exists',
    remedy:
      'If you mean the directory without white space, write the URI without it. If you mean the other one, rename it or reach it by a path without white space.',
  },
  'uri.undeclared-key': {
    ...refused,
    message:
      'Cannot use "{instance}": the stable key "{key}" has 8 bytes, and raft-wal stores numbers in another byte order',
    remedy:
      'Add "?numbers={key}" to the URI if the program saves the key with SetUint64, or "?bytes={key}" otherwise. Separate keys by "," and options by "&".',
  },
  'uri.snapshots-differ': {
    ...refused,
    message:
      'Cannot write to "{instance}": {has} has the option snapshots=external, and {lacks} does not',
    remedy:
      'Add "?snapshots=external" to both URIs if the program keeps its snapshot elsewhere, as Vault does, and to neither otherwise.',
  },
  'uri.group-missing': {
    ...invalid,
    message: 'Cannot use storage URI "{uri}" without a group id, because several groups share it',
    remedy:
      'Name the group as braft does, <group>_<idx>. Use --group (or --source-group and --target-group), or "groupId" beside the URIs in a file.',
  },
  'uri.unknown-scheme': {
    ...invalid,
    message:
      'Cannot use storage URI "{uri}": no backend family has the scheme "{scheme}" (known schemes: {known})',
    remedy:
      'Use one of the known schemes, or load the module of that family: with "familyModules" in the configuration of the agent and the storage host, or with --family-module.',
  },
  'family.missing': {
    ...refused,
    message:
      'Cannot use replica {replica}: its record names {uri}, and no loaded family has the scheme "{scheme}"',
    ...advising(
      'Nothing was changed. Add the family’s module to "familyModules" in the configuration of the agent and the storage host, and restart them. Then ',
      retry('resume the migration, if there is one'),
      '.',
    ),
  },
  'family.module-invalid': {
    ...invalid,
    message: 'Cannot load the family module {module}: {reason}',
    remedy:
      'Name a JavaScript file that exports a Family, or a package that is installed beside Quorumshift. See docs/tutorials/own-family.md.',
  },
  'uri.mixed-families': {
    ...invalid,
    message: 'The log, metadata and snapshot URIs belong to different families: {actual}',
    remedy: 'Use three URIs of the same family.',
  },
  'instance.missing': {
    ...refused,
    message: 'Cannot find an instance at "{instance}": {actual}',
    ...advising(
      'Check the path, and that its disk is mounted. Only "import", "copy" or a migration creates an instance.',
      { installed: ' For a replica of a storage host, see "quorumshift replica show <replica>".' },
    ),
  },
  'instance.unknown-layout': {
    ...refused,
    message: 'Cannot read the layout of "{instance}": {actual}',
    remedy:
      'Check the scheme and the path. If a hashicorp/raft service keeps its state in these files, do not rename or remove any, because the node could lose its log or its vote. Copy the node with the Go module instead. See docs/integrate/go-integration.md#adopt-a-node.',
  },
  'instance.misnamed': {
    ...refused,
    message: 'Cannot open "{instance}": the URI of the instance at that path is {actual}',
    remedy:
      'Use that URI. Nothing is damaged. If its family is not built in, also load the module, as with --family-module.',
  },
  'instance.stray-file': {
    ...refused,
    message: 'Cannot use "{instance}", because "{path}" {reason}',
    remedy:
      'Move it out of the Raft directory, and let the program keep such files elsewhere. Of raft.db and wal/, keep the one that the program has been using. To complete a recovery by peers.json instead, start the node once. Never move a file that holds the log, the vote or the snapshots of your own hashicorp/raft service. For such a layout, see docs/integrate/go-integration.md#adopt-a-node.',
  },
  'instance.not-empty': {
    ...refused,
    message: 'Cannot {action} "{instance}", because it is not empty: {actual}',
    remedy: 'Choose an empty target, or move its contents elsewhere.',
  },
  'instance.locked': {
    ...busy,
    message: 'Cannot {action} "{instance}": it is held by {holder}',
    remedy: 'Stop that process, or wait until it exits.',
  },
  'instance.foreign-owner': {
    ...refused,
    message: 'Cannot give the copy of "{instance}" the same owner and group: {reason}',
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
    message: 'Cannot open "{instance}": an import or copy into it has not finished ({actual})',
    remedy:
      'Run the same "import" or "copy" again to resume it, or add --discard to remove what it wrote.',
  },
  'instance.fenced': {
    ...refused,
    message:
      'Cannot open "{instance}": {path} is fenced by {migration} for replica {replica}, and {data}',
    ...advising(
      'Do not remove the fence file. If "import" or "copy" created it, run that command again to finish. Otherwise ',
      onMachine('status --local <replica>'),
      ' shows where the replica is and what to do. ',
      onMachine('discard <uri>'),
      ' removes a fence that is no longer needed.',
    ),
  },
  'instance.closed': {
    ...refused,
    message: 'Cannot {action} "{instance}": it is closed',
    remedy: 'Open the instance again.',
  },
  'instance.poisoned': {
    ...refused,
    message:
      'Cannot write to "{instance}": an earlier write failed with an unknown outcome ({cause})',
    ...advising(
      'Close the instance and open it again, which rereads the disk. A storage host does that at the next write of its node. If the node is idle, restart the storage host, then ',
      retry('resume the migration'),
      '.',
    ),
  },
  'instance.read-only': {
    ...refused,
    message: 'Cannot {action} "{instance}": it is open read-only',
    remedy: 'Open the instance read-write.',
  },
  'instance.named-by-record': {
    ...refused,
    message: 'Cannot write to "{instance}": it belongs to replica {replica} ({record})',
    remedy:
      'Choose another path, or migrate that replica away after its current migration has ended.',
  },
  'log.gap': {
    ...refused,
    message:
      'Cannot append to "{instance}": the log ends at index {last}, but the entries follow index {after}',
    remedy: 'Send the missing entries first, or install a snapshot.',
  },
  'log.conflict': {
    ...refused,
    message:
      'Cannot append to "{instance}" at index {index}: the stored entry has term {storedTerm}, and the new one has term {givenTerm}',
    remedy: 'Truncate the suffix in the same mutation.',
  },
  'log.identity-reused': {
    ...refused,
    message:
      'Cannot append to "{instance}": a different payload is already stored for index {index}, term {term}',
    remedy:
      'Either the term had two leaders, or the sender is corrupt. Stop the replica and compare it with its peers.',
  },
  'log.term-falls': {
    ...refused,
    message:
      'Cannot append to "{instance}" at index {index}: the entry has term {given}, which is lower than the previous entry’s term {stored}',
    remedy:
      'Fix the writer, which follows a different log. To replace entries, truncate the suffix in the same mutation.',
  },
  'log.truncate-below-first': {
    ...refused,
    message:
      'Cannot truncate the suffix of "{instance}" to {lastKept}: the lowest possible index is {floor}, one before the first index',
    remedy: 'Use reset to restart the log at another index.',
  },
  'log.out-of-range': {
    ...refused,
    message: 'Cannot read "{instance}" at index {index}: the log holds {first}..{last}',
    remedy: 'Read an index within the retained range.',
  },
  'log.invalid-batch': {
    ...invalid,
    message: 'Cannot use entry batch: {reason}',
    remedy: 'Pass contiguous entries in canonical form.',
  },
  'meta.term-falls': {
    ...refused,
    message:
      'Cannot save the metadata of "{instance}": term {given} is lower than the stored term {stored}',
    remedy: 'An older writer is still running. Find it and stop it.',
  },
  'meta.vote-changes': {
    ...refused,
    message:
      'Cannot save the metadata of "{instance}": the vote of term {term} would change from {stored} to {given}',
    remedy: 'An older writer is still running. Find it and stop it.',
  },
  'meta.conflict': {
    ...corrupt,
    message: 'Cannot open "{instance}", because its two copies of the metadata disagree: {actual}',
    remedy:
      'The replica has two votes in one term, and cannot safely forget either. Restore it from its peers.',
  },
  'snapshot.older': {
    ...refused,
    message:
      'Cannot publish a snapshot at index {given} in "{instance}": the current snapshot is newer, at index {stored}',
    remedy: 'Discard the older snapshot.',
  },
  'snapshot.kept-elsewhere': {
    ...refused,
    message:
      'Cannot {action} {replica}, because its snapshots are stored outside the storage host: {actual}',
    remedy:
      'Make the Raft process write its snapshots through the storage host (WriteSnapshot), and take a new snapshot. The node cannot start without its snapshot, and a migration would leave this one behind.',
  },
  'snapshot.file-missing': {
    ...corrupt,
    message: 'Cannot read the snapshot of "{instance}": the listed file "{path}" is missing',
    remedy:
      'Restore the file, or take a new snapshot with the replica running, then start again. If it is a symbolic link that points at nothing, remove the link.',
  },
  'snapshot.unsupported-file': {
    ...refused,
    message: 'Cannot carry the snapshot, because no family can store {found}',
    remedy:
      'Remove it, or replace it by a regular file or directory with a UTF-8 name. If the service puts it into every snapshot, change the service first.',
  },
  'snapshot.listing-unsupported': {
    ...refused,
    message:
      'Cannot store the {listing} snapshot file "{path}", because the target keeps only listed files that are on disk',
    remedy: 'Choose a built-in family, or a version of this family that sets "keepsListing".',
  },
  'snapshot.client-too-old': {
    ...refused,
    message:
      'Cannot {action} {replica}, because its Raft process would not preserve these snapshot files: {paths}',
    remedy: 'Rebuild the Raft process with the client library of this release, and restart it.',
  },
  'snapshot.invalid-path': {
    ...invalid,
    message: 'Cannot use snapshot file name "{path}": {reason}',
    remedy:
      'Change the service to use UTF-8 names inside the snapshot’s directory, without "..", and take a new snapshot.',
  },
  'limit.exceeded': {
    ...refused,
    message: 'Cannot store the state in family {family}: {what} must be {limit} ({actual})',
    remedy: 'Choose a family whose limits allow this state.',
  },
  'data.corrupt': {
    ...corrupt,
    message: 'Cannot read "{file}" at byte {offset}: {reason}',
    remedy: 'Restore the file from a copy, or let the replica rebuild its state from its peers.',
  },
  'log.unfinished-write': {
    ...corrupt,
    message:
      'Cannot read "{file}" at byte {offset}: the rest is zeros, which an interrupted write leaves behind',
    remedy:
      'No acknowledged write is missing. Restart the storage host, which truncates the zeros. If braft writes the log itself, start it once with "-raft_recover_log_from_corrupt".',
  },
  'image.corrupt': {
    ...corrupt,
    message: 'Cannot read image at byte {offset}: {reason}',
    remedy:
      'Export the image again. No instance was created from it. If an import had begun, "import --discard" removes what it wrote.',
  },
  'image.unsupported-version': {
    ...refused,
    message: 'Cannot read an image of version {actual}: this release reads {supported}',
    remedy: 'Use a release of quorumshift that reads this version.',
  },
  'image.pipe-closed': {
    ...refused,
    message: 'Cannot write the image to {image}: the program that reads it has exited',
    remedy: 'Discard that program’s output, find out why it exited, and export again.',
  },
  'image.resume-mismatch': {
    ...refused,
    message: 'Cannot resume {action}, because the source is not the same: {actual}',
    remedy:
      'Discard the partial copy and start again. After "import" or "copy", run the same command with --discard.',
  },
  'image.source-changed': {
    ...refused,
    message: 'The state of "{instance}" changed while it was being read: {actual}',
    remedy: 'Stop the process that writes to it, then try again.',
  },
  'state.different': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.notEquivalent,
    message: 'The states differ: {summary}',
    remedy: 'The report names the first difference and what to do about it.',
  },
  'copy.different': {
    retryable: false,
    httpStatus: 409,
    exitCode: exitCodes.notEquivalent,
    message: 'The copy at "{instance}" differs from its source: {summary}',
    remedy:
      'Do not start a node on it. Make sure that nothing writes to the source, run the same command with --discard, and copy again.',
  },
  'state.unsound': {
    ...corrupt,
    message: 'Cannot {action} "{instance}", because no node could start on its state: {problems}',
    remedy:
      'Restore the replica from a backup. Alternatively, remove the member from its group, empty its storage and add it again, so that the leader sends it everything. To read the state anyway, use "--force" with copy, export, import or verify, but start no node on the result. If a hashicorp/raft service keeps its term or its log in another store, nothing is damaged. See docs/integrate/go-integration.md#adopt-a-node.',
  },
  'log.behind-snapshot': {
    ...refused,
    message:
      'Cannot copy "{instance}" to {family}: its log ends at {last} and its snapshot at {snapshot}, so the copy would refuse the next entry',
    remedy:
      'Nothing is damaged. Write anything to the cluster while this node runs, and try again. If a migration has stopped the node, roll it back first.',
  },
  'trim.failed': {
    ...refused,
    message: 'Cannot trim {path}: {reason}',
    remedy:
      'The database has the same contents as before. Correct that and try again, or free space in another way.',
  },
  'disk.full': {
    retryable: false,
    httpStatus: 503,
    exitCode: exitCodes.unexpected,
    message: 'A disk of {replica} ran out of space in the step "{phase}". {reason}',
    remedy: 'Free some space for the copy and for the state directory, then try again.',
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
    message: 'Cannot {action} "{path}", because too many files are open: {reason}',
    remedy:
      'Raise the process’s limit with LimitNOFILE= in its systemd unit, or with "ulimit -n" before it starts. For ENFILE, raise the machine’s limit with sysctl fs.file-max.',
  },
  'io.exchange-unsupported': {
    ...refused,
    message: 'Cannot exchange "{path}" atomically with renameat2 RENAME_EXCHANGE: {reason}',
    remedy:
      'Keep the storage on ext4, xfs, btrfs or tmpfs, in a directory below the mount point. In a container, use a volume.',
  },
  'path.not-allowed': {
    ...refused,
    message: 'Cannot use path "{path}": it is outside the allowed roots ({roots})',
    remedy:
      'Choose another path, or add the directory to "roots" in the agent’s configuration. For a replica that registers itself, add it to the storage host’s configuration.',
  },
  'path.foreign-link': {
    ...refused,
    message:
      'Root does not write through the link {link}, because another user could have made it, and does not own {directory}',
    remedy: 'Remove the link, or name the real path instead.',
  },
  'path.file-in-way': {
    ...refused,
    message: 'Cannot create directory "{path}": a file is in the way',
    remedy: 'Choose another path, or move the file away.',
  },
  'path.linked': {
    ...refused,
    message: 'Cannot move "{path}": it is a symbolic link to {real}',
    remedy:
      'Name the real directory with --source-log, --source-meta and --source-snapshot (or the --target-… options), or with the URIs log, meta and snapshot in a file. The node can keep using the link.',
  },
} as const satisfies Record<string, ErrorDefinition>;
