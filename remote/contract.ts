/** What `migrate` keeps on a machine, and the calls between the command and the machine. */
import { z } from 'zod';

import type { UnsealKeys } from '../activities/members/adapters/vault-seal.ts';
import { migrateHome } from '../core/migrate-launcher.ts';
import type { NewFile } from '../install/wanted-files.ts';
import type { EnrollmentCalls } from './enrollment.ts';
import type { FoundCluster } from '../activities/members/adapters/server-program.ts';
import type { ConfigFlags } from '../activities/server/server-config.ts';
import type { ReplicaName } from '../core/ids.ts';
import { overrideNames as allowed } from '../core/migration/overrides.ts';
import type { Phase } from '../core/phases.ts';
import type { LogStore, ProgramName } from '../core/raft/programs.ts';
import type { RaftRole } from '../core/raft/raft-view.ts';
import type { ServerAccess } from '../schemas/agent-config.ts';
import { clusterRolloutSchema, type ClusterRollout } from '../schemas/cluster-rollout.ts';
import { safeguardsSchema } from '../schemas/migration.ts';
import { nameSchema } from '../schemas/names.ts';
import type { FullDiskCalls } from './full-disk.ts';

/** Both commands upload to `home` and take its lock, so they exclude each other. */
export type Purpose = 'migrate' | 'enroll';

/**
 * The command's directory on a machine, which only root can enter. It is not below /var, which
 * hardened machines mount with `noexec`.
 */
export const home = migrateHome;
export const agentConfigFile = `${home}/agent.json`;
export const jobFile = `${home}/job.json`;
export const statusCommand = `${home}/status`;
export const sessionSocket = `${home}/session.sock`;
export const agentUnit = 'quorumshift-migrate.service';

/**
 * A confirmed migration. Every machine has a copy, from which the command continues. A job has no
 * hooks, so that one machine cannot have its commands run on another.
 */
export const jobSchema = z.object({
  rollout: clusterRolloutSchema,
  /** What the command line asked for, such as `vault --to wal`. */
  goal: z.string(),
  /** The SSH host of each machine. */
  addresses: z.record(nameSchema, z.string()),
  bytesBefore: z.record(nameSchema, z.number()),
  operator: z.string(),
  /** The directory, in the operator's state directory, with the keys and Temporal's database. */
  runId: z.string().regex(/^[0-9a-f]{12}$/),
  isRollingBack: z.boolean(),
  /** The job began with `--gate`, whose command each later run must be given again. */
  hasGate: z.boolean().exactOptional(),
  /** The members of `--skip`. */
  skipped: z.array(nameSchema).exactOptional(),
  /** The members that had completed their soak, or needed none, when the last command ended. */
  soaked: z.array(nameSchema).exactOptional(),
  /** Absent in a job of 6acfd42, which gets `warnsOnly` when it is continued. */
  site: z
    .object({
      allow: z.array(z.enum(allowed)).readonly(),
      warnsOnly: z.literal(true).exactOptional(),
      budgetsSpace: z.literal(true).exactOptional(),
      safeguards: safeguardsSchema.exactOptional(),
    })
    .exactOptional(),
});

export type Job = z.infer<typeof jobSchema>;

export const secretNames = ['tokenFile', 'caFile', 'certFile', 'keyFile'] as const;

/** The contents of the files in `secretNames`. */
export type Secrets = Partial<Record<(typeof secretNames)[number], string>>;

export const overrideNames = ['url', 'serverName', 'unit', 'raftDir', 'serverConfig'] as const;

export type Overrides = Partial<Record<(typeof overrideNames)[number], string>>;

export type { NewFile };

export interface Question extends Overrides {
  readonly program: ProgramName;
  /** The CA comes from an option, so no other CA is tried. */
  readonly isCaBinding?: boolean;
  /** The server name of the operator's shell. */
  readonly usualName?: string;
  /** For `enroll`: the cluster's name. */
  readonly enrolledAs?: string;
}

export interface Discovered {
  readonly raftId: string;
  readonly unit: string;
  readonly serverConfig: string;
  readonly configFlags: ConfigFlags;
  /** Null unless the server runs on WAL, and its configuration on disk no longer selects WAL. */
  readonly settingProblem: string | null;
  readonly raftDir: string;
  readonly from: LogStore;
  readonly access: ServerAccess;
  readonly cluster: FoundCluster;
  /** The cluster's name in this machine's records. No other name may migrate that storage. */
  readonly recordedAs?: string | undefined;
}

export interface Condition {
  /** `denied`: a credential is refused. `unknown`: there is no adapter to ask with. */
  readonly kind: 'up' | 'sealed' | 'down' | 'denied' | 'silent' | 'unknown';
  /** How long this session has seen the server in this condition. */
  readonly forMs: number;
  readonly role: RaftRole | null;
  readonly hasLeader: boolean;
  /** The number of voters; 0 if the server has never reported it. */
  readonly voters: number;
  /** Present while the server waits to be unsealed by hand. */
  readonly keys?: UnsealKeys;
  /** While the server is sealed, the executable that unseals it. */
  readonly command?: string;
  readonly problem: string | null;
}

