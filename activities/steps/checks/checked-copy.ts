/**
 * Checks what the preflight could not see, because the replica was running. The node is down
 * meanwhile, so the check uses the entries that the copy reads, and not a pass of its own.
 */
import { fail, messageOf, QuorumshiftError } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { copiesOf } from '../../../storage/binding/migration/copies.ts';
import type { Instance } from '../../../storage/contracts.ts';
import type { EntryBatch } from '../../../storage/entry-batch.ts';
import { beginCheck, checkState, limitedAt } from '../../preflight/state-checks.ts';
import type { Step } from '../../step-runner/step.ts';

/** Each throws `preflight.failed` or `limit.exceeded`: an operator decides, and may roll back. */
export interface CopyCheck {
  /** Reads the log for the check alone, once. A copy that resumes does not see all entries. */
  readonly now: () => Promise<void>;
  readonly entries: (batch: EntryBatch) => void;
  readonly end: () => void;
}

/** Checks everything but the entries at once. */
export async function beginCopyCheck(
  { context, guard }: Step,
  source: Instance,
): Promise<CopyCheck> {
  const { input } = guard.migration;
  const families = limitedAt(context.families, [source.uris, copiesOf(guard.migration).to.uris]);
  const refuse = (cause: unknown): never => {
    if (cause instanceof QuorumshiftError) throw cause;
    const summary = messageOf(cause);
    throw fail('preflight.failed', { replica: replicaText(input.replica), summary }, { cause });
  };
  const check = await beginCheck(source, families).catch(refuse);
  let isDone = false;
  const unlessDone = (part: () => unknown): void => {
    try {
      if (!isDone) part();
    } catch (cause) {
      refuse(cause);
    }
  };
  return {
    now: async () => {
      if (!isDone) await checkState(source, families).catch(refuse);
      isDone = true;
    },
    entries: (batch) => unlessDone(() => check.entries(batch)),
    end: () => unlessDone(() => check.end()),
  };
}
