/** The half of a program's description (core/raft/programs.ts) that talks to a server. */
import type { LogStore, Release, Version } from '../../../core/raft/programs.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import type { Warning } from '../../preflight/findings.ts';
import type { MemberAdapter } from './member-adapter.ts';
import type { ServerApi } from './server-api.ts';

export interface FoundServer {
  readonly name: string;
  readonly raftId: string;
  /** Of its Raft address. An IPv6 address is in brackets. */
  readonly host: string;
  /** The address of its API; null if the cluster does not report one of its own for it. */
  readonly url: string | null;
}

/** All but `servers` describes the server that was asked. */
export interface FoundCluster extends Release {
  readonly raftDir: string | null;
  /** Absent if it does not report it. */
  readonly logStore?: LogStore | undefined;
  readonly servers: readonly FoundServer[];
  /** Only for `enroll`: an id that outlasts the cluster's servers; null if it reports none. */
  readonly identity?: string | null;
  /** Only for `enroll`: the peers that this server has never seen, named by their addresses. */
  readonly unknown?: readonly FoundServer[];
}

/** How a server is stopped. A signal counts as sent unless its unit is known not to send it. */
export interface StopManner {
  /** Describes a command that takes the server out of its cluster; null if there is none. */
  readonly command: string | null;
  readonly interrupts: boolean;
  readonly terminates: boolean;
  /** Its files no longer name a server to join, whatever it was started with. */
  readonly lacksJoin?: boolean;
  /** Describes a command of the stop that drains a Nomad client. */
  readonly drainedBy?: string;
  /** A command of the start makes that client eligible again. */
  readonly undoesDrain?: boolean;
}

/** The questions change nothing. An `Obstacle` means "no", and any other error "unknown". */
export interface ServerProgram {
  adapter(access: ServerAccess): MemberAdapter;
  cluster(api: ServerApi, isEnrolling?: boolean): Promise<FoundCluster>;
  release(api: ServerApi): Promise<Release>;
  /** Whether the server is a member again after a stop and a start. */
  rejoins(api: ServerApi, manner?: StopManner): Promise<string | Warning>;
  /** What the stop does to the process's other work. Absent if it has none. */
  readonly otherWork?: (api: ServerApi, manner?: StopManner) => Promise<string | Warning>;
  /** Whether the token may transfer the leadership. */
  mayTransfer(api: ServerApi): Promise<void>;
}

export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '');
}

export function versionOf(text: string): Version {
  const [, major, minor, patch = 0] = /^v?(\d+)\.(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  if (major === undefined) throw new Error(`its version is "${text.slice(0, 40)}"`);
  return [Number(major), Number(minor), Number(patch)];
}
