/**
 * The storage host's own configuration, on its machine. Editors show the descriptions;
 * docs/reference/configuration.md has every setting.
 */
import { z } from 'zod';

import { familyModulesSchema } from './family-modules.ts';
import { instanceUrisSchema, replicaNameSchema } from './migration.ts';

/**
 * The longest path of a socket. sun_path of a unix socket has 108 bytes, including its terminator.
 */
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
    .describe('A stream is closed after this time without activity.'),
  most: z
    .number()
    .int()
    .min(1)
    .default(64)
    .describe('Maximum number of open streams, for reads and writes of all replicas together.'),
});

const appendGuardSchema = z.strictObject({
  multiple: z
    .number()
    .min(1)
    .default(1.5)
    .describe('Bulk work slows down while the append p99 exceeds its usual value by this factor.'),
  floorBytesPerSecond: z
    .number()
    .int()
    .min(1)
    .default(8 * 1024 * 1024)
    .describe(
      'Bulk work never runs slower than this rate, or than twice the replica’s write rate.',
    ),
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
    .describe('A mirror that stays slower than that for this long is detached.'),
});

const metricsSchema = z.union([
  z.strictObject({
    port: z.number().int().min(1).max(65_535).describe('A TCP port.'),
    address: z
      .union([z.ipv4(), z.ipv6()])
      .optional()
      .describe('The address to listen on, such as 0.0.0.0. Default: 127.0.0.1.'),
  }),
  z.strictObject({ socket: socketPath.describe('A unix socket.'), mode }),
]);

const servedReplicaSchema = replicaNameSchema.extend({
  uri: z
    .union([z.string().min(1), instanceUrisSchema])
    .describe(
      "The replica’s storage, used until the state directory has a record of it: a short URI, or the URIs log, meta and snapshot ('' for none).",
    ),
  create: z
    .boolean()
    .default(false)
    .describe('Create an empty instance if the replica has neither data nor a record.'),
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
      'If a mirror fails: detach it and continue with the primary, or fail writes until it is repaired.',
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
    .describe('With detach: when a persistently slow mirror is detached. null: never.'),
  appendGuard: appendGuardSchema
    .nullable()
    .prefault({})
    .describe(
      "How copies and validations slow down to protect the replica's appends. null: they do not.",
    ),
  fullValidationEverySeconds: z
    .number()
    .int()
    .min(0)
    .default(86_400)
    .describe(
      'How often a validation reads both sides completely. The others read only what has changed. 0: always read everything.',
    ),
  snapshotStreams: snapshotStreamsSchema
    .prefault({})
    .describe('Limits of the streams in which clients read and write snapshots.'),
  metrics: metricsSchema
    .nullable()
    .default(null)
    .describe('Where Prometheus reads /metrics. null: nowhere.'),
  familyModules: familyModulesSchema,
  roots: z
    .array(z.string().startsWith('/'))
    .default([])
    .describe(
      'Raft processes may register replicas whose storage is below these directories. An empty list disables registration.',
    ),
  replicas: z
    .array(servedReplicaSchema)
    .default([])
    .describe(
      'The replicas that this storage host serves, besides those that register themselves.',
    ),
});

export const hostConfigSchema = settingsSchema.refine(
  ({ roots, replicas }) => roots.length > 0 || replicas.length > 0,
  {
    path: ['replicas'],
    message: 'must name a replica, or "roots" a directory where replicas may be registered',
  },
);

/** Returns the admin socket's path. For `host.sock`, the default is `host-admin.sock`. */
export function adminSocketOf({ socket, adminSocket }: HostConfig): string {
  return adminSocket ?? `${socket.replace(/\.sock$/, '')}-admin.sock`;
}

export type HostConfig = z.infer<typeof hostConfigSchema>;
