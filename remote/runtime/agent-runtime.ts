/** The Node that runs an agent, and the architecture for which its packages are chosen. */
import { machine } from 'node:os';
import { fileURLToPath } from 'node:url';

export interface Architecture {
  /** As Node and npm call it. */
  readonly arch: string;
  /** As `uname -m` prints it on Linux. */
  readonly machine: string;
}

export interface AgentRuntime extends Architecture {
  /** The path of its `node` on this machine. */
  readonly node: string;
  /** Where the official build is from; absent for the Node of this process. */
  readonly source?: string;
}

/** Those that the native packages are built for, with their numbers in an ELF file. */
export const architectures = [
  { arch: 'x64', machine: 'x86_64', elfMachine: 62 },
  { arch: 'arm64', machine: 'aarch64', elfMachine: 183 },
] as const;

export type KnownArchitecture = (typeof architectures)[number];

/** The directory of this installation. */
export const installation: string = fileURLToPath(new URL('../../../', import.meta.url));

export function ownRuntime(): AgentRuntime {
  return { arch: process.arch, machine: machine(), node: process.execPath };
}

/** A part of a runtime cannot be had. The message has the cause and the remedy. */
export class RuntimeUnavailable extends Error {}
