/**
 * The agent's activities as it offers them to Temporal. Where orders are enforced, the sender of a
 * request is not trusted. Each request that can change something is parsed, because its fields end
 * up in the binding record, and then needs its order. `recover` calls the steps directly.
 */
import { ApplicationFailure, CancelledFailure } from '@temporalio/common';
import { z } from 'zod';

import { recordStore, type AgentContext } from '../../../activities/agent-context.ts';
import type {
  ControlActivities,
  ControlRequest,
  HostActivities,
  MachineAnswer,
  MachineSigning,
  OwnActivityRequest,
  SoakRequest,
  StepRequest,
  TransferRequest,
} from '../../../activities/contract.ts';
import {
  createControlActivities,
  createHostActivities,
} from '../../../activities/create-activities.ts';
import { signAnswer, signPage } from '../../../activities/members/signed-answers.ts';
import { asActivity } from '../../../activities/temporal-attempt.ts';
import {
  orderKeys,
  readSigningKey,
  readTrustedKeys,
} from '../../../control/signing/key-directory.ts';
import { publicKeyOf } from '../../../control/signing/signatures.ts';
import { fail, hasCode } from '../../../core/errors.ts';
import { mayServe } from '../../../core/phases.ts';
import { migrationInputSchema, replicaNameSchema } from '../../../schemas/migration.ts';
import { changeAccepted } from './accepted-orders.ts';
import { allowDecision, isDecidable } from './decision-rules.ts';
import { keyFindings } from './key-findings.ts';
import { signedTerms } from './override-rules.ts';
import { allowOwn, allowTransfer } from './start-rules.ts';
import { noKeyFindings, requireBegun, requireOpen } from './without-keys.ts';

type Activity = (request: never) => Promise<unknown>;

type PreflightRequest = Parameters<HostActivities['preflight']>[0];

const counter = z
  .int()
  .min(0)
  .max(2 ** 31);

/** The record has a size limit, and keeps every reason. */
const text = z.string().transform((given) => given.slice(0, 4_000));

const signed = z.record(z.string(), z.string()).exactOptional();

const ownSchema = z.object({
  input: migrationInputSchema.refine((input) => JSON.stringify(input).length < 100_000),
  claim: text,
  signed,
});

const preflightSchema = ownSchema.omit({ claim: true }).extend({ orderKey: text.nullish() });

const stepSchema = z.object({
  replica: replicaNameSchema,
  migrationId: migrationInputSchema.shape.migrationId,
  lease: counter,
  step: counter.default(0),
  approved: z.strictObject({ digest: text, generation: counter }).exactOptional(),
  decidedBy: text.exactOptional(),
  signed,
});

const decisionSchema = stepSchema.extend({ by: text, reason: text });

const controlSchema = z.object({
  replica: replicaNameSchema,
  order: z.strictObject({ lease: counter, version: counter }),
  paused: z.boolean(),
  bytesPerSecond: z.number().min(1).nullable(),
});

const transferSchema = z.object({
  replica: replicaNameSchema,
  to: z.string(),
  rolloutId: z.string().exactOptional(),
  signed,
});

/** Activities on the queue `host-<id>`. */
export function guardedHostActivities(context: AgentContext): HostActivities {
  const plain = createHostActivities(context);
  const { signing } = context.config;
  if (signing?.enforce === false) return plain;
  const keyDir = signing?.keyDir;
  if (keyDir === undefined) return keylessHostActivities(context, plain);
  // An activity that is added later is guarded as a step until it gets a rule of its own.
  const guardedSteps = Object.entries<Activity>({ ...plain }).map(([name, run]) => [
    name,
    guarded(
      context,
      (request: StepRequest) => allowStep(context, name, request),
      notingFailure(context, run),
    ),
  ]);
  return {
    ...(Object.fromEntries(guardedSteps) as HostActivities),
    preflight: guarded(
      context,
      // The checks of hooks receive parts of the input.
      async (request: PreflightRequest) => ({
        ...parsed(preflightSchema, request),
        input: request.input,
      }),
      async (request: PreflightRequest) => {
        const answer = await plain.preflight(request);
        const ofKeys = await keyFindings(keyDir, request);
        return { ...answer, findings: [...answer.findings, ...ofKeys] };
      },
    ),
    own: guarded(
      context,
      async (request: OwnActivityRequest) => {
        // The digest is of the input as it was sent, without the defaults of this release.
        const allowed = { ...parsed(ownSchema, request), input: request.input };
        const { replica, migrationId } = request.input;
        await signedTerms(context, { ...allowed, replica, migrationId });
        await allowOwn(context, allowed);
        return allowed;
      },
      (request) => plain.own(request),
    ),
    // It changes nothing, and `finalize` checks the order of an override.
    checkFinalize: (request) => plain.checkFinalize(request),
    checkSoak: asActivity(async (request: SoakRequest) => {
      const answer = await plain.checkSoak(parsed(stepSchema, request));
      const hasFailedProbe = answer.failure !== null;
      await changeAccepted(recordStore(context, request), request.migrationId, (kept) =>
        kept === null || kept.hasFailedProbe === hasFailedProbe
          ? null
          : { ...kept, hasFailedProbe },
      );
      return answer;
    }),
  };
}

