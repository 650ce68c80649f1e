/** Rollouts of single clusters. */
import type { FastifyRequest } from 'fastify';

import { clusterSubject, idIn } from '../../client/run-names.ts';
import { withSenders } from '../../client/steering-calls.ts';
import { clusterRequests } from '../../client/steering-requests.ts';
import { rolloutDigest, type ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import { assert } from '../../core/errors.ts';
import { clusterWorkflowId } from '../../core/ids.ts';
import { clusterView } from '../../core/view/cluster-view.ts';
import type { ClusterRollout } from '../../schemas/cluster-rollout.ts';
import { dryRunSchema } from '../../schemas/http/paging.ts';
import { rolloutQuerySchema } from '../../schemas/http/result.ts';
import {
  clusterPageSchema,
  clusterParamsSchema,
  clusterSchema,
  rolloutFilterSchema,
  startClusterOperationSchema,
  startClusterSchema,
  type StartCluster,
} from '../../schemas/http/rollout.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import type { Asker, Change } from '../requests/idempotent-changes.ts';
import { rolloutIdFor, rolloutsOf } from '../requests/rollout-input.ts';
import { declaredMembers } from '../requests/rollout-sources.ts';
import { runInTheWay } from '../requests/run-in-the-way.ts';
import { runsPage } from '../requests/runs-page.ts';
import { addEvents, seenOf } from './events.ts';
import { shownMigration } from './migrations.ts';
import { addSteering } from './steering.ts';

const tags = ['clusters'];

type Start = StartCluster & Pick<FastifyRequest, 'members'>;

export function addClusters(app: ApiApp, context: ApiContext): void {
  addReads(app, context);
  addStart(app, context);
  addSteering(app, context, {
    url: '/v1/clusters/:cluster',
    kind: 'cluster',
    tags,
    params: clusterParamsSchema,
    requests: withSenders(clusterRequests, ({ clusters }) => clusters),
    runQuery: rolloutQuerySchema,
    subject: ({ cluster }, rolloutId) => ({ cluster, rolloutId }),
    workflowId: (run) => clusterSubject(run).workflowId,
  });
}

function addReads(app: ApiApp, context: ApiContext): void {
  const { clusters } = context.clients(reader);
  app.get(
    '/v1/clusters',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          'List cluster rollouts, running ones first, then the last to end; the list can lag by a moment',
        operationId: 'listClusters',
        querystring: rolloutFilterSchema,
        response: { 200: clusterPageSchema },
      },
    },
    async (request) => runsPage(request.query, (page) => clusters.page(page)),
  );
  app.get(
    '/v1/clusters/:cluster',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          "Get the state of a cluster's rollout, with each member and the reason for every wait",
        operationId: 'getCluster',
        params: clusterParamsSchema,
        querystring: rolloutQuerySchema,
        response: { 200: clusterSchema },
      },
    },
    async (request) =>
      answer(shown(await clusters.status({ ...request.params, rolloutId: idIn(request.query) }))),
  );
  addEvents(app, context, {
    url: '/v1/clusters/:cluster/events',
    operationId: 'watchCluster',
    tags,
    params: clusterParamsSchema,
    subject: ({ cluster }) => clusterWorkflowId(cluster),
    runQuery: rolloutQuerySchema,
    read: async ({ cluster }, rolloutId) => {
      const report = await clusters.status({ cluster, rolloutId });
      return seenOf(report, shown(report));
    },
  });
}

function shown(report: ClusterReportSeen) {
  const migrations = report.migrations.map(shownMigration);
  return { ...report, migrations, summary: clusterView(report) };
}

function addStart(app: ApiApp, context: ApiContext): void {
  const { changes, clients } = context;
  app.post(
    '/v1/clusters',
    {
      config: { role: 'operate' },
      schema: {
        tags,
        summary: 'Migrate a cluster of the current inventory, member by member, the leader last',
        description:
          'With dryRun=true, the response is a plan with the order and every member’s checks.',
        operationId: 'startCluster',
        querystring: dryRunSchema,
        body: startClusterSchema,
        response: { 202: startClusterOperationSchema },
      },
    },
    async (request, reply) => {
      const make = request.query.dryRun === 'true' ? planning : starting;
      return changes.take(request, reply, (as) =>
        make({ ...request.body, members: request.members }, as),
      );
    },
  );

  function planning(given: Start, as: Asker): Change {
    return {
      action: 'cluster.plan',
      subject: clusterWorkflowId(given.cluster),
      audited: false,
      does: async () => {
        const rollout = await rolloutOf(given, as);
        const workflowId = clusterWorkflowId(given.cluster);
        const run = async () => ({
          ...(await clients(as.by).clusters.plan(rollout)),
          ...(await runInTheWay(context.temporal, workflowId, given.rolloutId)),
        });
        return { digests: [], run };
      },
    };
  }

  function starting(given: Start, as: Asker): Change {
    return {
      action: 'cluster.start',
      subject: clusterWorkflowId(given.cluster),
      reason: given.reason,
      does: async () => {
        const rollout = await rolloutOf(given, as);
        return {
          digests: [rolloutDigest(rollout)],
          starts: rollout.rolloutId,
          run: () => clients(as.by).clusters.start(rollout),
        };
      },
    };
  }

  async function rolloutOf(given: Start, as: Asker): Promise<ClusterRollout> {
    const { cluster } = given;
    const named = { cluster, rolloutId: rolloutIdFor(given, as.operationId) };
    const sourced = { cluster, members: given.members ?? (await declaredMembers(context, named)) };
    const selection = { clusters: [cluster] };
    const [rollout] = await rolloutsOf(context, { ...given, selection, sourced }, as);
    assert(rollout !== undefined, 'a selection that is not refused has a cluster');
    return rollout;
  }
}
