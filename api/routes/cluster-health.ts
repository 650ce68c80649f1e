/** Routes that return what the fleet's check and the runs have stored. They ask no machine. */
import { z } from 'zod';

import { lostRollouts } from '../../client/health/lost-rollouts.ts';
import { storeReader } from '../../client/resume/store-reader.ts';
import { TemporalSources } from '../../client/temporal/temporal-sources.ts';
import { fleetHealth } from '../../control/health/fleet-health.ts';
import {
  clusterHistorySchema,
  fleetHealthSchema,
  scheduleRunsSchema,
} from '../../schemas/http/cluster-health.ts';
import { nameSchema } from '../../schemas/names.ts';
import { reader, type ApiApp, type ApiContext } from '../context.ts';

const config = { role: 'view' } as const;

export function addClusterHealth(
  app: ApiApp,
  { store, metrics, clients, temporal }: ApiContext,
): void {
  metrics.showClusters(() => fleetHealth(store));
  const sources = new TemporalSources({ client: temporal, runs: storeReader(store) });
  metrics.showLostRollouts(() => lostRollouts(sources, store));
  app.get(
    '/v1/cluster-health',
    {
      config,
      schema: {
        tags: ['inventory'],
        summary: 'List each cluster’s health, size, last result and next run, as last checked',
        operationId: 'getFleetHealth',
        response: { 200: fleetHealthSchema },
      },
    },
    async () => ({ clusters: await fleetHealth(store) }),
  );
  app.get(
    '/v1/cluster-health/:cluster/history',
    {
      config,
      schema: {
        tags: ['inventory'],
        summary:
          'List a cluster’s measured sizes and its results; both are empty if none is stored',
        operationId: 'getClusterHistory',
        params: z.strictObject({ cluster: nameSchema }),
        response: { 200: clusterHistorySchema },
      },
    },
    async ({ params }) => store.health.history(params.cluster),
  );
  app.get(
    '/v1/schedules/:schedule/runs',
    {
      config,
      schema: {
        tags: ['schedules'],
        summary: 'List the last 20 rollouts that the schedule has started, with their outcomes',
        operationId: 'listScheduleRuns',
        params: z.strictObject({ schedule: nameSchema }),
        response: { 200: scheduleRunsSchema },
      },
    },
    async ({ params }) => {
      // An unknown schedule is an error.
      await clients(reader).schedules.describe(params.schedule);
      return { runs: await store.health.scheduledRuns(params.schedule) };
    },
  );
}
