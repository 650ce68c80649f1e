/** Everything in progress, and the caller's identity. The web page loads these first. */
import { z } from 'zod';

import { OverviewReader } from '../../client/temporal/overview.ts';
import { identitySchema, overviewSchema } from '../../schemas/http/overview.ts';
import { principalOf } from '../auth/authentication.ts';
import { answer, type ApiApp, type ApiContext } from '../context.ts';
import { addEvents } from './events.ts';

const tags = ['overview'];

export function addOverview(app: ApiApp, context: ApiContext): void {
  const reader = new OverviewReader(context.temporal);
  context.metrics.showRuns(() => reader.read());
  app.get(
    '/v1/overview',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary:
          'List everything in progress, with runs that wait for an operator first; it can lag by seconds',
        operationId: 'getOverview',
        response: { 200: overviewSchema },
      },
    },
    async () => answer(await reader.read()),
  );
  addEvents(app, context, {
    url: '/v1/overview/events',
    operationId: 'watchOverview',
    tags,
    params: z.strictObject({}),
    subject: () => 'overview',
    read: async () => ({ state: await reader.read(), ended: false }),
  });
  app.get(
    '/v1/identity',
    {
      config: { role: 'view' },
      schema: {
        tags,
        summary: 'Get the caller’s name and role',
        operationId: 'getIdentity',
        response: { 200: identitySchema },
      },
    },
    async (request) => {
      const { name, role, by } = principalOf(request);
      return { name, role, authentication: by };
    },
  );
}
