/** The reports of the runs that have ended. They need only the store. */
import type { z } from 'zod';

import {
  clusterSubject,
  fleetSubject,
  idIn,
  migrationSubject,
  type RunSubject,
} from '../../client/run-names.ts';
import { findReport, withOrigin } from '../../control/reports/find-report.ts';
import { replicaParamsSchema } from '../../schemas/http/migration.ts';
import {
  finalReportSchema,
  reportFilterSchema,
  reportListSchema,
} from '../../schemas/http/report.ts';
import { migrationQuerySchema, rolloutQuerySchema } from '../../schemas/http/result.ts';
import { clusterParamsSchema, fleetParamsSchema } from '../../schemas/http/rollout.ts';
import type { ApiApp, ApiContext } from '../context.ts';

export function addReports(app: ApiApp, { store }: ApiContext): void {
  add('Migration', ':cluster/:member', replicaParamsSchema, migrationSubject);
  add('Cluster', ':cluster', clusterParamsSchema, ({ cluster }) => clusterSubject(cluster));
  add('Fleet', ':fleet', fleetParamsSchema, ({ fleet }) => fleetSubject(fleet));
  app.get(
    '/v1/reports',
    {
      config: { role: 'view' },
      schema: {
        tags: ['fleets'],
        summary: 'List the newest reports, without those of a fleet’s clusters',
        operationId: 'listReports',
        querystring: reportFilterSchema,
        response: { 200: reportListSchema },
      },
    },
    async ({ query }) => {
      const found = await store.reports.recent(query);
      return { items: await Promise.all(found.map((one) => withOrigin(store, one))) };
    },
  );

  function add<Params extends z.ZodType>(
    kind: string,
    names: string,
    params: Params,
    subjectOf: (given: z.output<Params>) => RunSubject,
  ): void {
    const tag = `${kind.toLowerCase()}s`;
    const schema = {
      tags: [tag],
      summary: 'Get the report of the newest run, which must have ended, or of an earlier one',
      operationId: `get${kind}Report`,
      params,
      querystring: kind === 'Migration' ? migrationQuerySchema : rolloutQuerySchema,
      response: { 200: finalReportSchema },
    };
    app.get(`/v1/${tag}/${names}/report`, { config: { role: 'view' }, schema }, (request) => {
      const { workflowId } = subjectOf(request.params as z.output<Params>);
      return findReport(store, { workflowId, id: idIn(request.query) });
    });
  }
}
