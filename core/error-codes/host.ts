/** Errors of the storage host: dual write, sessions and served replicas. */
import { retry } from '../text/advice.ts';
import {
  advising,
  away,
  busy,
  corrupt,
  exitCodes,
  invalid,
  refused,
  type ErrorDefinition,
} from './definition.ts';

export const hostErrors = {
  'pair.below-watermark': {
    ...refused,
    message:
      'Cannot resume dual write: "{instance}" must hold every acknowledged write up to index {index} of term {term}, but {actual}',
    remedy:
      'That instance has lost durable data, so do not use it. Continue from the other side alone with "quorumshift replica promote <replica> --reason …". Add "--side primary" if the mirror lost the data. Then create a new mirror.',
  },
  'pair.diverged': {
    ...refused,
    message: 'Cannot resume dual write: "{primary}" and "{mirror}" have diverged ({actual})',
    remedy:
      'Nothing was undone. "quorumshift replica show <replica>" names the newer side, and the command that continues from it alone.',
  },
  'promotion.refused': {
    ...refused,
    message: 'Cannot promote the {side} of {replica}: {actual}',
    remedy:
      'Nothing was changed. "quorumshift replica show <replica>" shows its state. If neither side can be repaired or promoted, replace the member through Raft’s membership change.',
  },
  'promotion.older-side': {
    ...refused,
    message:
      'Cannot promote the {side} of {replica}, because the other side is newer and may hold acknowledged writes: {states}',
    remedy:
      'Nothing was changed. Promote the other side with "--side", after repairing it if necessary. To give up what only that side holds, add "--accept-loss". Replacing the member through Raft’s membership change loses nothing.',
  },
  'pair.mirror-failed': {
    ...refused,
    message: 'Cannot write to "{primary}", because its mirror "{mirror}" failed: {reason}',
    remedy: 'Repair the mirror and open the pair again, or detach the mirror.',
  },
  'mirror.restart-failed': {
    ...corrupt,
    message: 'Cannot begin dual write, because a new process cannot open "{instance}": {reason}',
    remedy:
      'Check its disk. Then remove the mirror (roll back, or run "quorumshift replica drop <replica>") and create it again.',
  },
  'mirror.location-missing': {
    ...refused,
    message:
      'Cannot remove the previous primary of {replica}: {paths} is not mounted, or was wiped',
    remedy:
      'Nothing was written there. Mount the disk and try again. If it is permanently lost, add --lost to "replica finalize" or "replica drop".',
  },
  'mirror.behind': {
    retryable: true,
    httpStatus: 503,
    exitCode: exitCodes.busy,
    message:
      'Cannot begin dual write: "{instance}" is still more than {bytes} bytes behind after {rounds} rounds of catching up',
    remedy:
      'The replica receives writes faster than they can be copied. Try again under a lower write load.',
  },
  'mirror.only-copy': {
    ...refused,
    message:
      'Cannot delete the second copy of {replica}: only that copy has the snapshot file "{file}"',
    ...advising(
      'Nothing was deleted. Make the node take a new snapshot, then ',
      retry('try again or resume'),
      '. Do not restart the node before that, because the primary may have lost the file.',
    ),
  },
  'mirror.unshared-writes': {
    ...refused,
    message:
      'Cannot give up the previous primary of {replica}, because it holds writes that the primary lacks: {states}',
    remedy:
      'Nothing was moved or deleted. A node has run on it without the storage host, as after a restore. Make sure that the other members have those writes, and then repeat the command with "--lost".',
  },
  'mirror.file-conflict': {
    ...refused,
    message:
      'Cannot carry the file "{name}": "{source}" and "{target}" have different versions, and it is unknown which is newer',
    ...advising(
      'Neither was changed, and the replica is still served. Move the outdated file out of its directory, then ',
      retry('try again or resume'),
      '.',
    ),
  },
  'mirror.file-in-the-way': {
    ...refused,
    message: 'Cannot replace or remove "{path}", because {reason}',
    ...advising(
      'Move the file elsewhere, then ',
      retry('try again or resume'),
      '. If the service keeps writing it, stop the service meanwhile. Put the file back afterwards, before the service restarts, because a copy may have an older version.',
    ),
  },
  'replica.disk-full': {
    ...refused,
    message: 'Cannot {action} {replica}: the disk of {path} is full, and {actual}',
    ...advising(
      'Free some space on that disk, and restart the storage host if writes do not resume. Then ',
      retry('try again or resume'),
      '. "quorumshift replica show <replica>" on the machine names the command that continues on the source instead, if that has received every write.',
    ),
  },
  'mirror.overtaken': {
    ...refused,
    message:
      'Cannot {action} "{instance}": in {attempts} attempts, the node compacted or rewrote its log before it was read',
    remedy:
      'Nothing is damaged. Make the node keep more entries after a snapshot, or remove the throttle ("quorumshift throttle <replica> none"), then resume. Without a migration, repeat the "replica" command without --limit; "appendGuard" in the storage host’s configuration limits its speed too.',
  },
  'host.unreachable': {
    ...away,
    message: 'Cannot reach the storage host at {socket}: {reason}',
    remedy: 'Start it ("quorumshift host"), or name its admin socket with --socket.',
  },
  'host.too-old': {
    ...refused,
    message: 'The storage host is older than release {oldest}, and must be upgraded',
    remedy: 'Upgrade and restart it, and then resume. A rollback works without that.',
  },
  'host.foreign-files': {
    ...refused,
    message:
      'The storage host runs as user {user}, and may not write these files of another user: {files}. This command gives them to it: {command}',
    remedy:
      'A storage host that ran as another user, such as root, leaves such files. Stop it if it still runs, run that command as root, and start the storage host again.',
  },
  'session.fenced': {
    ...refused,
    message:
      'The session of {replica} with epoch {epoch} was replaced by a newer session with epoch {current}',
    remedy: 'Stop this client, because another client has opened the replica.',
  },
  'session.in-use': {
    ...refused,
    message: 'Cannot open {replica}: another client has it open',
    remedy: 'Nothing was changed. Check the member’s name, or stop its node and try again.',
  },
  'replica.with-process': {
    ...busy,
    message: 'The storage host does not own {replica}: {actual}',
    remedy:
      'This is normal for a Raft process that opens its storage itself. The process hands the replica over to the storage host when a migration begins (with "start" or "replica mirror").',
  },
  'replica.storage-lost': {
    ...refused,
    message: 'Cannot find the state of {replica} at {instance}: {actual}',
    ...advising(
      'Mount the disk or restore the directory, then restart the node or the storage host. If the state is lost and the replica has a mirror, run "quorumshift replica promote <replica> --reason …", then ',
      retry('resume its migration if it has one'),
      '. Otherwise remove the node from its Raft group and run "quorumshift replica delete <replica> --reason …". The node then starts empty.',
    ),
  },
  'replica.other-location': {
    ...refused,
    message: 'Cannot open {replica} at {given}: it is registered at {known}, and {actual}',
    remedy:
      'If the registered location is the right one, start the node with it. To move it, stop the node, run "quorumshift replica release <replica>" while the data is still at the registered location, and then move the directory. If the node cannot name that family, as braft cannot name rocksdb, migrate the replica to the new path instead. For a new node, choose another name, or delete the old replica with "quorumshift replica delete <replica> --reason …".',
  },
  'replica.uri-changed': {
    ...refused,
    message: 'Cannot open {replica}: {changed}, and {actual}',
    remedy:
      'Start the node with the recorded URI. To change it, end any migration, stop the node, and run "quorumshift replica release <replica>" while the data is still at the recorded path. Then move that directory to the new path, and start the node.',
  },
  'replica.deleted': {
    ...refused,
    message: '{replica} was deleted by its service during the migration',
    remedy:
      'Follow the status of its rollout, or run "quorumshift abandon <replica>" if it has none. Then delete its copies with "quorumshift replica delete <replica> --reason unused" on its machine.',
  },
  'replica.in-use': {
    ...refused,
    message: '{replica} is in use: {actual}',
    remedy:
      'Stop its Raft process, end its migration, and remove its mirror with "quorumshift replica drop <replica>". Then repeat the command.',
  },
  'session.invalid-request': {
    ...invalid,
    message: 'Invalid request: {reason}',
    remedy: 'See docs/internals/storage-host-protocol.md.',
  },
  'session.unknown-replica': {
    ...invalid,
    message: 'This storage host does not serve {replica}. It serves {served}',
    remedy:
      'Add the replica to the storage host’s configuration, register it, or connect to the storage host that serves it.',
  },
  'replica.opening': {
    ...busy,
    message: 'Cannot use {replica} yet: the storage host has been opening it since {since}',
    remedy: 'Try again in a moment. If this persists, check whether the disk responds.',
  },
  'session.stream-idle': {
    ...busy,
    message: 'The stream was closed after {idleMs} ms without activity',
    remedy: 'Start the stream again, and send or read without long pauses.',
  },
  'session.too-many-streams': {
    ...busy,
    message: 'Cannot open another snapshot stream: {most} are already open',
    remedy:
      'Try again when a stream has ended, or raise "snapshotStreams.most" in the storage host’s configuration.',
  },
} as const satisfies Record<string, ErrorDefinition>;
