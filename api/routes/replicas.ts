/** Information about a replica, queried from its machine's agent. */
import type { ReplicaName } from '../../core/ids.ts';
import { replicaParamsSchema } from '../../schemas/http/migration.ts';
import {
  historyFilterSchema,
  historySchema,
  journalFilterSchema,
  journalPageSchema,
  latencySchema,
} from '../../schemas/http/replica.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import { MovingReplicas } from '../events/moving-replicas.ts';
import { ReplicaHistory, type Measurement } from '../events/replica-history.ts';
import { SampledMigrations } from '../events/sampled-migrations.ts';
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
  addHistory(app, context);
}

function addHistory(app: ApiApp, context: ApiContext): void {
  const sampled = new SampledMigrations(context.temporal);
  const history = new ReplicaHistory((replica) => measure(context, sampled, replica));
  const moving = new MovingReplicas();
  app.addHook('onListen', async () => {
    moving.start(context.temporal, (replica) => history.follow(replica));
  });
  app.addHook('onClose', async () => {
    history.close();
    await moving.close();
  });
  app.get(
    '/v1/migrations/:cluster/:member/history',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'List recent samples of a replica’s latency, write rate, mirror lag and copy rate',
        description:
          'The server measures a replica until 15 minutes after the last step of its migration ' +
          'or the last request, and keeps the newest 720 samples in its memory.',
        operationId: 'getHistory',
        params: replicaParamsSchema,
        querystring: historyFilterSchema,
        response: { 200: historySchema },
      },
    },
    async (request) => {
      const replica = request.params;
      // A replica that does not exist must not displace one that does.
      if (!history.has(replica)) await hostOf(context, replica);
      const { samples, problem } = history.read(replica);
      return answer({ samples: samples.filter(({ atMs }) => atMs > request.query.after), problem });
    },
  );
}

async function measure(
  context: ApiContext,
  sampled: SampledMigrations,
  replica: ReplicaName,
): Promise<Measurement> {
  const { machines } = context.clients(reader);
  const { status, copyBytesPerSecond } = await sampled.read(replica);
  const view = status?.view ?? null;
  if (view !== null && view.mode !== 'live') return { latency: null, copyBytesPerSecond };
  const host = status?.input.host ?? (await hostOf(context, replica));
  return { latency: await machines.latency(host, replica), copyBytesPerSecond };
}
