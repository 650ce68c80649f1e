/** Errors of the storage host: dual write, sessions and served replicas. */
import {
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
  'mirror.location-missing': {
    ...refused,
    message:
      'Cannot put away the previous primary of {replica}: its disk must be there: {paths} is not mounted, or was wiped',
    remedy:
      'Nothing was written there. Mount the disk and try again. If it is lost for good, add --lost to "replica finalize" or "replica drop".',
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
  'replica.storage-lost': {
    ...refused,
    message: 'Cannot use {replica}: its state must be at {instance}: {actual}',
    remedy:
      'Mount the disk, or put the directory back, and start the node or the storage host again. If the state is lost and the replica has a mirror, continue from that: "quorumshift replica promote <replica> --reason …", and then resume its migration if it has one. Otherwise remove the node from its Raft group and run "quorumshift replica delete <replica> --reason …", after which it starts empty.',
  },
  'replica.other-location': {
    ...refused,
    message: 'Cannot open {replica} at {given}: the storage host knows it at {known}, and {actual}',
    remedy:
      'Start the node with the known location. To move it, stop the node, run "quorumshift replica release <replica>" while the data is at the known location, and then move the directory. For a new node, choose another name, or delete the old replica: "quorumshift replica delete <replica> --reason …".',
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
    remedy: 'See docs/internals/storage-host-protocol.md.',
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
} as const satisfies Record<string, ErrorDefinition>;