/** A period by the machine's clock. */
export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface OutputQuestion {
  readonly replica: ReplicaName;
  /**
   * The period of the unit's log to return; null to request the output of the program's validator.
   */
  readonly period: Period | null;
  /** Asks for the output of this failed hook, check or adapter command instead. */
  readonly command?: string;
}

/** A copy that a migration has moved aside. */
export interface KeptCopy {
  readonly path: string;
  readonly bytes: number;
  /**
   * Why the copy must stay. `ahead`: its log is not known to end within the server's. `no-log`: it
   * has lost its log. `other-files`: it has `otherFile`, which the server lacks (CUT-23).
   * `unsound`: the server may not start on its own storage, for the reason in `doubt`. `in-use`: it
   * has a file of the server's.
   */
  readonly neededBecause: 'open' | 'ahead' | 'no-log' | 'other-files' | 'unsound' | 'in-use' | null;
  readonly otherFile?: string;
  readonly doubt?: string;
}

export interface DiskUse {
  readonly member: string;
  /** The size of the member's storage, its `vault.db` and the kept copies, as `du` counts them. */
  readonly bytesOnDisk: number;
  readonly keptCopies: readonly KeptCopy[];
}

/** What a machine's records say about its member in one rollout. */
export interface MemberRecord {
  readonly member: string;
  /** The newest migration; null if none has begun. */
  readonly migrationId: string | null;
  /** `untouched`, `open`, or the result of that migration. */
  readonly state: string;
  /** The agent has rolled the migration back by itself. */
  readonly isRescued: boolean;
  /** How many of the member's migrations the agent has rolled back. */
  readonly rescues: number;
  /** Null unless the migration is open. */
  readonly phase: Phase | null;
  readonly isRollingBack: boolean;
  readonly condition: Condition;
  /**
   * The last start that no probe has confirmed. The period lasts until `atMs` unless the start was
   * given up.
   */
  readonly unprovenStart: Period | null;
  /** How long the migration has been in the present step, with all attempts. Absent in the soak. */
  readonly stepMs?: number;
  /** The state of the server's unit, once the step of a hook has lasted long. */
  readonly unit?: string;
  readonly atMs: number;
  readonly storage: string;
  /** The present size in bytes, as `du` counts it. */
  readonly bytes: number;
  /** At the cutover; null before it, and after a rollback. */
  readonly sizes: {
    readonly bytesBefore: number;
    readonly bytesAfter: number;
    readonly isVaultDbReplaced?: true;
  } | null;
  readonly downtimeMs: number;
  /** How long the server was sealed or down, in addition to the downtime (machine/outages.ts). */
  readonly sealedMs: number;
  readonly downMs: number;
  /** The warnings of the newest migration's steps. */
  readonly warnings: readonly string[];
  readonly proof: string | null;
  readonly kept: readonly string[];
}

export interface MachineCalls extends EnrollmentCalls, FullDiskCalls {
  /**
   * Takes the machine for this connection. This call precedes every other call.
   * @returns the machine's job
   */
  claim(operator: string): Promise<unknown>;
  keepSecrets(secrets: Secrets): Promise<void>;
  acceptsSecrets(secrets: Secrets): Promise<boolean>;
  discover(given: Question): Promise<Discovered>;
  configure(files: readonly NewFile[]): Promise<void>;
  /** Starts the agent, which obeys only this key. @returns the machine's public key */
  startAgent(orderKey: string): Promise<string>;
  /** Lets the agent connect, and resolves when it polls. */
  admitAgent(namespace: string): Promise<void>;
  keepJob(job: Job): Promise<void>;
  records(rollout: ClusterRollout): Promise<MemberRecord[]>;
  /** Measures the disk use. The call opens the storage, so call it only while no step runs. */
  diskUse(rollout: ClusterRollout): Promise<DiskUse[]>;
  serverOutput(question: OutputQuestion): Promise<string[]>;
  /** Why the finalize of this machine's member would be refused now (SITE-7). */
  finalizeObstacles(): Promise<string[]>;
  /** The findings that would block a finalize, but were allowed or are only warnings. */
  finalizeWarnings(): Promise<string[]>;
  /**
   * Removes everything but the records. The call is refused while the job has an open migration.
   */
  uninstall(): Promise<void>;
}

/** The calls of Temporal that an agent needs. The tunnel carries no others. */
export const agentMethods = [
  'GetSystemInfo',
  'DescribeNamespace',
  'PollActivityTaskQueue',
  'RecordActivityTaskHeartbeat',
  'RespondActivityTaskCompleted',
  'RespondActivityTaskFailed',
  'RespondActivityTaskCanceled',
  'RecordWorkerHeartbeat',
] as const;

export interface TemporalCall {
  readonly method: string;
  /** The request as Protobuf in base64. The answer has the same encoding. */
  readonly body: string;
  readonly timeoutMs: number;
}

export type TemporalAnswer = string | { readonly code: number; readonly details: string };

export interface OperatorCalls {
  temporal(call: TemporalCall): Promise<TemporalAnswer>;
  /** The agent has exited, so its polls must not take any more tasks. */
  hangUp(): Promise<void>;
}

/** What the agent asks of the session on its machine. */
export interface SessionCalls extends Pick<OperatorCalls, 'temporal'> {
  namespace(): Promise<string>;
  ready(): Promise<void>;
}
