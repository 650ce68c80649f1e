/** Streams of events, the same for each kind of subject. */
import { z } from 'zod';

import type { RunState } from '../../core/temporal/run-state.ts';
import { principalOf } from '../auth/authentication.ts';
import type { ApiApp, ApiContext } from '../context.ts';
import type { Seen } from '../events/event-subject.ts';
import { eventHeader } from '../route-schemas.ts';

const text =
  'Server-sent events of type "state" carry the whole state as JSON. An event’s id is the ' +
  "state's digest. With patches=true, later states arrive as events of type " +
  '"patch", each a JSON Patch (RFC 6902) of the previous state. ' +
  'A client that reconnects with Last-Event-ID gets the newest state, or waits for the next. ' +
  'A comment is sent every 10 s. The stream ends with the final state; a client that already has it gets 204.';

/** Other parameters have always been ignored here. */
const querySchema = z.object({ patches: z.enum(['true', 'false']).default('false') });

/** The displayed state of a run. */
export function seenOf(
  { run, status }: { readonly run: RunState; readonly status?: unknown },
  state: unknown,
): Seen {
  const ended = run !== 'running';
  return { state, ended, isSilent: ended && status === null };
}

export function addEvents<Params extends z.ZodType>(
  app: ApiApp,
  { streams, authentication }: ApiContext,
  watched: {
    readonly url: string;
    readonly operationId: string;
    readonly tags: readonly string[];
    readonly params: Params;
    /** Equal parameters yield the same subject. */
    readonly subject: (params: z.output<Params>) => string;
    readonly read: (params: z.output<Params>) => Promise<Seen>;
  },
): void {
  const { url, operationId, tags, params } = watched;
  app.get(
    url,
    {
      config: { role: 'view', stream: true },
      schema: {
        tags: [...tags],
        summary: 'Follow the state as server-sent events',
        description: text,
        operationId,
        params,
        querystring: querySchema,
        headers: eventHeader,
        response: {
          200: { description: text, content: { 'text/event-stream': { schema: z.string() } } },
          204: z.null().describe('The run has ended, and the client has its final state'),
        },
      },
    },
    async (request, reply) => {
      const given = request.params as z.output<Params>;
      const principal = principalOf(request);
      const { patches } = request.query;
      await streams.serve(request, reply, {
        subject: watched.subject(given),
        read: () => watched.read(given),
        allowed: () => authentication.stillAllowed(principal),
        takesPatches: patches === 'true',
        by: principal.id,
      });
      return reply;
    },
  );
}
