/**
 * Keeps a start that the workflow repeats by itself from disturbing a repair (AVAIL-3). A failed
 * start of a rollback reports a fingerprint of the node's files, and the next one must find it.
 */
import { createHash } from 'node:crypto';

import { fail, hasCode, QuorumshiftError } from '../../../core/errors.ts';
import { replicaText } from '../../../core/ids.ts';
import { isStartPhase } from '../../../core/phases.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { ownPaths } from '../../../storage/binding/fences/parking.ts';
import type { AgentContext } from '../../agent-context.ts';
import { readMember } from '../../members/read-member.ts';
import type { Step, StepBody } from '../../step-runner/step.ts';
import { statsBelow } from './file-fingerprint.ts';

/** @throws `start.not-repeated` */
export function repeatable(body: StepBody): StepBody {
  return async (step) => {
    const { rollback, mode } = step.guard.migration;
    if (rollback === null || mode === 'live' || !isStartPhase(step.phase)) return body(step);
    if (step.request.onlyIfFiles !== undefined) await requireUntouched(step);
    return body(step).catch(async (error: unknown) => {
      const files =
        hasCode(error, 'hook.failed') &&
        (await fingerprintOf(step.context, step.guard.record).catch(() => null));
      if (!files) throw error;
      throw new QuorumshiftError(error.code, { ...error.details, files }, { cause: error.cause });
    });
  };
}

async function requireUntouched(step: Step): Promise<void> {
  const { context, request } = step;
  const replica = replicaText(request.replica);
  const { absence } = await readMember(context, { ...request, withPeers: true });
  if (absence !== 'no-process')
    throw fail('start.not-repeated', { replica, actual: 'it may have a process' });
  if ((await fingerprintOf(context, step.guard.record)) !== request.onlyIfFiles)
    throw fail('start.not-repeated', { replica, actual: 'its files have changed' });
}

/** Changes whenever a file of the node's storage does. */
export async function fingerprintOf(context: AgentContext, record: BindingRecord): Promise<string> {
  const { files, families, config } = context;
  const vaultDb = config.replicas[replicaText(record.replica)]?.vaultDb;
  const hash = createHash('sha256');
  const roots = [...ownPaths(families, record.primary.uris), ...(vaultDb ? [vaultDb] : [])];
  for await (const [path, found] of statsBelow(files, roots))
    hash.update(
      `${[path, found?.kind, found?.inode, found?.bytes, found?.modifiedNs].join(' ')}\n`,
    );
  return hash.digest('hex');
}
