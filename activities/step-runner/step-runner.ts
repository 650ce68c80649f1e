/**
 * Runs one attempt of a step, in the same way for every phase: checks that it is meant for this
 * agent, raises its fencing token, does the work, and records the result.
 */
import { assert, hasCode } from '../../core/errors.ts';
import { mayBegin, nextPhase, phases, type StepPhase } from '../../core/phases.ts';
import { parkedUris } from '../../storage/binding/fences/parking.ts';
import { removeMarkers } from '../../storage/binding/locations/location-marker.ts';
import { copiesOf } from '../../storage/binding/migration/copies.ts';
import {
  beginStep,
  type StepDecision,
  type StepEnding,
} from '../../storage/binding/migration/step-guard.ts';
import { requireNotNewer } from '../../storage/binding/record/generation-stamp.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import {
  checkAddressee,
  checkRoots,
  claimOf,
  contextOf,
  recordStore,
  viewOf,
  type AgentContext,
  type Attempt,
} from '../agent-context.ts';
import { logged } from '../agent-log.ts';
import type { StepAnswer, StepRequest } from '../contract.ts';
import { noteAttempt } from '../orphaned-attempts.ts';
import { requireStoppable } from '../server/site-steps.ts';
import { judgeFinalize } from '../steps/checks/finalize-checks.ts';
import { dropOldVaultDb } from '../steps/vault-db.ts';
import { stepBodies } from './step-bodies.ts';
import { inspect, markLocations, requireLocations } from './step-locations.ts';
import { afterStepError, reserveRoom } from './step-space.ts';
import type { Step, StepBody } from './step.ts';

interface StepCall {
  readonly phase: StepPhase;
  readonly request: StepRequest;
  readonly attempt: Attempt;
  readonly body: StepBody;
}

/**
 * Runs one attempt of a step, and returns its result with a view of the record.
 * @throws `record.superseded` for a late attempt, `agent.*` for a wrong addressee, and whatever the
 *   body throws: the attempt may then be repeated
 */
export async function runStep(agent: AgentContext, call: StepCall): Promise<StepAnswer> {
  try {
    return await attemptStep(agent, call);
  } catch (error) {
    throw await afterStepError(error, {
      store: recordStore(agent, call.request),
      phase: call.phase,
      context: agent,
    });
  }
}

async function attemptStep(agent: AgentContext, call: StepCall): Promise<StepAnswer> {
  const { phase, request, attempt, body } = call;
  checkAddressee(agent, request);
  const store = recordStore(agent, request);
  const record = await store.read();
  requireFamilies(agent.families, record);
  const context = contextOf(agent, record?.migration ?? null);
  const standing = record?.migration;
  let targetDoubt: string | null = null;
  if (standing?.id === request.migrationId && mayBegin(phase, standing.phase)) {
    if (phase === 'stop') await requireStoppable(context, standing, request);
    if (phase === 'finalize')
      targetDoubt = await judgeFinalize(context, standing, { ...request, signal: attempt.signal });
  }
  const decision = decisionOf(phase, request);
  const begun = await beginStep(store, {
    ...claimOf(request, attempt),
    phase,
    ...(decision && { decision }),
  });
  if ('done' in begun) return answer(store, request, begun.done);
  const { guard } = begun;
  // Under the lock: a late attempt must not replace its successor's note.
  await guard.effect(() => noteAttempt(context.files, store.directory, attempt.taskToken));
  const { from, to } = copiesOf(guard.migration);
  await checkRoots(context, [from.uris, to.uris]);
  const step = { phase, context, request, store, guard, attempt, targetDoubt };
  const ending = await withLocations(step, body).catch(async (error: unknown) => {
    // A late attempt may fail because its successor has moved the directories. The step has not
    // failed.
    await guard.effect(async () => {});
    throw error;
  });
  return answer(store, request, await guard.finish(ending));
}

/** Runs `body` if the disks that it needs are there (CUT-13), and the record fits them. */
async function withLocations(step: Step, body: StepBody): Promise<StepEnding> {
  await requireCurrentRecord(step);
  await reserveRoom(step);
  await markLocations(step);
  await requireLocations(step);
  const ending = await body(step);
  const isLast = nextPhase(step.guard.migration, ending.outcome) === 'ended';
  if (isLast && !step.targetDoubt) await dropOldVaultDb(step);
  if (isLast) await step.guard.effect(() => removeMarkers(inspect(step)));
  return ending;
}

/**
 * Checks that no stamp is newer than the record. A state directory may be restored while its
 * workflow runs (CUT-2). A storage host checks the stamps of a live replica itself.
 * @throws `record.stamp-newer`
 */
async function requireCurrentRecord({
  context,
  guard: { record, migration },
}: Step): Promise<void> {
  if (migration.mode !== 'stopped') return;
  const { from, to } = copiesOf(migration);
  const named = [
    from.uris,
    to.uris,
    parkedUris(context.families, from.uris, from.tag),
    parkedUris(context.families, to.uris, to.tag),
  ];
  await requireNotNewer({ ...context, replica: record.replica, record, named }).catch(
    (error: unknown) => {
      // An unreadable stamp is left to the checks of that copy.
      if (hasCode(error, 'record.stamp-newer')) throw error;
    },
  );
}

/**
 * Returns the operator's decision that the request carries; null if it has none. The decision is
 * written to the journal before it takes effect (I18).
 */
function decisionOf(phase: StepPhase, { approved, decidedBy }: StepRequest): StepDecision | null {
  if (decidedBy === undefined) return null;
  return { by: decidedBy, ...(phase === 'swap' && approved) };
}

/** Builds the activity's answer from the step's result and the current record. */
export async function answer(
  store: RecordStore,
  request: StepRequest,
  result: StepAnswer['result'],
): Promise<StepAnswer> {
  const record = await store.read();
  assert(record !== null, 'a step ends with a record');
  return { result, view: viewOf(record, request.migrationId) };
}

export function loggedStep(
  context: AgentContext,
  { phase, request, attempt }: { phase: StepPhase; request: StepRequest; attempt: Attempt },
): Promise<StepAnswer> {
  const isLong = phases[phase].kind === 'bulk';
  return logged(
    context.log,
    { ...request, what: phase, isLong, attempt },
    () => runStep(context, { phase, request, attempt, body: stepBodies[phase] }),
    ({ result: { outcome, next } }) => ({
      says: next === 'ended' ? `${outcome}, the last` : `${outcome}, next ${next}`,
      parts: { outcome, next },
    }),
  );
}
