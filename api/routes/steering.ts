/**
 * Routes that steer a running migration or rollout. Its workflow accepts each request at once, and
 * carries it out later.
 */
import type { z } from 'zod';

import { idIn } from '../../client/run-names.ts';
import { camelCase, type Sender } from '../../client/steering-calls.ts';
import type { SteeringRequest } from '../../client/steering-requests.ts';
import type { Role } from '../../control/store/token-table.ts';
import { allows } from '../../core/roles.ts';
import { steeringSchema } from '../../schemas/http/operation.ts';
import type { RunQuerySchema } from '../../schemas/http/result.ts';
import { steeringBodies } from '../../schemas/http/steering.ts';
import type { ApiApp, ApiContext, Clients } from '../context.ts';

interface Steered<Params extends z.ZodType> {
  /** The URL of the steered resource. Each request is a resource below it. */
  readonly url: string;
  /** The prefix of action names, such as `migration`. */
  readonly kind: string;
  readonly tags: string[];
  readonly params: Params;
  /** The parameter that binds a request to one run. */
  readonly runQuery?: RunQuerySchema;
  readonly workflowId: (params: z.output<Params>) => string;
}

interface SteeredTable<Params extends z.ZodType, Subject> extends Omit<
  Steered<Params>,
  'workflowId'
> {
  readonly requests: Readonly<Record<string, SteeringRequest & Sender<Subject>>>;
  readonly subject: (params: z.output<Params>, id: string | null) => Subject;
  readonly workflowId: (subject: Subject) => string;
}

/** Adds a route for each request of a table. */
export function addSteering<Params extends z.ZodType, Subject>(
  app: ApiApp,
  context: ApiContext,
  { requests, subject, workflowId, ...steered }: SteeredTable<Params, Subject>,
): void {
  const add = steering(app, context, {
    ...steered,
    workflowId: (params) => workflowId(subject(params, null)),
  });
  for (const [name, request] of Object.entries(requests)) {
    add(name, {
      ...request,
      summary: summaryOf(request),
      body: steeringBodies[request.body],
      run: (clients, params, { body, options, id }) =>
        request.send(clients, subject(params, id), body, options),
    });
  }
}

export function summaryOf({
  summary,
  description,
}: Pick<SteeringRequest, 'summary' | 'description'>): string {
  return summary ?? description.replace(/^./, (first) => first.toUpperCase());
}

type ReasonBody = z.ZodType<{ readonly reason?: string }>;

interface SteeringRoute<Params extends z.ZodType, Body extends z.ZodType> {
  /** The action's name in the audit log, if it is not the route's. */
  readonly action?: string;
  readonly role: Role;
  readonly summary: string;
  readonly body: Body;
  /** The reason to write to the audit log. If absent, the reason is written as given. */
  readonly audited?: (body: z.output<Body>) => string;
  readonly digests?: (body: z.output<Body>) => string[];
  readonly run: (
    clients: Clients,
    params: z.output<Params>,
    given: {
      readonly options: { readonly operationId: string; readonly mayUndoAbandon: boolean };
      readonly body: z.output<Body>;
      readonly id: string | null;
    },
  ) => Promise<unknown>;
}

/** @returns a function that adds a route by the name of its request */
export function steering<Params extends z.ZodType>(
  app: ApiApp,
  { changes, clients }: ApiContext,
  steered: Steered<Params>,
) {
  const { url, kind, tags, params, runQuery, workflowId } = steered;
  return <Body extends ReasonBody>(name: string, route: SteeringRoute<Params, Body>): void => {
    app.post(
      `${url}/${name}`,
      {
        config: { role: route.role },
        schema: {
          tags,
          summary: route.summary,
          operationId: camelCase(`${name}-${kind}`),
          params,
          ...(runQuery && { querystring: runQuery }),
          body: route.body,
          response: { 202: steeringSchema },
        },
      },
      async (request, reply) => {
        const given = request.params as z.output<Params>;
        const body = request.body as z.output<Body>;
        const id = idIn(request.query as object);
        return changes.take(request, reply, ({ operationId, by, role }) => ({
          action: `${kind}.${route.action ?? name}`,
          subject: workflowId(given),
          reason: route.audited?.(body) ?? body.reason,
          does: {
            digests: route.digests?.(body) ?? [],
            run: () =>
              route.run(clients(by), given, {
                options: { operationId, mayUndoAbandon: allows(role, 'approve') },
                body,
                id,
              }),
          },
        }));
      },
    );
  };
}
