/** Tells a rollout whether a member could be finalized now (CUT-19). */
import { fail, hasCode } from '../../core/errors.ts';
import { mayBegin } from '../../core/phases.ts';
import {
  checkAddressee,
  contextOf,
  recordStore,
  type AgentContext,
  type Attempt,
} from '../agent-context.ts';
import type { FinalizeCheckRequest } from '../contract.ts';
import { judgeFinalize } from '../steps/checks/finalize-checks.ts';

/** @throws what the step would refuse with; `record.superseded` if the member is not in its soak */
export async function checkFinalize(
  context: AgentContext,
  request: FinalizeCheckRequest,
  { signal }: Pick<Attempt, 'signal'>,
): Promise<void> {
  checkAddressee(context, { ...request, agentId: request.agentId ?? context.agentId });
  const { migrationId } = request;
  const { migration, lastEnded } = (await recordStore(context, request).read()) ?? {};
  const own = migration?.id === migrationId ? migration : null;
  const isFinalized = lastEnded?.id === migrationId && lastEnded.result === 'finalized';
  if (isFinalized || own?.phase === 'finalize') return;
  if (own === null || !mayBegin('finalize', own.phase)) {
    const actual = 'it is no longer in its soak';
    throw fail('record.superseded', { step: 'finalize', migration: migrationId, actual });
  }
  try {
    await judgeFinalize(contextOf(context, own), own, { ...request, signal });
  } catch (error) {
    // It may only have a new workflow, but to a rollout this error means that the soak is over.
    if (!hasCode(error, 'record.superseded')) throw error;
    await checkFinalize(context, request, { signal });
  }
}
