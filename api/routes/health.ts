/** Liveness, readiness and metrics, for the operators of the API. */
import pTimeout from 'p-timeout';
import { z } from 'zod';

import type { ApiApp, ApiContext } from '../context.ts';

/** A dependency that does not respond within this time counts as down. */
const readyMs = 2_000;

const checkSchema = z.enum(['ok', 'away']);
const readySchema = z.object({ temporal: checkSchema, store: checkSchema }).meta({ id: 'Ready' });
const tags = ['health'];

export function addHealth(app: ApiApp, { temporal, store, metrics }: ApiContext): void {
  app.get(
    '/healthz',
    {
      config: { role: 'public', always: true, rateLimit: false },
      schema: {
        tags,
        summary: 'Check that the process responds',
        operationId: 'isAlive',
        response: { 200: z.object({ alive: z.literal(true) }) },
      },
    },
    async () => ({ alive: true as const }),
  );
  app.get(
    '/readyz',
    {
      config: { role: 'public' },
      schema: {
        tags,
        summary: 'Check that Temporal and the store respond too',
        operationId: 'isReady',
        response: {
          200: readySchema,
          503: {
            description: 'Temporal or the store does not respond, or the store is read-only',
            content: { 'application/json': { schema: readySchema } },
          },
        },
      },
    },
    async (_request, reply) => {
      const [temporalIs, storeIs] = await Promise.all([
        check(temporal.withDeadline(Date.now() + readyMs, () => describeNamespace())),
        check(within(tryStore())),
      ]);
      const ready = temporalIs === 'ok' && storeIs === 'ok';
      return reply.code(ready ? 200 : 503).send({ temporal: temporalIs, store: storeIs });
    },
  );
  app.get(
    '/metrics',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: "Metrics of this process, in Prometheus' text format",
        operationId: 'getMetrics',
        response: {
          200: { description: 'Metrics', content: { 'text/plain': { schema: z.string() } } },
        },
      },
    },
    async (_request, reply) =>
      reply
        .type(metrics.contentType)
        .serializer((text: unknown) => String(text))
        .send(await metrics.text()),
  );
  app.get(
    '/openapi.json',
    { config: { role: 'public' }, schema: { hide: true } },
    async (_request, reply) =>
      reply
        .type('application/json')
        .serializer((value: unknown) => JSON.stringify(value))
        .send(app.swagger()),
  );

  async function tryStore(): Promise<void> {
    await store.audit.page({ limit: 1 });
    if (!(await store.health.isWritable())) throw new Error('it is read-only');
  }

  function describeNamespace() {
    const { namespace } = temporal.options;
    return temporal.workflowService.describeNamespace({ namespace });
  }
}

async function check(asked: Promise<unknown>): Promise<z.infer<typeof checkSchema>> {
  return asked.then(
    () => 'ok' as const,
    () => 'away' as const,
  );
}

function within<T>(asked: Promise<T>): Promise<T> {
  return pTimeout(asked, {
    milliseconds: readyMs,
    fallback: () => {
      throw new Error('too slow');
    },
  });
}
