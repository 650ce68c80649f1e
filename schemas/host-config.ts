/**
 * The storage host's own configuration, on its machine. Editors show the descriptions;
 * docs/operate/storage-host.md has every setting.
 */
import { z } from 'zod';

import { instanceUrisSchema, replicaNameSchema } from './migration.ts';

/** sun_path of a unix socket has 108 bytes, its end included. */
const maxSocketBytes = 107;

const socketPath = z
  .string()
  .startsWith('/')
  .refine((path) => Buffer.byteLength(path) <= maxSocketBytes, {
    message: `a socket's path has at most ${maxSocketBytes} bytes`,
  });

const mode = z
  .string()
  .regex(/^0?[0-7]{3}$/, 'must be octal, such as "600"')
  .default('600')
  .describe("The socket's permissions, octal: who may connect.");

const snapshotStreamsSchema = z.strictObject({
  idleMs: z
    .number()
    .int()
    .min(1)
    .default(60_000)
    .describe('A stream in which the client moves nothing for so long is ended.'),
  most: z
    .number()
    .int()
    .min(1)
    .default(64)
    .describe('Streams open at once, reads and writes of all replicas together.'),
});

const appendGuardSchema = z.strictObject({
  multiple: z
    .number()
    .min(1)
    .default(1.5)
    .describe('Bulk work slows down while the append p99 is above so many times its usual value.'),
  floorBytesPerSecond: z
    .number()
    .int()
    .min(1)
    .default(8 * 1024 * 1024)
    .describe('Bulk work is never slower than this, nor than twice what the replica writes.'),
});

const slowMirrorSchema = z.strictObject({
  p99Ms: z
    .number()
    .min(1)
    .describe('How much longer than the primary a mirror may take for 99 of 100 appends.'),
  forMs: z
    .number()
    .int()
    .min(1)
    .describe('A mirror that is slower than that for so long is detached.'),
});

const metricsSchema = z.union([
  z.strictObject({
    port: z.number().int().min(1).max(65_535).describe('Of 127.0.0.1.'),
  }),
  z.strictObject({ socket: socketPath.describe('A unix socket.'), mode }),
]);

const servedReplicaSchema = replicaNameSchema.extend({
  uri: z
    .union([z.string().min(1), instanceUrisSchema])
    .describe(
      "Where its storage is, until the state directory has a record of it: a short URI, or the URIs log, meta and snapshot ('' for none).",
    ),
  create: z
    .boolean()
    .default(false)
    .describe('Make an empty instance if there is neither data nor a record of the replica.'),
});

const settingsSchema = z.strictObject({
  stateDir: z
    .string()
    .startsWith('/')
    .default('/var/lib/quorumshift')
    .describe("Records, journals and epochs: the same directory as this machine's agent."),
  socket: socketPath
    .default('/run/quorumshift/host.sock')
    .describe('The unix socket to which Raft processes connect.'),
  socketMode: mode,
  adminSocket: socketPath
    .exactOptional()
    .describe('For operators and the agent. Default: beside socket, as host-admin.sock.'),
  adminSocketMode: mode,
  onMirrorFailure: z
    .enum(['detach', 'fail'])
    .default('detach')
    .describe(
      'If a mirror fails: detach it and go on with the primary, or fail the operation until it is repaired.',
    ),
  mirrorLimitMs: z
    .number()
    .int()
    .min(1)
    .nullable()
    .default(5000)
    .describe(
      'How much longer than the primary a mirror may take for one mutation, or one part of a snapshot. null: no limit.',
    ),
  slowMirror: slowMirrorSchema
    .nullable()
    .default(null)
    .describe('With detach: when a mirror that is slow for long is detached. null: never.'),
  appendGuard: appendGuardSchema
    .nullable()
    .prefault({})
    .describe("How copies and proofs give way to the replica's appends. null: not at all."),
  fullValidationEverySeconds: z
    .number()
    .int()
    .min(0)
    .default(86_400)
    .describe(
      'How often a validation reads both sides whole; those between read what has changed. 0: always whole.',
    ),
  snapshotStreams: snapshotStreamsSchema
    .prefault({})
    .describe('Limits of the streams in which clients read and write snapshots.'),
  metrics: metricsSchema
    .nullable()
    .default(null)
    .describe('Where Prometheus reads /metrics. null: nowhere.'),
  roots: z
    .array(z.string().startsWith('/'))
    .default([])
    .describe(
      'Raft processes may register replicas whose storage lies below these directories. []: they may register none.',
    ),
  replicas: z
    .array(servedReplicaSchema)
    .default([])
    .describe('The replicas that this host serves, besides those that register themselves.'),
});

export const hostConfigSchema = settingsSchema.refine(
  ({ roots, replicas }) => roots.length > 0 || replicas.length > 0,
  {
    path: ['replicas'],
    message: 'must name a replica, or "roots" a directory where replicas may be registered',
  },
);

/** `host.sock` → `host-admin.sock`. */
export function adminSocketOf({ socket, adminSocket }: HostConfig): string {
  return adminSocket ?? `${socket.replace(/\.sock$/, '')}-admin.sock`;
}

export type HostConfig = z.infer<typeof hostConfigSchema>;
