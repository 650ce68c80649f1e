/** Where the output of a replica's hook, check or adapter command goes if it fails (OPS-7). */
import { open } from 'node:fs/promises';

import type { ReplicaName } from '../../core/ids.ts';
import { outputFile } from '../../core/text/output-file.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import type { OutputTerms } from '../../storage/os/private-output.ts';

/** How the scripts of install/hook-script.ts begin, in every release. */
export const generatedHeader = "#!/bin/sh\n# Quorumshift's hooks for the server ";

interface NamedCommand {
  readonly replica: ReplicaName;
  /** Names its file. */
  readonly name: string;
  readonly exec: readonly string[];
  readonly showOutput?: boolean;
}

export function outputTerms(
  { stateDir, host }: Pick<AgentConfig, 'stateDir' | 'host'>,
  { replica, name, exec: [program = ''], showOutput }: NamedCommand,
): OutputTerms {
  return {
    directory: stateDir,
    file: outputFile(replica, name),
    machine: host,
    isShown: () => showOutput ?? isGenerated(program),
  };
}

/** Such a script has no secret. Its header tells, because earlier agents would refuse a setting. */
async function isGenerated(program: string): Promise<boolean> {
  const { length } = generatedHeader;
  const file = await open(program).catch(() => null);
  try {
    const read = await file?.read(Buffer.alloc(length), 0, length, 0);
    return read?.buffer.toString() === generatedHeader;
  } catch {
    return false;
  } finally {
    await file?.close();
  }
}
