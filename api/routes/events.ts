/** Streams of events, the same for each kind of subject. */
import { z } from 'zod';

import { describeWorkflow } from '../../activities/control/describe-workflow.ts';
import { idIn } from '../../client/run-names.ts';
import type { RunState } from '../../core/temporal/run-state.ts';
import type { RunQuerySchema } from '../../schemas/http/result.ts';
import { principalOf } from '../auth/authentication.ts';
import type { ApiApp, ApiContext } from '../context.ts';
import type { Seen } from '../events/event-subject.ts';
import { eventHeader } from '../route-schemas.ts';

const text =
  'Server-sent events of type "state" carry the whole state as JSON. An event’s id is the ' +
  "state's digest. With patches=true, later states arrive as events of type " +
  '"patch", each a JSON Patch (RFC 6902) of the previous state. ' +
  'With readings=true, each read that found no change or failed is an event of type "reading", ' +
  'whose "problem" is null or says why it failed. ' +
  'A client that reconnects with Last-Event-ID gets the newest state, or waits for the next. ' +
  'A comment is sent every 10 s. The stream ends with the final state; a client that already has it gets 204.';

/** Other parameters have always been ignored here. */
const querySchema = z.object({
  patches: z.enum(['true', 'false']).default('false'),
  readings: z.enum(['true', 'false']).default('false'),
});

/** The displayed state of a run. */
export function seenOf(
  {
    run,
    status,
    interruption,
  }: { readonly run: RunState; readonly status?: unknown; readonly interruption?: unknown },
  state: unknown,
): Seen {
  const ended = run !== 'running';
  return { state, ended, isSilent: ended && status === null && interruption === undefined };
}

export function addEvents<Params extends z.ZodType>(
  app: ApiApp,
  { streams, authentication, temporal, problemOf }: ApiContext,
  watched: {
    readonly url: string;
    readonly operationId: string;
    readonly tags: readonly string[];
    readonly params: Params;
    /** Equal parameters yield the same subject. */
    readonly subject: (params: z.output<Params>) => string;
    /** Given for a run, whose subject is its workflow id. A stream stays with its first run. */
    readonly runQuery?: RunQuerySchema;
    readonly read: (params: z.output<Params>, id: string | null) => Promise<Seen>;
  },
): void {
  const { url, operationId, tags, params, runQuery } = watched;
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
        querystring: querySchema.extend({ ...runQuery?.shape }),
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
      const { patches, readings, ...named } = request.query;
      const subject = watched.subject(given);
      const id = runQuery
        ? (idIn(named) ?? idIn((await describeWorkflow(temporal, subject))?.memo))
        : null;
      const explain = (error: unknown) => problemOf(error, request.id);
      await streams.serve(request, reply, {
        subject: `${subject} ${id}`,
        read: () => watched.read(given, id),
        allowed: () => authentication.stillAllowed(principal),
        takesPatches: patches === 'true',
        explain: readings === 'true' ? explain : undefined,
        by: principal.id,
      });
      return reply;
    },
  );
}
