/** Makes an activity refuse a machine that has lost a step which the workflow saw (CUT-20). */
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import { lastMark, requireMark } from '../../storage/binding/record/journal-mark.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { recordStore, type AgentContext, type Attempt } from '../agent-context.ts';
import type { Marked } from '../contract.ts';

type Request = Marked & { readonly computer?: string } & (
    | { readonly replica: ReplicaName }
    | { readonly input: { readonly replica: ReplicaName } }
  );

type Work<Given, Answer> = (request: Given, attempt: Attempt) => Promise<Answer>;

/** @throws `record.reverted`, before `work` has begun */
export function unlessReverted<Given extends Request, Answer>(
  context: AgentContext,
  work: Work<Given, Answer>,
): Work<Given, Answer> {
  return async (request, attempt) => {
    const { lastSeen, computer } = request;
    // `work` refuses as a clone, whose journal is older too.
    const isAddressed =
      (computer ?? context.runsOn?.computer) === (context.runsOn?.computer ?? computer);
    if (lastSeen !== undefined && isAddressed)
      await requireMark(storeOf(context, request), lastSeen);
    return work(request, attempt);
  };
}

/** The same, and the answer names the last step for the workflow's next request. */
export function marking<Given extends Request, Answer extends object>(
  context: AgentContext,
  work: Work<Given, Answer>,
): Work<Given, Answer & Marked> {
  return unlessReverted(context, async (request, attempt) => {
    const answer = await work(request, attempt);
    const lastSeen = await lastMark(storeOf(context, request));
    return { ...answer, ...(lastSeen && { lastSeen }) };
  });
}

/** The names become part of a path, so they are checked. */
function storeOf(context: AgentContext, request: Request): RecordStore {
  const { replica } = 'replica' in request ? request : request.input;
  return recordStore(context, { replica: parseReplica(replicaText(replica)) });
}
