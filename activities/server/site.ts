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
  /** It has run once, and its stop does nothing. */
  readonly isIdle?: boolean;
  /** The server's own start also starts it. */
  readonly returns?: boolean;
}

export interface SiteCheck {
  readonly name: string;
  readonly claim: string;
  /** Absent if no operator may accept the outcome. */
  readonly override?: Override;
  /** An `Obstacle` means "no", and any other error "unknown". */
  readonly measure: () => Promise<string | Warning>;
}

/** What a migration changes besides the files. */
export type Change = 'program' | 'setting' | 'nothing';

/** One look at a node. Only `afterFailure` changes anything. */
export interface Site {
  /** The name of its unit, if it has one. */
  readonly unit?: string | undefined;
  readonly isRunning: boolean;
  readonly stopManner: StopManner;
  /** The active units that its stop takes down; null if it has no unit. */
  dependents(): Promise<readonly Dependent[] | null>;
  /** Whether it would start again. */
  checks(change: Change): readonly SiteCheck[];
  /**
   * Whether it would start on its storage, as the same member. Absent for an unknown program.
   * @param copies those of the migration, between which a hook may move it
   */
  readonly sameMember?: ((copies: readonly InstanceUris[]) => SiteCheck) | undefined;
  /** Null if its configuration on disk selects its own store; undefined if that is not visible. */
  settingProblem(): Promise<string | null | undefined>;
  /** The store that the file of a hook of `init` selects; null for any other hook. */
  editedStore(): Promise<LogStore | 'no file' | null>;
  afterFailure(hook: 'start' | 'probe'): Promise<void>;
}

/** A server's process that has outlived its stop, or that its unit has not started. */
export interface Stray {
  readonly pid: number;
  /** Of its unit. */
  readonly state: string;
  /** Ends the process. */
  readonly command: string;
}

/** What a stop and a start have really done. Each finds no fault in what it cannot see. */
export interface Supervision {
  /** Notes the server's process. @returns a function that waits for its end, for a limited time */
  beforeStop(node: NodeOnStorage): Promise<(signal: AbortSignal) => Promise<Stray | null>>;
  stray(node: NodeOnStorage): Promise<Stray | null>;
  /** Resolves with the unit's state once it restarts in a loop. @throws at the signal */
  untilLooping(node: NodeOnStorage, signal: AbortSignal): Promise<string>;
  /** @returns the unit's state if it does not become active, or does not stay so */
  untilActive(node: NodeOnStorage, signal: AbortSignal): Promise<string | null>;
  /** How its unit's next start differs from this storage and id; null if that is not visible. */
  foresee(node: NodeOnStorage, raftId: string | undefined): Promise<readonly string[] | null>;
  /** Whether the unit of a known program is active. */
  hasServer(node: NodeOnStorage): Promise<boolean>;
  /** A Raft log outside the node's storage that the server's process has open. */
  otherLog(node: NodeOnStorage): Promise<string | null>;
  /** The id of a server that does not report it, from the settings that it has started with. */
  serverId(node: NodeOnStorage): Promise<string | undefined>;
}

/** The machine's own, or those of a simulation. */
export interface Sites {
  /** Null for a node that has neither a unit nor a known program. */
  find(node: NodeOnStorage): Promise<Site | null>;
  /** @returns the units that did not start */
  startUnits(names: readonly string[], how: { readonly waits: boolean }): Promise<string[]>;
  readonly supervision?: Supervision;
}
