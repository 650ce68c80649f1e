/** Writes an operator's decision into the record. The next steps follow from it. */
import type { StepResult } from '../../schemas/binding-record.ts';
import {
  decideAccept,
  decideForward,
  decideRollback,
} from '../../storage/binding/migration/decisions.ts';
import type { AnyClaim } from '../../storage/binding/migration/step-guard.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import {
  checkAddressee,
  claimOf,
  contextOf,
  recordStore,
  type AgentContext,
  type Attempt,
} from '../agent-context.ts';
import type { AcceptRequest, DecisionRequest, StepAnswer } from '../contract.ts';
import { answer } from '../step-runner/step-runner.ts';
import { inspectionOf } from '../steps/checks/copy-findings.ts';
import { requireRollbackPossible } from '../steps/checks/stop-checks.ts';

export type Decide<Request = DecisionRequest> = (
  context: AgentContext,
  request: Request,
  attempt: Attempt,
) => Promise<StepAnswer>;

/** @throws `rollback.refused`, `replica.changed-by-hand`, with the record unchanged */
export const decideToRollBack: Decide = async (context, request, attempt) => {
  checkAddressee(context, request);
  const record = await recordStore(context, request).read();
  if (record?.migration?.id === request.migrationId && record.lease === request.lease) {
    requireFamilies(context.families, record);
    const { migration } = record;
    const inspection = inspectionOf(contextOf(context, migration), migration);
    await requireRollbackPossible(inspection, request.by);
  }
  return activityOf<DecisionRequest>(decideRollback)(context, request, attempt);
};

export const decideToGoForward: Decide = activityOf<DecisionRequest>(decideForward);

export const decideToAccept: Decide<AcceptRequest> = activityOf<AcceptRequest>(decideAccept);

function activityOf<Request extends DecisionRequest>(
  decide: (store: RecordStore, claim: AnyClaim, request: Request) => Promise<StepResult>,
): Decide<Request> {
  return async (context, request, attempt) => {
    checkAddressee(context, request);
    const store = recordStore(context, request);
    return answer(store, request, await decide(store, claimOf(request, attempt), request));
  };
}
