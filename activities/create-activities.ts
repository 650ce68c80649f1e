/** All activities of an agent, by the names under which workflows call them. */
import { contractVersion, replicaText } from '../core/ids.ts';
import { isStepPhase, phaseNames, type StepPhase } from '../core/phases.ts';
import { writeControl } from '../storage/binding/record/control-file.ts';
import { checkAddressee, recordStore, type AgentContext } from './agent-context.ts';
import { logged } from './agent-log.ts';
import type {
  ControlActivities,
  ControlRequest,
  DecisionRequest,
  HostActivities,
  StepActivities,
  StepAnswer,
  StepRequest,
} from './contract.ts';
import { checkFinalize } from './control/check-finalize.ts';
import { keepAlive } from './control/keep-alive.ts';
import { marking, unlessReverted } from './control/last-seen.ts';
import {
  decideToAccept,
  decideToGoForward,
  decideToRollBack,
  type Decide,
} from './control/record-decision.ts';
import { own, readBinding } from './control/take-replica.ts';
import { checkSoak } from './members/check-soak.ts';
import { PromptAbsence } from './members/prompt-absence.ts';
import { readMember, transferLeadership } from './members/read-member.ts';
import { packageVersion } from './package-version.ts';
import { preflight } from './preflight/preflight.ts';
import { listJournal, readLatency } from './queries/observe-replica.ts';
import { listProofs, readProofPart } from './queries/proof-files.ts';
import { listReplicas, readMachine } from './queries/read-machine.ts';
import { watchSpace } from './space/watch-space.ts';
import { stepAndFollower } from './step-runner/following-step.ts';
import { interruptibly } from './step-runner/running-steps.ts';
import { asActivity } from './temporal-attempt.ts';

export function stepActivity(
  context: AgentContext,
  phase: StepPhase,
): (request: StepRequest) => Promise<StepAnswer> {
  return asActivity(
    marking(context, (request, given) =>
      interruptibly(request.replica, given, (attempt) =>
        stepAndFollower(context, { phase, request, attempt }),
      ),
    ),
  );
}

/** Builds the activity that takes a replica and logs the result. */
function ownActivity(context: AgentContext): HostActivities['own'] {
  return asActivity(
    marking(context, (request, attempt) =>
      logged(
        context.log,
        { ...request.input, what: 'own', attempt },
        () => own(context, request),
        (answer) => {
          if (answer.kind === 'ended') return { says: `has ended: ${answer.result}` };
          const { phase, lease } = answer.view;
          return {
            says: `taken by its workflow, in phase ${phase ?? ''}`,
            parts: { phase, lease },
          };
        },
      ),
    ),
  );
}

function decisionActivity<Request extends DecisionRequest>(
  context: AgentContext,
  what: string,
  decide: Decide<Request>,
): (request: Request) => Promise<StepAnswer> {
  return asActivity(
    marking(context, (request, attempt) =>
      logged(
        context.log,
        { ...request, what, attempt },
        () => decide(context, request, attempt),
        () => ({
          says: `decided by ${request.by}: ${request.reason}`,
          parts: { by: request.by, reason: request.reason },
        }),
      ),
    ),
  );
}

/** Activities on the queue `host-<id>`. */
export function createHostActivities(context: AgentContext): HostActivities {
  const steps = phaseNames
    .filter(isStepPhase)
    .map((phase) => [phase, stepActivity(context, phase)]);
  return {
    preflight: asActivity((request, attempt) =>
      logged(
        context.log,
        { ...request.input, what: 'preflight', attempt },
        async () => {
          const { plannedStopSeconds } = context.config;
          const answer = await preflight(context, request);
          const planned = plannedStopSeconds !== undefined && { plannedStopSeconds };
          return { ...answer, ...planned };
        },
        ({ findings }) => {
          const failed = findings.filter(({ ok }) => !ok).map(({ check }) => check);
          return failed.length === 0
            ? { says: 'passed' }
            : { says: `failed: ${failed.join(', ')}`, isWrong: true };
        },
      ),
    ),
    // The soak check runs every few seconds, so only its findings are logged.
    checkSoak: asActivity(
      marking(context, (request, attempt) =>
        logged(
          context.log,
          { ...request, what: 'soak', attempt },
          () => checkSoak(context, request, attempt),
          ({ failure }) => (failure === null ? null : { says: failure, isWrong: true }),
        ),
      ),
    ),
    checkFinalize: asActivity(
      unlessReverted(context, (request, attempt) => checkFinalize(context, request, attempt)),
    ),
    watchSpace: asActivity(
      unlessReverted(context, (request, attempt) => watchSpace(context, request, attempt)),
    ),
    own: ownActivity(context),
    decideRollback: decisionActivity(context, 'rollback', decideToRollBack),
    decideForward: decisionActivity(context, 'rollback --cancel', decideToGoForward),
    decideAccept: decisionActivity(context, 'accept', decideToAccept),
    ...(Object.fromEntries(steps) as StepActivities),
  };
}

/** Activities on the queue `host-<id>-control`. */
export function createControlActivities(context: AgentContext): ControlActivities {
  const absence = new PromptAbsence();
  return {
    ping: async () => ({
      agentId: context.agentId,
      ...context.runsOn,
      version: packageVersion(),
      contractVersions: { min: contractVersion, max: contractVersion },
    }),
    readMachine: () => readMachine(context),
    listReplicas: asActivity((request) => listReplicas(context, request)),
    listProofs: asActivity((request) => listProofs(context, request)),
    readProof: asActivity((request) => readProofPart(context, request)),
    listJournal: asActivity((request) => listJournal(context, request)),
    readLatency: asActivity((request) => readLatency(context, request)),
    readBinding: asActivity(unlessReverted(context, (request) => readBinding(context, request))),
    setControl: asActivity(unlessReverted(context, (request) => setControl(context, request))),
    keepAlive: asActivity((request) => keepAlive(context, request)),
    readMember: asActivity((request) => readMember(context, request, absence.check())),
    transferLeadership: asActivity((request) => transferLeadership(context, request)),
  };
}

/** Writes the pause and throttle to the file that running bulk work reads. */
export async function setControl(context: AgentContext, request: ControlRequest): Promise<void> {
  checkAddressee(context, request);
  const { order, paused, bytesPerSecond, heldBy } = request;
  await writeControl(recordStore(context, request), { order, paused, bytesPerSecond }, heldBy);
  const replica = replicaText(request.replica);
  const limit = bytesPerSecond === null ? 'without a limit' : `at ${bytesPerSecond} bytes/s`;
  context.log(`${replica}: ${paused ? 'paused' : 'not paused'}, ${limit}`, { replica });
}
