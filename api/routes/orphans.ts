/** The migrations and rollouts that have no workflow. Their `resume` routes continue them. */
import { orphanedRuns } from '../../client/temporal/orphaned-runs.ts';
import { orphansQuerySchema, orphansSchema } from '../../schemas/http/orphans.ts';
import { storeReader, type ApiApp, type ApiContext } from '../context.ts';

export function addOrphans(app: ApiApp, { temporal, store }: ApiContext): void {
  app.get(
    '/v1/orphans',
    {
      config: { role: 'view' },
      schema: {
        tags: ['migrations'],
        summary:
          'List the interrupted rollouts, and the migrations that the inventory’s machines have open without a workflow',
        operationId: 'listOrphans',
        querystring: orphansQuerySchema,
        response: { 200: orphansSchema },
      },
    },
    async ({ query }) => {
      const hosts = query.only === 'rollouts' ? [] : undefined;
      const found = await orphanedRuns({ client: temporal, runs: storeReader(store) }, hosts);
      return found ?? { rollouts: [], orphans: [], problems: ['no inventory is stored'] };
    },
  );
}
