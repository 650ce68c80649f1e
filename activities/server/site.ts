/**
 * What surrounds a node on its machine: its unit, its executable and its configuration. The agent
 * examines them itself, so that the rules (SITE-1) hold with hooks of any age and author.
 */
import type { ReplicaName } from '../../core/ids.ts';
import type { Override } from '../../core/migration/overrides.ts';
import type { LogStore } from '../../core/raft/programs.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type { StopManner } from '../members/adapters/server-program.ts';
import type { Warning } from '../preflight/findings.ts';

/** A replica, and the storage that its node runs on. */
export interface NodeOnStorage {
  readonly replica: ReplicaName;
  readonly uris: InstanceUris;
}

export interface Dependent {
  readonly name: string;
  /** Why the agent could not start it again; null if it could. */
  readonly obstacle: string | null;
}

export interface SiteCheck {
  readonly name: string;
  readonly claim: string;
  readonly override: Override;
  /** An `Obstacle` means "no", and any other error "unknown". */
  readonly measure: () => Promise<string | Warning>;
}

/** What a migration changes besides the files. */
export type Change = 'program' | 'setting' | 'nothing';

/** One look at a node. Only `afterFailure` changes anything. */
export interface Site {
  readonly isRunning: boolean;
  readonly stopManner: StopManner;
  /** The active units that its stop takes down; null if it has no unit. */
  dependents(): Promise<readonly Dependent[] | null>;
  /** Whether it would start again. */
  checks(change: Change): readonly SiteCheck[];
  /** Null if its configuration on disk selects its own store; undefined if that is not visible. */
  settingProblem(): Promise<string | null | undefined>;
  /** The store that the file of a hook of `init` selects; null for any other hook. */
  editedStore(): Promise<LogStore | 'no file' | null>;
  afterFailure(hook: 'start' | 'probe'): Promise<void>;
}

/** The machine's own, or those of a simulation. */
export interface Sites {
  /** Null for a node that has neither a unit nor a known program. */
  find(node: NodeOnStorage): Promise<Site | null>;
  /** @returns the units that did not start */
  startUnits(names: readonly string[], how: { readonly waits: boolean }): Promise<string[]>;
}
