/** The calls with which `migrate` helps a server that a full disk has stopped (SPACE-7). */
import type { ProgramName } from '../core/raft/programs.ts';

export interface DiskQuestion {
  readonly program: ProgramName;
  readonly unit?: string;
  readonly raftDir?: string;
  /** The cluster of an open migration, whose hooks name the unit. */
  readonly cluster?: string;
}

export interface FullDisk {
  readonly unit: string;
  readonly raftDir: string;
  readonly mountPoint: string;
  readonly freeBytes: number;
  /**
   * The space that a trim would free, as an estimate; null if the files cannot be read, or only a
   * trial can tell.
   */
  readonly trimmableBytes: number | null;
  /** Why a trim frees no more, and what else takes the space, each with a remedy. */
  readonly notes?: readonly string[];
  readonly isRunning: boolean;
}

/** The calls that examine and trim a full disk. None of them asks the server. */
export interface FullDiskCalls {
  /**
   * Describes a server's full disk. Null if the server's disk has room, or its files are not found.
   */
  fullDisk(given: DiskQuestion): Promise<FullDisk | null>;
  /** The servers on other machines, according to this server's files. */
  storedPeers(given: DiskQuestion): Promise<{ raftId: string; host: string }[]>;
  /**
   * Trims a server's files, and starts it. It does not wait for the server, which may need the
   * others.
   * @returns what it has done
   */
  trimAndStart(disk: FullDisk): Promise<string[]>;
}
