/** Rollouts of fleets. */
import { fleetSubject, idIn, type FleetRun } from '../../client/run-names.ts';
import { withSenders } from '../../client/steering-calls.ts';
import { fleetRequests } from '../../client/steering-requests.ts';
import { freezesOf } from '../../control/freezes/freeze-coverage.ts';
import { pinForStart } from '../../control/rollouts/pin-for-start.ts';
import { assert } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { planWaves } from '../../core/migration/fleet-plan.ts';
import { withFreezes } from '../../core/migration/freezes.ts';
import { fleetView } from '../../core/view/fleet-view.ts';
import { dryRunSchema } from '../../schemas/http/paging.ts';
import { rolloutQuerySchema } from '../../schemas/http/result.ts';
import {
  fleetPageSchema,
  fleetParamsSchema,
  fleetSchema,
  rolloutFilterSchema,
  startFleetOperationSchema,
  startFleetSchema,
  type StartFleet,
} from '../../schemas/http/rollout.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import { limits } from '../limits.ts';
import { fleetDetails } from '../requests/fleet-details.ts';
import type { Asker, Change } from '../requests/idempotent-changes.ts';
import { rolloutsOf } from '../requests/rollout-input.ts';
import { runInTheWay } from '../requests/run-in-the-way.ts';
import { runsPage } from '../requests/runs-page.ts';
import { addEvents, seenOf } from './events.ts';
import { addSteering } from './steering.ts';

const tags = ['fleets'];

export function addFleets(app: ApiApp, context: ApiContext): void {
  addReads(app, context);
  addStart(app, context);
  addSteering(app, context, {
    url: '/v1/fleets/:fleet',
    kind: 'fleet',
    tags,
    params: fleetParamsSchema,
    requests: withSenders(fleetRequests, ({ fleets }) => fleets),
    runQuery: rolloutQuerySchema,
    subject: ({ fleet }, rolloutId) => ({ fleet, rolloutId }),
    workflowId: (run) => fleetSubject(run).workflowId,
  });
}

function addReads(app: ApiApp, context: ApiContext): void {
  const { fleets, clusters } = context.clients(reader);
  const read = async (fleet: FleetRun) => {
    const report = await fleets.status(fleet);
    const details = await fleetDetails({ store: context.store, clusters }, report.status);
    return { ...report, summary: fleetView(report, details) };
  };
  app.get(
    '/v1/fleets',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          'List fleet rollouts, running ones first, then the last to end; the list can lag by a moment',
        operationId: 'listFleets',
        querystring: rolloutFilterSchema,
        response: { 200: fleetPageSchema },
      },
    },
    async (request) => runsPage(request.query, (page) => fleets.page(page)),
  );
  app.get(
    '/v1/fleets/:fleet',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          "Get the state of a fleet's rollout, with its waves, counts and clusters in progress",
        operationId: 'getFleet',
        params: fleetParamsSchema,
        querystring: rolloutQuerySchema,
        response: { 200: fleetSchema },
      },
    },
    async (request) => answer(await read({ ...request.params, rolloutId: idIn(request.query) })),
  );
  addEvents(app, context, {
    url: '/v1/fleets/:fleet/events',
    operationId: 'watchFleet',
    tags,
    params: fleetParamsSchema,
    subject: ({ fleet }) => fleetWorkflowId(fleet),
    runQuery: rolloutQuerySchema,
    read: async ({ fleet }, rolloutId) => {
      const report = await read({ fleet, rolloutId });
      return seenOf(report, report);
    },
  });
}

function addStart(app: ApiApp, context: ApiContext): void {
  const { changes, clients, store } = context;
  app.post(
    '/v1/fleets',
    {
      config: { role: 'operate' },
      bodyLimit: limits.selectionBytes,
      schema: {
        tags,
        summary: 'Migrate clusters of the current inventory in waves',
        description:
          'With dryRun=true, the response lists the waves. POST /v1/clusters plans a single cluster.',
        operationId: 'startFleet',
        querystring: dryRunSchema,
        body: startFleetSchema,
        response: { 202: startFleetOperationSchema },
      },
    },
    async (request, reply) => {
      const make = request.query.dryRun === 'true' ? planning : starting;
      return changes.take(request, reply, (as) => make(request.body, as));
    },
  );

  function planning(given: StartFleet, as: Asker): Change {
    return {
      action: 'fleet.plan',
      subject: fleetWorkflowId(given.fleet),
      audited: false,
      does: { digests: [], run: () => plan(given, as) },
    };
  }

  async function plan(given: StartFleet, as: Asker) {
    const rollouts = await rolloutsOf(context, given, as);
    const members = rollouts.flatMap((rollout) => rollout.members);
    const hosts = [...new Set(members.map(({ host }) => host))];
    const action = `plan the rollout of fleet ${given.fleet}`;
    await clients(as.by).machines.requireOneAgent(hosts, action);
    const waves = planWaves(given.policy.waves, rollouts.length);
    return {
      clusters: rollouts.length,
      members: members.length,
      hosts: hosts.length,
      waves: waves.map(({ name, to }) => ({ name, upTo: to })),
      ...(await runInTheWay(context.temporal, fleetWorkflowId(given.fleet), given.rolloutId)),
      ...withFreezes(
        await freezesOf(context.store, { clusters: rollouts.map(({ cluster }) => cluster) }),
      ),
    };
  }

  function starting(given: StartFleet, as: Asker): Change {
    const { fleet, reason } = given;
    return {
      action: 'fleet.start',
      subject: fleetWorkflowId(fleet),
      reason,
      does: async () => {
        const rollouts = await rolloutsOf(context, given, as);
        const [first] = rollouts;
        assert(first !== undefined, 'a selection that is not refused has a cluster');
        // The stored configuration has no effect until a rollout refers to it.
        const snapshot = await pinForStart(store, { fleet, rollouts });
        const { rolloutId, policy, requestedBy } = first;
        const hosts = rollouts.flatMap(({ members }) => members.map(({ host }) => host));
        const start = { fleet, rolloutId, snapshot, policy, requestedBy, hosts, rollouts };
        return {
          digests: [snapshot],
          starts: rolloutId,
          run: async () => ({ ...(await clients(as.by).fleets.start(start)), snapshot }),
        };
      },
    };
  }
}
