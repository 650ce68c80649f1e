/** Where the output of a replica's hook, check or adapter command goes if it fails (OPS-7). */
import { open } from 'node:fs/promises';

import type { ReplicaName } from '../../core/ids.ts';
import { outputFile } from '../../core/text/output-file.ts';
import type { AgentConfig } from '../../schemas/agent-config.ts';
import type { OutputTerms } from '../../storage/os/private-output.ts';

/** The first lines of every script that install/hook-script.ts generates, in every release. */
export const generatedHeader = "#!/bin/sh\n# Quorumshift's hooks for the server ";

interface NamedCommand {
  readonly replica: ReplicaName;
  /** The name of the command's output file. */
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

/**
 * Whether the program is a generated hook script, which contains no secret. The script's header is
 * checked, because earlier agents would refuse a setting for this.
 */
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
