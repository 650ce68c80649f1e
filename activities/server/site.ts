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
  /** Why the agent could not start the dependent unit again; null if it could. */
  readonly obstacle: string | null;
  /** Whether the unit has run once, so that stopping it does nothing. */
  readonly isIdle?: boolean;
  /** Whether starting the server also starts this unit. */
  readonly returns?: boolean;
}

export interface SiteCheck {
  readonly name: string;
  readonly claim: string;
  /** Absent if no operator may accept the outcome. */
  readonly override?: Override;
  /** Runs the check. A thrown `Obstacle` means "no", and any other error means "unknown". */
  readonly measure: () => Promise<string | Warning>;
}

/** What a migration changes besides the files. */
export type Change = 'program' | 'setting' | 'nothing';

/** A node's site as it was found at one moment. Only `afterFailure` changes anything. */
export interface Site {
  /** The name of the node's unit, if it has one. */
  readonly unit?: string | undefined;
  readonly isRunning: boolean;
  readonly stopManner: StopManner;
  /** The active units that the node's stop takes down; null if the node has no unit. */
  dependents(): Promise<readonly Dependent[] | null>;
  /** Returns the checks of whether the node would start again. */
  checks(change: Change): readonly SiteCheck[];
  /**
   * Builds the check of whether the node would start on its storage, as the same member. Absent for
   * an unknown program.
   * @param copies the migration's copies, between which a hook may move the node
   */
  readonly sameMember?: ((copies: readonly InstanceUris[]) => SiteCheck) | undefined;
  /**
   * Null if the node's configuration on disk selects the node's own store; undefined if the agent
   * cannot see that.
   */
  settingProblem(): Promise<string | null | undefined>;
  /**
   * The log store that is selected in the file which a hook of `init` edits; null for any other
   * hook.
   */
  editedStore(): Promise<LogStore | 'no file' | null>;
  afterFailure(hook: 'start' | 'probe'): Promise<void>;
}

/** A server's process that has outlived its stop, or that its unit has not started. */
export interface Stray {
  readonly pid: number;
  /** The state of the process's unit. */
  readonly state: string;
  /** The command that ends the process. */
  readonly command: string;
}

/**
 * Observes what a stop and a start have really done. No method reports a fault in something that it
 * cannot see.
 */
export interface Supervision {
  /** Notes the server's process. @returns a function that waits for its end, for a limited time */
  beforeStop(node: NodeOnStorage): Promise<(signal: AbortSignal) => Promise<Stray | null>>;
  stray(node: NodeOnStorage): Promise<Stray | null>;
  /**
   * Resolves with the unit's state once the unit restarts in a loop.
   * @throws when the signal aborts
   */
  untilLooping(node: NodeOnStorage, signal: AbortSignal): Promise<string>;
  /** @returns the unit's state if the unit does not become active, or does not stay active */
  untilActive(node: NodeOnStorage, signal: AbortSignal): Promise<string | null>;
  /**
   * How the next start of the node's unit differs from this storage and id; null if the agent
   * cannot see that.
   */
  foresee(node: NodeOnStorage, raftId: string | undefined): Promise<readonly string[] | null>;
  /** Whether the unit of a known program is active. */
  hasServer(node: NodeOnStorage): Promise<boolean>;
  /** A Raft log outside the node's storage that the server's process has open. */
  otherLog(node: NodeOnStorage): Promise<string | null>;
  /**
   * The id of a server that does not report its id, from the settings that the server started with.
   */
  serverId(node: NodeOnStorage): Promise<string | undefined>;
}

/** The sites of the real machine, or of a simulation. */
export interface Sites {
  /** Null for a node that has neither a unit nor a known program. */
  find(node: NodeOnStorage): Promise<Site | null>;
  /** @returns the units that did not start */
  startUnits(names: readonly string[], how: { readonly waits: boolean }): Promise<string[]>;
  readonly supervision?: Supervision;
}
