/** Works out what a machine needs to unpack and run the upload. */
import { isOlder } from '../core/text/versions.ts';
import type { AgentRuntime } from './runtime/agent-runtime.ts';
import { ownRuntime } from './runtime/agent-runtime.ts';
import { elfNeeds } from './runtime/elf-needs.ts';

export interface NodeNeeds {
  /** The shared libraries of `node`. */
  readonly libraries: readonly string[];
  /** The oldest version that runs `node`; null if any does. */
  readonly glibc: string | null;
  /** It is the build from nodejs.org, so no other build would need less. */
  readonly isOfficial?: boolean;
}

export interface UploadNeeds extends NodeNeeds {
  /** As `uname -sm` prints it. */
  readonly platform: string;
  readonly diskBytes: number;
}

/** Thousands of small files take whole blocks. */
const slackBytes = 32 * 2 ** 20;

/**
 * Returns what the upload needs on a machine: platform, disk space, libraries and glibc version.
 * @param archives each in gzip, whose last four bytes are its unpacked size
 */
export async function uploadNeeds(
  archives: readonly Buffer[],
  { machine, node, source }: AgentRuntime = ownRuntime(),
): Promise<UploadNeeds> {
  const sizes = archives.map((bytes) => bytes.length + bytes.readUInt32LE(bytes.length - 4));
  const { libraries, glibc } = await elfNeeds(node);
  return {
    platform: `Linux ${machine}`,
    diskBytes: sizes.reduce((sum, size) => sum + size, slackBytes),
    libraries,
    glibc,
    isOfficial: source !== undefined,
  };
}

/** What the official build of a version of Node needs, by its release notes. */
export function officialNeeds(version: string = process.versions.node): NodeNeeds {
  const libraries = ['libstdc++.so.6', ...(isOlder(version, '25') ? [] : ['libatomic.so.1'])];
  return { libraries, glibc: '2.28', isOfficial: true };
}

export { isOlder };
