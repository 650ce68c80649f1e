/**
 * The agent's own configuration, on its machine. Hooks and adapters come only from here, never from
 * outside, and instances may be stored only under the roots that it lists. Editors show the
 * descriptions; docs/reference/configuration.md has every setting.
 */
import { z } from 'zod';

import { programNames } from '../core/raft/programs.ts';
import { familyModulesSchema } from './family-modules.ts';
import { nameSchema } from './names.ts';

/** Shown as the limit of a hook whose configuration gives none. */
const defaultHookTimeoutSeconds = 300;

const execSchema = z
  .array(z.string().min(1))
  .min(1)
  .describe('Program and arguments. They are not passed through a shell.');

const showOutputSchema = z
  .boolean()
  .exactOptional()
  .describe(
    'A failure quotes the end of standard error, which must then hold no secret. By default, only for generated hooks.',
  );

const hookSchema = z.union([
  z.literal('none'),
  z.strictObject({
    exec: execSchema,
    check: execSchema
      .exactOptional()
      .describe(
        'A command that changes nothing, and fails if the hook would. Plans and preflights run it.',
      ),
    timeoutSeconds: z
      .number()
      .int()
      .min(1)
      .max(3600)
      .default(defaultHookTimeoutSeconds)
      .describe('A hook that runs longer is killed, and its step fails.'),
    showOutput: showOutputSchema,
  }),
]);

export const hooksSchema = z.strictObject({
  stop: hookSchema
    .default('none')
    .describe(
      "Stops the replica's process. In a migration, fences keep it from restarting. In a program upgrade it must stay down until the start hook.",
    ),
  repoint: hookSchema
    .default('none')
    .describe(
      'Configures the replica with the URIs in QUORUMSHIFT_LOG_URI, QUORUMSHIFT_META_URI and QUORUMSHIFT_SNAPSHOT_URI.',
    ),
  replace: hookSchema
    .default('none')
    .describe(
      'For a program upgrade: installs the new program, or the previous one if QUORUMSHIFT_DIRECTION is "back".',
    ),
  start: hookSchema
    .exactOptional()
    .describe(
      'Starts the replica\'s process. Required beside a stop hook: write "none" if something else starts it.',
    ),
  probe: hookSchema.default('none').describe('Exits with code 0 if the replica is serving.'),
});

/**
 * The longest timeout of an adapter. A member is queried before each cutover, by calls that have 5
 * s in total. A slower adapter would look like an unreachable machine.
 */
const longestAdapterSeconds = 4;

const adapterTimeout = z
  .number()
  .positive()
  .max(longestAdapterSeconds)
  .default(longestAdapterSeconds)
  .describe('A response that takes longer counts as a failure.');

const adapterCommandSchema = z.strictObject({
  exec: execSchema,
  timeoutSeconds: adapterTimeout,
  showOutput: showOutputSchema,
});

const fileSchema = z.string().startsWith('/').exactOptional();

/** How to reach the API of a Consul, Nomad or Vault server. */
export const serverAccessSchema = z
  .strictObject({
    kind: z.enum(programNames),
    url: z
      .url({ protocol: /^(https?|unix)$/ })
      .regex(/^[^@?#]*$/, 'must have no user, password or query')
      .refine((url) => /^(http|unix:\/\/\/.)/i.test(url), 'must name a socket as unix:///path')
      .describe(
        "The address of this machine's server, without /v1, or its socket as unix:///path. Not a load balancer.",
      ),
    tokenFile: fileSchema.describe('A file with the token. It is read for each request.'),
    caFile: fileSchema.describe("The CA certificates that the server's certificate must match."),
    certFile: fileSchema.describe('A client certificate, if the server requires one.'),
    keyFile: fileSchema.describe('The key of the client certificate.'),
    serverName: z
      .string()
      .regex(/^[\w.-]+$/, 'must be a host name')
      .exactOptional()
      .describe("The name in the server's certificate, if it is not the URL's host."),
    timeoutSeconds: adapterTimeout,
  })
  .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
    path: ['keyFile'],
    message: 'must be given together with the client certificate',
  })
  .refine(
    ({ url, caFile, certFile, serverName }) =>
      /^https:/i.test(url) || (caFile ?? certFile ?? serverName) === undefined,
    { path: ['url'], message: 'must begin with https:// if a TLS setting is given' },
  );

const braftAdapterSchema = z.strictObject({
  kind: z.literal('braft'),
  peer: z
    .string()
    .regex(/^[\w.-]+:\d{1,5}(:\d+(:[01])?)?$/, 'must be a braft peer, such as "10.0.0.1:8100:0"')
    .describe("This member's peer id. The agent connects to its address."),
  group: z
    .string()
    .min(1)
    .exactOptional()
    .describe("braft's group id. Default: the cluster's name."),
  timeoutSeconds: adapterTimeout,
});

const execAdapterSchema = z.strictObject({
  kind: z.literal('exec'),
  status: adapterCommandSchema.describe(
    'Prints one JSON object: what the member reports of itself and its group.',
  ),
  transferLeadership: adapterCommandSchema
    .nullable()
    .default(null)
    .describe(
      'Makes this member, the leader, transfer its leadership to the member in QUORUMSHIFT_TO. With null, a rollout waits for the leader to change.',
    ),
});

