/**
 * What `enroll` keeps on a machine besides the files of `setup`, and the calls between the command
 * and the machine.
 */
import { z } from 'zod';

import { launcher, programDirectory } from '../core/installed-paths.ts';
import type { FileChange } from '../install/change-files.ts';
import type { InstanceUris } from '../storage/contracts.ts';
import type { TrustedKey } from '../control/signing/key-directory.ts';
import { previousRelease, type ReplicaName } from '../core/ids.ts';
import { isOlder } from '../core/text/versions.ts';
import type { AgentConfig } from '../schemas/agent-config.ts';

export { launcher, programDirectory };

export const commandPath = '/usr/local/bin/quorumshift';

/** The directory for the certificates that `temporal.env` names. */
export const temporalDirectory = '/etc/quorumshift/temporal';

/**
 * The directory that has a subdirectory for each cluster, with the cluster's hooks, credentials and
 * receipt.
 */
export const clustersDirectory = '/etc/quorumshift/clusters';

export const clusterDirectory = (cluster: string): string => `${clustersDirectory}/${cluster}`;

export const receiptPath = (cluster: string): string =>
  `${clusterDirectory(cluster)}/enrolled.json`;

export function launcherText(digest: string): string {
  const build = `${programDirectory}/${digest.slice(0, 16)}`;
  return `#!/bin/sh\nexec ${build}/bin/node ${build}/bin/quorumshift.mjs "$@"\n`;
}

/** The directory of the build that a launcher runs. */
export function buildOf(text = ''): string | undefined {
  return /^exec (\S+)\/bin\/node /m.exec(text)?.[1];
}

/** What the last run generated for a cluster. Whatever differs from that is an operator's edit. */
export const receiptSchema = z.object({
  format: z.literal('quorumshift-enrollment/1'),
  /** The SSH host of each machine, so that a removal needs no running server. */
  addresses: z.record(z.string(), z.string()),
  /** This machine's name in `addresses`. */
  name: z.string(),
  /** The options that corrected the discovery. */
  overrides: z.record(z.string(), z.string()),
  /** The units of the cluster's servers on this machine. */
  units: z.array(z.string()),
  roots: z.array(z.string()),
  /** The cluster's other settings in `agent.json`. */
  settings: z.record(z.string(), z.unknown()),
  /** The entries of members that the agent was configured for already, which a removal restores. */
  handWritten: z.record(z.string(), z.unknown()),
  /** The SHA-256 of each hook and polkit rule, by its path. */
  digests: z.record(z.string(), z.string()),
});

export type Receipt = z.infer<typeof receiptSchema>;

export interface Service {
  readonly user: string;
  readonly isActive: boolean;
  readonly isEnabled: boolean;
  /** Whether the service runs the launcher. */
  readonly isOurs: boolean;
}

export interface KnownReplica {
  readonly replica: ReplicaName;
  /** The URIs of the replica's primary. */
  readonly uris: InstanceUris;
  /** Null unless a migration is open. */
  readonly phase: string | null;
  /** Whether a live migration is before its cutover. */
  readonly isMirroring?: boolean;
  /** The copies that its migrations have left on the disk. */
  readonly kept?: readonly string[];
}

/**
 * Whether a migration keeps the replica's agent from being restarted (ENROLL-2). A live migration
 * waits for the upgrade of an agent that is too old (OPS-24), so it must not prevent that upgrade.
 * @param version the agent's release
 */
export function holdsAgent({ phase, isMirroring }: KnownReplica, version: string | null): boolean {
  if (phase === null || phase === 'soak') return false;
  return !(isMirroring && version !== null && isOlder(version, previousRelease));
}

/**
 * The parts of Quorumshift that a machine has. A null field means that the machine lacks that part.
 */
export interface Survey {
  readonly hostname: string;
  /** The texts of all files that `enroll` may change, but no secret (concealed-files.ts). */
  readonly files: Readonly<Record<string, string>>;
  /** The certificates of each CA's file in which an earlier release has installed a private key. */
  readonly withoutKeys?: Readonly<Record<string, string>>;
  /** The clusters' credentials that the agent's user cannot read. */
  readonly unreadable?: readonly string[];
  readonly config: AgentConfig | null;
  readonly receipts: readonly (Receipt & { readonly cluster: string })[];
  readonly agent: Service | null;
  readonly agentId: string | null;
  /** `isEmpty` is false if the storage host does not answer. */
  readonly storageHost: (Service & { readonly isEmpty: boolean }) | null;
  /** The launcher's release. */
  readonly version: string | null;
  /** The machine's public key. */
  readonly key: string | null;
  readonly trusted: readonly TrustedKey[];
  readonly records: readonly KnownReplica[];
  /** Why the machine's agent must not stop now. */
  readonly busy: string | null;
  /** Whether the machine has a version of polkit that reads rules in JavaScript. */
  readonly hasPolkit: boolean;
}

export interface StorageQuestion {
  /** The members' directories, which need not exist yet. */
  readonly paths: readonly string[];
  readonly roots: readonly string[];
  readonly serverConfig?: string;
}

export interface StorageOwner {
  readonly user: string;
  /** Why the agent needs root. Null unless `user` is root. */
  readonly whyRoot: string | null;
  /** Whether `user` can replace the server's configuration. */
  readonly mayConfigure: boolean;
}

/** An agent's connection to Temporal. */
export interface TemporalSettings {
  readonly variables: Readonly<Record<string, string>>;
  /** The files that the variables name, unless the machine already has them. */
  readonly files: Readonly<Record<string, string>>;
}

export type { FileChange };

export interface MachineChange {
  /** The files to change, in this order. */
  readonly files: readonly FileChange[];
  readonly agent: 'keep' | 'restart' | 'remove';
  readonly storageHost: 'keep' | 'start' | 'remove';
  /** The agent's user afterwards. */
  readonly user: string;
  /** The cluster that is removed; null for an enrollment. */
  readonly removed: string | null;
  /** The members' earlier names, whose records would otherwise still claim the storage. */
  readonly former: readonly ReplicaName[];
}

export interface EnrollmentCalls {
  survey(): Promise<Survey>;
  storageOwner(question: StorageQuestion): Promise<StorageOwner>;
  /**
   * Tests the connection to Temporal, and stores nothing.
   * @returns the namespace's id, or why there is no connection
   */
  probeTemporal(settings: TemporalSettings): Promise<{ id: string } | { problem: string }>;
  /** Replaces files that the agent reads at each use, and that can therefore change at any time. */
  replaceFiles(files: readonly FileChange[]): Promise<void>;
  /**
   * Applies the change, and undoes it if it fails.
   * @returns why the agent must not change now, in which case nothing has changed; otherwise null
   */
  applyChange(change: MachineChange): Promise<string | null>;
  agentState(): Promise<{ isRunning: boolean; log: string }>;
  /** What the checks of the cluster's generated hooks say when they fail for the agent's user. */
  hookProblems(cluster: string): Promise<string[]>;
  undoChange(): Promise<void>;
  /** Makes the irreversible part of the change, once the agent has answered. */
  settleChange(change: MachineChange): Promise<void>;
}
