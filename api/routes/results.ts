/** The results of runs. A request may wait for one, which costs Temporal no query. */
import type { FastifyReply } from 'fastify';
import { z } from 'zod';

import {
  clusterSubject,
  fleetSubject,
  idIn,
  migrationSubject,
  type RunSubject,
} from '../../client/run-names.ts';
import { findRun } from '../../client/temporal/find-run.ts';
import { runResult } from '../../client/temporal/run-result.ts';
import { fail } from '../../core/errors.ts';
import { runState } from '../../core/temporal/run-state.ts';
import { replicaParamsSchema } from '../../schemas/http/migration.ts';
import {
  clusterResultSchema,
  fleetResultSchema,
  migrationQuerySchema,
  migrationResultSchema,
  rolloutQuerySchema,
  scheduleResultSchema,
  scheduleRunQuerySchema,
  type RunQuerySchema,
} from '../../schemas/http/result.ts';
import { clusterParamsSchema, fleetParamsSchema } from '../../schemas/http/rollout.ts';
import { scheduleParamsSchema } from '../../schemas/http/schedule.ts';
import { principalOf } from '../auth/authentication.ts';
import { reader, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import { preferredWait } from '../requests/preferred-wait.ts';
import { problemAnswer } from '../route-schemas.ts';

const config = { role: 'view', stream: true } as const;

const headers = z.looseObject({
  prefer: z
    .string()
    .exactOptional()
    .describe(`"wait=<seconds>" waits up to ${limits.waitSeconds} seconds for the end.`),
});

const noResult = { ...problemAnswer(409), description: 'The run has ended without a result' };

/** The time to look a schedule's run up, if the request does not wait. */
const lookUpSeconds = 2;

export function addResults(app: ApiApp, context: ApiContext): void {
  addResult(app, context, {
    kind: 'Migration',
    url: '/v1/migrations/:cluster/:member/result',
    params: replicaParamsSchema,
    querystring: migrationQuerySchema,
    response: migrationResultSchema,
    subject: migrationSubject,
  });
  addResult(app, context, {
    kind: 'Cluster',
    url: '/v1/clusters/:cluster/result',
    params: clusterParamsSchema,
    querystring: rolloutQuerySchema,
    response: clusterResultSchema,
    subject: ({ cluster }) => clusterSubject(cluster),
  });
  addResult(app, context, {
    kind: 'Fleet',
    url: '/v1/fleets/:fleet/result',
    params: fleetParamsSchema,
    querystring: rolloutQuerySchema,
    response: fleetResultSchema,
    subject: ({ fleet }) => fleetSubject(fleet),
  });
  addScheduleResult(app, context);
}

function addResult<Params extends z.ZodType>(
  app: ApiApp,
  context: ApiContext,
  route: {
    readonly kind: string;
    readonly url: string;
    readonly params: Params;
    readonly querystring: RunQuerySchema;
    readonly response: z.ZodType;
    readonly subject: (params: z.output<Params>) => RunSubject;
  },
): void {
  const { kind, url, params, querystring, response } = route;
  const schema = {
    tags: [`${kind.toLowerCase()}s`],
    summary: 'Get or await the outcome of one run, and its reason',
    operationId: `get${kind}Result`,
    params,
    querystring,
    headers,
    response: { 200: response, 409: noResult },
  };
  app.get(url, { config, schema }, async (request, reply) => {
    const named = route.subject(request.params as z.output<Params>);
    const run = await findRun(context.temporal, { ...named, id: idIn(request.query) });
    const subject = { ...named, id: idIn(run.memo) };
    const leastSeconds = runState(run.status.name) === 'running' ? 0 : limits.waitSeconds;
    const result = await awaited(context, reply, leastSeconds, (signal) =>
      runResult(context.temporal, subject, { signal }),
    );
    return { [subject.idName]: subject.id, result };
  });
}

function addScheduleResult(app: ApiApp, context: ApiContext): void {
  const { schedules } = context.clients(reader);
  const schema = {
    tags: ['schedules'],
    summary: 'Get or await the outcome of a triggered run',
    operationId: 'getScheduleResult',
    params: scheduleParamsSchema,
    querystring: scheduleRunQuerySchema,
    headers,
    response: { 200: scheduleResultSchema, 409: noResult },
  };
  app.get(
    '/v1/schedules/:schedule/result',
    { config, schema },
    async ({ params, query }, reply) => ({
      result: await awaited(context, reply, lookUpSeconds, (signal) =>
        schedules.result({ ...params, ...query }, { signal }),
      ),
    }),
  );
}

/** Null if the result does not come within the time that the request prefers. */
async function awaited<Result>(
  { streams, authentication }: ApiContext,
  reply: FastifyReply,
  leastSeconds: number,
  wait: (signal: AbortSignal) => Promise<Result>,
): Promise<Result | null> {
  void reply.header('cache-control', 'no-store');
  const seconds = Math.max(leastSeconds, preferredWait(reply.request.headers['prefer']) ?? 0);
  if (seconds === 0) return null;
  const principal = principalOf(reply.request);
  const result = await streams.hold(reply, { by: principal.id, forMs: seconds * 1000 }, wait);
  if (!(await authentication.stillAllowed(principal))) throw fail('auth.refused', {});
  return result;
}
