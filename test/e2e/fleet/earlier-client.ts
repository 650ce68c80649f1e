/** A client that begins runs and schedules where those of earlier releases do. */
import { Client } from '@temporalio/client';

import { releasedTaskQueue as taskQueue } from '../../../core/ids.ts';

export function earlierClient({ connection, options }: Client): Client {
  return new Client({
    connection,
    namespace: options.namespace,
    interceptors: {
      workflow: [
        {
          startWithDetails: (input, next) =>
            next({ ...input, options: { ...input.options, taskQueue } }),
        },
      ],
      schedule: [
        {
          create: ({ headers, options: given }, next) =>
            next({ headers, options: { ...given, action: { ...given.action, taskQueue } } }),
        },
      ],
    },
  });
}
