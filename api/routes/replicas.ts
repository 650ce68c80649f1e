/** Information about a replica, queried from its machine's agent for each request. */
import { replicaParamsSchema } from '../../schemas/http/migration.ts';
import {
  journalFilterSchema,
  journalPageSchema,
  latencySchema,
} from '../../schemas/http/replica.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import { hostOf } from '../requests/replica-machine.ts';

const tags = ['migrations'];

export function addReplicas(app: ApiApp, context: ApiContext): void {
  const { machines } = context.clients(reader);
  app.get(
    '/v1/migrations/:cluster/:member/journal',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List the replica’s journal from its machine, newest first',
        operationId: 'listJournal',
        params: replicaParamsSchema,
        querystring: journalFilterSchema,
        response: { 200: journalPageSchema },
      },
    },
    async (request) => {
      const { before = null } = request.query;
      const replica = request.params;
      return answer(await machines.journal(await hostOf(context, replica), { replica, before }));
    },
  );
  app.get(
    '/v1/migrations/:cluster/:member/latency',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get the append latency of a live replica over the last minute',
        operationId: 'getLatency',
        params: replicaParamsSchema,
        response: { 200: latencySchema },
      },
    },
    async (request) => {
      const replica = request.params;
      return { latency: await machines.latency(await hostOf(context, replica), replica) };
    },
  );
}
