/**
 * Finds out what a restart would find at the location of an instance that is open (CUT-11). The
 * open instance answers from memory and from open descriptors, so it does not notice that a file
 * was removed or overwritten.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

import type {
  DurableState,
  InstanceUris,
  OpenContext,
  StrayFile,
} from '../../storage/contracts.ts';

/** The extent of a state, as JSON. */
export interface Reach {
  readonly lastIndex: string;
  readonly snapshotIndex: string;
  readonly term: string;
  /** In hexadecimal. */
  readonly vote: string | null;
}

/** Without any field, the instance cannot be opened a second time. */
export interface Reopened {
  readonly reach?: Reach;
  /** Why it does not open. */
  readonly problem?: string;
  /** A foreign file that keeps it from opening, although nothing is lost. */
  readonly stray?: StrayFile;
}

interface Reopening extends Pick<OpenContext, 'peeks'> {
  /** The log URIs of the instances to open with `isAudited`. */
  readonly audited?: readonly string[];
}

/**
 * Returns one result per instance. With `peeks`, an unfinished append is not damage, but a log that
 * is being cut or a snapshot that is being replaced may still look damaged.
 */
export type ReopenElsewhere = (
  instances: readonly InstanceUris[],
  signal: AbortSignal,
  how?: Reopening,
) => Promise<readonly Reopened[]>;

/** Not an argument, because a running storage host may start the program of another release. */
export const peeksVariable = 'QUORUMSHIFT_REOPEN_PEEKS';
export const auditedVariable = 'QUORUMSHIFT_REOPEN_AUDITED';

const program = fileURLToPath(new URL('reopen-process.js', import.meta.url));

/**
 * Returns a check that opens an instance in another process.
 * @param modules the modules of the families that are not built in
 */
export async function reopenElsewhere(
  instances: readonly InstanceUris[],
  signal: AbortSignal,
  modules: readonly string[] = [],
  { peeks = false, audited = [] }: Reopening = {},
): Promise<readonly Reopened[]> {
  const args = [program, JSON.stringify(instances), ...modules];
  const env = {
    ...process.env,
    [peeksVariable]: String(peeks),
    [auditedVariable]: JSON.stringify(audited),
  };
  const { error, stdout } = await new Promise<{ error: Error | null; stdout: string }>((resolve) =>
    execFile(process.execPath, args, { env, signal, killSignal: 'SIGKILL' }, (failure, printed) =>
      resolve({ error: failure, stdout: printed }),
    ),
  );
  signal.throwIfAborted();
  // It kills itself once it has printed a whole line.
  if (error !== null && !stdout.endsWith('\n')) throw error;
  // A family's module may have printed something before.
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '') as Reopened[];
}

export function reachOf({ lastIndex, snapshot, meta }: DurableState): Reach {
  return {
    lastIndex: String(lastIndex),
    snapshotIndex: String(snapshot?.lastIncludedIndex ?? 0n),
    term: String(meta.term),
    vote: meta.votedFor && Buffer.from(meta.votedFor).toString('hex'),
  };
}

/** Describes the acknowledged state that a restart would lose; null if none. */
export function lossOf({ reach, problem }: Reopened, acknowledged: Reach): string | null {
  if (reach === undefined) return problem ?? null;
  const names = { lastIndex: 'last index', snapshotIndex: 'snapshot index', term: 'term' } as const;
  for (const key of ['lastIndex', 'snapshotIndex', 'term'] as const) {
    if (BigInt(reach[key]) >= BigInt(acknowledged[key])) continue;
    return `its ${names[key]} on disk is ${reach[key]}, and ${acknowledged[key]} was acknowledged`;
  }
  const { term, vote } = acknowledged;
  const hasVote = reach.term !== term || vote === null || reach.vote === vote;
  return hasVote ? null : `the vote of term ${term} is no longer on disk`;
}
