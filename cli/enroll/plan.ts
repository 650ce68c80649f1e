/**
 * The types of `enroll`: its input, the wanted state of each machine, and the plan to reach that
 * state.
 */
import type { Client } from '@temporalio/client';

import type {
  DepartedMachine,
  EnrollmentRecord,
} from '../../control/inventory/enrollment-record.ts';
import type {
  DeclaredCluster,
  DeclaredInventory,
  DeclaredMember,
} from '../../control/inventory/inventory-file.ts';
import type { TrustedKey } from '../../control/signing/key-directory.ts';
import type { ControlStore } from '../../control/store/control-store.ts';
import { fail } from '../../core/errors.ts';
import type { Log } from '../../core/log.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';
import type { Settings } from '../../install/kept-edits.ts';
import type { Overrides, Secrets } from '../../remote/contract.ts';
import {
  clusterDirectory,
  type FileChange,
  type MachineChange,
  type StorageOwner,
  type Survey,
} from '../../remote/enrollment.ts';
import type { Link } from '../../remote/link.ts';
import type { Machines } from '../../remote/machines.ts';
import type { FollowedSchedule } from '../../schemas/http/inventory.ts';
import type { MigrateOptions } from '../migrate/options.ts';
import type { TemporalOptions } from '../options/temporal-options.ts';

export interface EnrollOptions extends MigrateOptions, TemporalOptions {
  readonly controlConfig: string;
  readonly label?: readonly string[];
  readonly printPolicy?: boolean;
  readonly remove?: boolean;
  readonly departed?: boolean;
  readonly without?: readonly string[];
  readonly replaces?: readonly string[];
  readonly agentAddress?: string;
  readonly temporalEnv?: string;
  readonly user?: string;
  readonly listen?: string;
  readonly live?: boolean;
}

/** The control plane, with its keys and inventory as they were at the start. */
export interface Control {
  readonly client: Client;
  readonly store: ControlStore;
  readonly keyDir: string;
  readonly keys: readonly TrustedKey[];
  readonly inventory: DeclaredInventory;
  /**
   * The identities that have recently polled under a machine's name. With `asks`, the call also
   * waits some seconds for an answer, because a Temporal that has just restarted lists nobody.
   */
  readonly agentsOf: (host: string, how?: { readonly asks: boolean }) => Promise<string[]>;
}

export interface Run {
  readonly options: EnrollOptions;
  readonly cluster: string;
  /** The cluster from `--inventory`. */
  readonly declared: DeclaredCluster | null;
  /** What the last run has noted of the stored cluster. */
  readonly enrollment?: EnrollmentRecord | null;
  readonly control: Control;
  readonly machines: Machines;
  /** The digest of the upload. */
  readonly digest: string;
  readonly say: Log;
}

export type { Settings };

export interface WantedMachine {
  readonly survey: Survey;
  /** The machine's name in options such as `--ssh <name>=<destination>`. */
  readonly name: string;
  readonly host: string;
  readonly members: readonly DeclaredMember[];
  /** Whether the machine's members were seen running on their sources. */
  readonly isDiscovered: boolean;
  readonly owner: StorageOwner;
  readonly roots: readonly string[];
  /** The cluster's other settings in `agent.json`. */
  readonly settings: Settings;
  /** The hooks' scripts, by their paths. */
  readonly scripts: Readonly<Record<string, string>>;
  /** The credentials to store. Only new ones are listed. */
  readonly secrets: Secrets;
  readonly units: readonly string[];
  readonly overrides: Overrides;
  /** The storage host's configuration; null if the cluster needs no storage host. */
  readonly storageHost: (Settings & { readonly roots: readonly string[] }) | null;
}

export type Linked<T> = T & { readonly link: Link };

/** A member whose machine or server does not answer. */
export interface Unreached {
  readonly member: string;
  readonly reason: string;
  /** A migration has stopped the member's server, and will start it again. */
  readonly isMigrating?: true;
}

export interface WantedCluster {
  readonly identity?: string | null;
  /**
   * Whether the servers' list of members may be outdated, so that an unlisted member may still
   * belong to the cluster.
   */
  readonly mayBeOutdated?: boolean;
  readonly unreached?: readonly Unreached[];
  /** The SSH host of each machine, also of those that were not reached. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly machines: readonly Linked<WantedMachine>[];
  readonly canTransfer: boolean;
  readonly notes: readonly string[];
}

export interface MachinePlan {
  readonly host: string;
  readonly members: readonly string[];
  /**
   * Credentials that replace older credentials. They are written first, because a migration may be
   * waiting for them.
   */
  readonly renewed: readonly FileChange[];
  readonly change: MachineChange;
  /** The lines for the control plane's `trusted-keys`. */
  readonly keys: readonly TrustedKey[];
  /** The changes, described for the operator. */
  readonly actions: readonly string[];
  readonly notes: readonly string[];
  /** The paths of generated hooks that a later run must replace, because a migration is open. */
  readonly outdatedHooks?: readonly string[];
  /**
   * The machine's agent serves these members already, so the enrollment does not depend on
   * `change`.
   */
  readonly mayWait?: boolean;
  /** Why `change` is left to a later run (ENROLL-2). */
  readonly postponed?: string;
}

/** A machine whose agent could not change in this run. */
export interface Postponed {
  readonly host: string;
  readonly reason: string;
}

export interface Plan {
  readonly cluster: string;
  readonly machines: readonly Linked<MachinePlan>[];
  /** The cluster in the stored inventory. */
  readonly before: DeclaredCluster | null;
  readonly after: DeclaredCluster | null;
  readonly notes: readonly string[];
  /** Absent if the enrollment record does not change. */
  readonly enrollment?: EnrollmentRecord;
  readonly revoked?: readonly DepartedMachine[];
  readonly unreached?: readonly Unreached[];
  /** The schedules that follow the inventory, and change with it. */
  readonly schedules?: readonly FollowedSchedule[];
  /** The command for a weekly compaction; null if the cluster has no use for one. */
  readonly next: string | null;
}

const secretFiles = {
  tokenFile: 'token',
  caFile: 'ca.pem',
  certFile: 'cert.pem',
  keyFile: 'key.pem',
};

export function secretPath(cluster: string, name: keyof Secrets): string {
  return `${clusterDirectory(cluster)}/${secretFiles[name]}`;
}

export function storedCluster({
  control,
  cluster,
}: {
  readonly control: Pick<Control, 'inventory'>;
  readonly cluster: string;
}): DeclaredCluster | null {
  return control.inventory.clusters.find((one) => one.cluster === cluster) ?? null;
}

export const isSame = (a: unknown, b: unknown): boolean => canonicalJson(a) === canonicalJson(b);

export function changesMachine({ files, agent, storageHost, former }: MachineChange): boolean {
  return files.length + former.length > 0 || agent !== 'keep' || storageHost !== 'keep';
}

export function hasWork(plan: Plan): boolean {
  const { before, after, machines, schedules = [], enrollment, revoked = [] } = plan;
  return (
    enrollment !== undefined ||
    revoked.length > 0 ||
    schedules.some(({ problem }) => problem === null) ||
    !isSame(before, after) ||
    machines.some(
      ({ renewed, keys, change, postponed }) =>
        renewed.length + keys.length > 0 || (changesMachine(change) && postponed === undefined),
    )
  );
}

export function postponedIn({ machines }: Plan): Postponed[] {
  return machines.flatMap(({ host, postponed: reason }) =>
    reason === undefined ? [] : { host, reason },
  );
}

export function refused(subject: string, reason: string): Error {
  return fail('enroll.refused', { subject, reason });
}
