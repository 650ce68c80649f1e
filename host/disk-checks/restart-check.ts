/**
 * The restart check (EQ-2): before dual write begins, the new mirror is closed. Another process,
 * which knows nothing of how it was made, opens it and computes its digest.
 */
import { once } from 'node:events';
import { getPriority, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';

import { fail } from '../../core/errors.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { runTool } from '../../storage/os/run-command.ts';

/** Computes the digest of a closed instance. `signal` kills the process that computes it. */
export type DigestElsewhere = (uris: InstanceUris, signal?: AbortSignal) => Promise<string>;

const program = fileURLToPath(new URL('digest-process.js', import.meta.url));

/** Runs at a lower priority than the replica itself. */
const niceness = 10;

/**
 * Computes the digest of a closed instance in another process. The process has exited by the time
 * this resolves or rejects.
 * @param modules the modules of the families that are not built in
 * @throws `mirror.restart-failed` when it cannot open or read the instance; the signal's reason
 */
export async function digestElsewhere(
  uris: InstanceUris,
  signal?: AbortSignal,
  modules: readonly string[] = [],
): Promise<string> {
  const run = runTool(process.execPath, [program, JSON.stringify(uris), ...modules], {
    ...(signal && { signal }),
    killSignal: 'SIGKILL',
  });
  const { pid } = run.child;
  if (pid !== undefined) lowerPriority(pid);
  try {
    // A family's module may have printed something before.
    return (await run).stdout.split('\n').at(-1) ?? '';
  } catch (cause) {
    // A process that is being killed may still hold the instance.
    const { exitCode, signalCode } = run.child;
    if (pid !== undefined && exitCode === null && signalCode === null)
      await once(run.child, 'exit');
    signal?.throwIfAborted();
    const said = cause instanceof Error && 'stderr' in cause ? String(cause.stderr) : String(cause);
    const reason = said.trim().slice(0, 500);
    throw fail('mirror.restart-failed', { instance: uris.log, reason }, { cause });
  }
}

function lowerPriority(pid: number): void {
  try {
    setPriority(pid, Math.max(niceness, getPriority()));
  } catch {
    // A sandbox may forbid it. The check then only competes with the replica.
  }
}