function keylessHostActivities(context: AgentContext, plain: HostActivities): HostActivities {
  return {
    ...plain,
    preflight: async (request) => {
      const answer = await plain.preflight(request);
      const ofKeys = await noKeyFindings(context, request.input.replica);
      return { ...answer, findings: [...answer.findings, ...ofKeys] };
    },
    own: guarded(
      context,
      (request: OwnActivityRequest) => requireBegun(context, request).then(() => request),
      (request) => plain.own(request),
    ),
  };
}

function keylessControlActivities(
  context: AgentContext,
  plain: ControlActivities,
): ControlActivities {
  return {
    ...plain,
    readMachine: async () => ({ ...(await plain.readMachine()), needsKeys: true }),
    transferLeadership: guarded(
      context,
      (request: TransferRequest) => requireOpen(context, request.replica).then(() => request),
      (request) => plain.transferLeadership(request),
    ),
  };
}

/** Activities on the queue `host-<id>-control`. */
export function guardedControlActivities(context: AgentContext): ControlActivities {
  const plain = createControlActivities(context);
  const { host, signing } = context.config;
  if (signing === undefined) return keylessControlActivities(context, plain);
  const { keyDir, enforce } = signing;
  if (keyDir === undefined) return plain;
  const answering: ControlActivities = {
    ...plain,
    readMachine: asActivity<void, MachineAnswer>(async () => ({
      ...(await plain.readMachine()),
      signing: await machineSigning({ keyDir, enforce }),
    })),
    listReplicas: asActivity(async (request) => {
      const answer = await plain.listReplicas(request);
      if (request.discover === undefined) return answer;
      return signPage(keyDir, { host, request, answer });
    }),
    readMember: asActivity(async (request) => {
      const { replica, challenge } = request;
      const answer = await plain.readMember(request);
      if (challenge === undefined) return answer;
      return signAnswer(keyDir, { host, replica, challenge, answer });
    }),
  };
  if (!enforce) return answering;
  const allowed = async (request: TransferRequest) => {
    await allowTransfer(context, parsed(transferSchema, request));
    return request;
  };
  return {
    ...answering,
    setControl: guarded(
      context,
      (request: ControlRequest) => allowControl(context, request),
      (request) => plain.setControl(request),
    ),
    transferLeadership: guarded(context, allowed, (request) => plain.transferLeadership(request)),
  };
}

/** @throws `key.unusable` */
export async function machineSigning(signing: {
  readonly keyDir: string;
  readonly enforce: boolean;
}): Promise<MachineSigning> {
  return {
    isEnforced: signing.enforce,
    key: publicKeyOf(await readSigningKey(signing.keyDir)),
    orderKeys: orderKeys(await readTrustedKeys(signing.keyDir)),
  };
}

/** @param allow returns the request to carry out, or throws */
function guarded<Request, Answer>(
  { log }: AgentContext,
  allow: (request: Request) => Promise<Request>,
  run: (request: never) => Promise<Answer>,
): (request: Request) => Promise<Answer> {
  const allowed = asActivity((request: Request) =>
    allow(request).catch((error: unknown) => {
      if (hasCode(error, 'order.refused') || hasCode(error, 'order.no-keys'))
        log(error.message, { code: error.code }, 'warn');
      throw error;
    }),
  );
  return async (request) => run((await allowed(request)) as never);
}

/** Keeps the number of a step that began and then failed, while its node was stopped. */
function notingFailure(
  context: AgentContext,
  run: Activity,
): (request: StepRequest) => Promise<unknown> {
  const note = async (request: StepRequest) => {
    const store = recordStore(context, request);
    const { migration, token } = (await store.read()) ?? {};
    if (token?.step !== request.step || !migration || mayServe(migration.mode, migration.phase))
      return;
    await changeAccepted(
      store,
      migration.id,
      (kept) => kept && { ...kept, failedStep: token.step },
    );
  };
  return (request) =>
    run(request as never).catch(async (error: unknown) => {
      const isLate = error instanceof ApplicationFailure && error.type === 'record.superseded';
      // Without the note an operator decides, who must then see the step's own error.
      if (!isLate && !(error instanceof CancelledFailure)) await note(request).catch(() => {});
      throw error;
    });
}

/** The journal names the person who has signed a decision, whoever the request names. */
async function allowStep(
  context: AgentContext,
  activity: string,
  given: StepRequest,
): Promise<StepRequest> {
  const isDecision = activity.startsWith('decide');
  const step = parsed(isDecision ? decisionSchema : stepSchema, given);
  const request = { ...step, ...(await signedTerms(context, step)) };
  const order = isDecidable(activity) ? await allowDecision(context, activity, request) : null;
  if (order === null) return request;
  return { ...request, [isDecision ? 'by' : 'decidedBy']: order.by };
}

/**
 * A pause or a throttle needs no order, because a writer of the namespace can stall a migration
 * anyway. It must not outlast the migration, as it would with a future lease.
 */
async function allowControl(context: AgentContext, given: ControlRequest): Promise<ControlRequest> {
  const request = parsed(controlSchema, given);
  const record = await recordStore(context, request).read();
  if (record?.migration != null && request.order.lease <= record.lease) return request;
  const actual = 'no migration owns the replica under that lease';
  throw fail('record.superseded', { step: 'pause or throttle', migration: 'none', actual });
}

function parsed<Request extends object>(schema: z.ZodType<object>, request: Request): Request {
  const { data, error } = schema.safeParse(request);
  if (data !== undefined) return { ...request, ...data };
  const field = error.issues[0]?.path.join('.') ?? '';
  throw fail('usage.invalid', { reason: `the request to the agent has an invalid "${field}"` });
}
