/**
 * The agent's log: each step with its result, each decision, and each failure with its code. The
 * journal beside the record is the proof of what was done (docs/reference/audit.md).
 */
import { QuorumshiftError, messageOf } from '../core/errors.ts';
import { replicaText, type ReplicaName } from '../core/ids.ts';
import type { Log } from '../core/log.ts';
import { systemFailure } from '../storage/files/system-errors.ts';
import type { Attempt } from './agent-context.ts';

export interface LoggedWork {
  readonly replica: ReplicaName;
  readonly migrationId: string;
  /** A phase, or the name of an action that is not a phase. */
  readonly what: string;
  /** The beginning of long work is logged too. */
  readonly isLong?: boolean;
}

/** The outcome; null if it is not worth logging. */
export interface Told {
  readonly says: string;
  readonly parts?: Readonly<Record<string, string | number | null>>;
  /** An operator should look at it. */
  readonly isWrong?: boolean;
}

/** The duration to show in the message; the structured fields always include it. */
const shownMs = 1000;

export async function logged<Answer>(
  log: Log,
  work: LoggedWork & { readonly attempt: Attempt },
  run: () => Promise<Answer>,
  tells: (answer: Answer) => Told | null,
): Promise<Answer> {
  const { what, migrationId, attempt } = work;
  const replica = replicaText(work.replica);
  const shown = `${replica} ${migrationId}: ${what}`;
  const of = { replica, migration: migrationId, what, attempt: attempt.attempt };
  if (work.isLong === true) log(`${shown} begins`, of);
  const startedMs = performance.now();
  const tookMs = () => Math.round(performance.now() - startedMs);
  try {
    const answer = await run();
    const told = tells(answer);
    const ms = tookMs();
    const took = ms < shownMs ? '' : ` (${(ms / 1000).toFixed(1)} s)`;
    if (told !== null) {
      const { says, parts, isWrong } = told;
      log(`${shown}: ${says}${took}`, { ...of, ms, ...parts }, isWrong ? 'warn' : 'info');
    }
    return answer;
  } catch (thrown) {
    const error = systemFailure(thrown) ?? thrown;
    const known = error instanceof QuorumshiftError;
    const code = known ? error.code : null;
    const parts = { ...of, ms: tookMs(), code };
    const wasStopped = attempt.signal.aborted && !(thrown instanceof QuorumshiftError);
    const reason = messageOf(error);
    if (wasStopped) log(`${shown}: the attempt was stopped`, parts);
    else if (code === 'record.superseded') log(`${shown}: ${reason}`, parts);
    else log(`${shown}: attempt ${attempt.attempt} failed: ${reason}`, parts, 'warn');
    throw thrown;
  }
}
