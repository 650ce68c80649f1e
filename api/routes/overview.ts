/** Everything in progress, and the caller's identity. The web page loads these first. */
import { z } from 'zod';

import { OverviewReader } from '../../client/temporal/overview.ts';
import { overviewSchema } from '../../schemas/http/overview.ts';
import { answer, reader, type ApiApp, type ApiContext } from '../context.ts';
import { OverviewViews } from '../events/overview-views.ts';
import { sharedReading } from '../events/shared-reading.ts';
import { addEvents } from './events.ts';
import { addIdentity } from './identity.ts';

const tags = ['overview'];

/**
 * Temporal allows a namespace 10 visibility calls a second by default, and a reading takes three.
 * All viewers and requests of this server share one reading for this long.
 */
const freshMs = 2_000;

export function addOverview(app: ApiApp, context: ApiContext): void {
  const overview = new OverviewReader(context.temporal);
  const listed = sharedReading(() => overview.read(), freshMs);
  const views = new OverviewViews(context.clients(reader), context.temporal);
  const read = async () => views.addTo(await listed());
  // A scrape says whether Temporal is up now, so an earlier reading does not do.
  context.metrics.showRuns(() => listed(0));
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
    async () => answer(await read()),
  );
  addEvents(app, context, {
    url: '/v1/overview/events',
    operationId: 'watchOverview',
    tags,
    params: z.strictObject({}),
    subject: () => 'overview',
    read: async () => ({ state: await read(), ended: false }),
  });
  addIdentity(app, context);
}