/** How to query a member for its Raft state (docs/integrate/cluster-adapters.md). */
export const adapterSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('http'),
    url: z
      .url({ protocol: /^https?$/ })
      .describe('The agent calls <url>/status and <url>/leader-transfer.'),
    timeoutSeconds: adapterTimeout,
  }),
  braftAdapterSchema,
  serverAccessSchema,
  execAdapterSchema,
]);

const replicaKey = z
  .string()
  .regex(
    /^(?!\.{1,2}\/)[A-Za-z0-9._-]{1,64}\/(?!\.{1,2}$)[A-Za-z0-9._-]{1,64}$/,
    'must be <cluster>/<member>',
  );

const schemesSchema = z
  .array(z.string().regex(/^[a-z][a-z0-9+.-]*$/, 'must be a URI scheme, such as "local"'))
  .min(1)
  .exactOptional();

const replicaSchema = z.strictObject({
  schemes: schemesSchema.describe("Used instead of the agent's schemes."),
  hooks: hooksSchema.exactOptional().describe("Used instead of the agent's hooks."),
  adapter: adapterSchema.exactOptional().describe("Used instead of the cluster's adapter."),
  vaultDb: z
    .string()
    .startsWith('/')
    .exactOptional()
    .describe("Vault's vault.db, beside the Raft directory. A compaction then includes it."),
  process: nameSchema
    .exactOptional()
    .describe('Replicas of this machine with the same process stop together.'),
});

/**
 * One adapter for all replicas of a storage host. The other adapters cannot tell one group from
 * another.
 */
const hostedReplicasSchema = z.strictObject({
  adapter: z
    .discriminatedUnion('kind', [braftAdapterSchema.omit({ group: true }), execAdapterSchema])
    .describe('Used for each replica that has no adapter in "replicas" or "clusters".'),
});

const signingSchema = z.strictObject({
  keyDir: z
    .string()
    .startsWith('/')
    .exactOptional()
    .describe('The directory that "quorumshift key enroll" wrote for this machine.'),
  enforce: z
    .boolean()
    .default(true)
    .describe('If false, anyone who can write to the Temporal namespace controls this machine.'),
  maxOrderAgeDays: z
    .number()
    .int()
    .min(1)
    .default(30)
    .describe('An older order starts and decides nothing.'),
});

export const agentConfigSchema = z.strictObject({
  host: nameSchema.describe(
    "The machine's name in commands (--host), inventories and Temporal's task queues.",
  ),
  stateDir: z
    .string()
    .startsWith('/')
    .default('/var/lib/quorumshift')
    .describe('Where binding records, journals and proofs are kept.'),
  hostAdminSocket: z
    .string()
    .startsWith('/')
    .default('/run/quorumshift/host-admin.sock')
    .describe("The admin socket of this machine's storage host, if it has one."),
  roots: z
    .array(z.string().startsWith('/'))
    .min(1)
    .describe('Storage may be read and written below these directories only.'),
  familyModules: familyModulesSchema,
  reserveBytes: z
    .number()
    .int()
    .min(0)
    .default(1024 * 1024 * 1024)
    .describe(
      'Free space in bytes that a migration leaves on each file system. A compaction may use most of it.',
    ),
  plannedStopSeconds: z
    .number()
    .int()
    .min(1)
    .optional()
    .describe('A node that a migration keeps stopped for longer is notified. Default: 900.'),
  mayNotLook: z
    .enum(['refuse', 'pass-over'])
    .default('refuse')
    .describe(
      'What to do if the search for open files cannot inspect every process. refuse: migrate only if the kernel confirms that no file is open. pass-over: assume that these processes have none open.',
    ),
  schemes: schemesSchema.describe(
    'URI schemes that the Raft processes of this machine can open themselves: ["local"] for plain braft. A stopped replica is not moved to any other scheme. If absent, nothing is checked.',
  ),
  signing: signingSchema
    .refine(({ keyDir, enforce }) => keyDir !== undefined || !enforce, {
      error: 'needs "keyDir", or "enforce": false',
    })
    .exactOptional()
    .describe(
      'Signed orders and health answers (docs/operate/security.md). If absent, the agent takes no new migration, unless "dev" gives it keys.',
    ),
  hooks: hooksSchema
    .prefault({})
    .describe('How the replicas of this machine are stopped, repointed, started and probed.'),
  clusters: z
    .record(
      nameSchema,
      z.strictObject({
        adapter: adapterSchema.describe(
          "The status adapter of this machine's member of the cluster.",
        ),
      }),
    )
    .default({})
    .describe('By cluster: how its member on this machine reports its state to a rollout.'),
  replicas: z
    .record(replicaKey, replicaSchema)
    .default({})
    .describe('By <cluster>/<member>: settings of single replicas.'),
  hostedReplicas: hostedReplicasSchema
    .exactOptional()
    .describe("Covers all replicas of this machine's storage host, including future ones."),
});

export type AgentConfig = z.infer<typeof agentConfigSchema>;
export type AdapterConfig = z.infer<typeof adapterSchema>;
export type ServerAccess = z.infer<typeof serverAccessSchema>;
export type AdapterCommand = z.infer<typeof adapterCommandSchema>;
export type HookName = keyof z.infer<typeof hooksSchema>;
