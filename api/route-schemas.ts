/**
 * The schema parts that all routes share: the problems that they return, the headers that they
 * accept, and the refusal of unknown parameters. They are added to each route as it is registered.
 */
import type { FastifySchema, RouteOptions } from 'fastify';
import { z } from 'zod';

import { problemSchema } from '../schemas/http/problem.ts';
import type { RouteRole } from './auth/principal.ts';
import { limits } from './limits.ts';
import { problemType } from './problems.ts';

/** Describes each HTTP status that the error registry can produce. */
const problemTexts = {
  400: 'The request does not match this document',
  401: 'The request has no valid API token',
  403: 'The token’s role does not allow this',
  404: 'The resource does not exist',
  409: 'The current state does not allow this, or the first request with this key is still in progress',
  412: 'The condition in If-Match or If-None-Match does not hold',
  413: 'The body is too large',
  414: 'The URL is too long',
  415: 'The body is not JSON',
  422: 'The Idempotency-Key was used for another request, or stored data is damaged',
  423: 'Another process holds the resource',
  429: 'Too many requests',
  431: 'The headers are too large',
  500: 'An internal error of the server',
  502: 'A service that the server called has failed',
  503: 'Temporal, a control worker, an agent or the store does not answer',
} as const;

const always = [400, 414, 429, 431, 500, 503] as const;
const guarded = [401, 403] as const;
const changing = [404, 409, 413, 415, 422, 423, 502] as const;

/**
 * The idempotency header. It is optional in the document, so that a missing key gets its own error.
 */
const keyHeader = z.looseObject({
  'idempotency-key': z
    .string()
    .regex(/^[\x21-\x7e]{1,200}$/)
    .describe(
      'A new value for each change, and the same value for a retry. Keys are kept for a day.',
    ),
  prefer: z
    .string()
    .exactOptional()
    .describe(
      `"wait=<seconds>" waits up to ${limits.waitSeconds} seconds for the outcome, instead of 2.`,
    ),
});

/** The headers that make a change conditional on the state that it replaces. */
export const conditionalHeaders = keyHeader.extend({
  'if-match': z.string().max(200).exactOptional().describe('ETag of the version to replace'),
  'if-none-match': z
    .string()
    .max(200)
    .exactOptional()
    .describe('"*" only creates, and never replaces'),
});

/** The tags of an `If-Match` header; null if the header is absent. */
export function tagsIn(header: string | undefined): string[] | null {
  return header === undefined ? null : (header.match(/(?:W\/)?"[^"]*"|\*/g) ?? []);
}

/** The tags of an `If-None-Match` header, for which a weak tag equals the strong one. */
export function excludedTagsIn(header: string | undefined): string[] {
  return (tagsIn(header) ?? []).map((tag) => tag.replace(/^W\//, ''));
}

export const eventHeader = z.looseObject({
  'last-event-id': z.string().max(200).exactOptional().describe('Id of the last event received'),
});

const nothing = z.strictObject({});

export function isChange(method: RouteOptions['method']): boolean {
  const methods = Array.isArray(method) ? method : [method];
  return methods.some((one) => one !== 'GET' && one !== 'HEAD');
}

/** The whole schema of a route. */
export function completeSchema(
  schema: FastifySchema,
  route: { readonly method: RouteOptions['method']; readonly role: RouteRole | undefined },
): FastifySchema {
  const statuses = [
    ...always,
    ...(route.role === 'public' ? [] : guarded),
    ...(isChange(route.method) ? changing : schema.params === undefined ? [] : [404 as const]),
  ];
  const problems = Object.fromEntries(statuses.map((status) => [status, problemAnswer(status)]));
  return {
    querystring: nothing,
    ...(isChange(route.method) && { headers: keyHeader }),
    ...(route.role !== 'public' && { security: [{ token: [] }] }),
    ...schema,
    response: { ...problems, ...answersOf(schema.response) },
  };
}

const answerTexts: Readonly<Record<string, string>> = {
  200: 'The requested resource',
  202: 'The request was accepted. The body is its operation, done or in progress, and Location is its URL.',
};

/** Adds a description to each response that has none. */
function answersOf(responses: unknown): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(responses ?? {}).map(([status, answer]: [string, unknown]) => {
      const description = answerTexts[status];
      if (!(answer instanceof z.ZodType) || description === undefined) return [status, answer];
      return [status, { description, content: { 'application/json': { schema: answer } } }];
    }),
  );
}

export function problemAnswer(status: keyof typeof problemTexts) {
  return {
    description: problemTexts[status],
    content: { [problemType]: { schema: problemSchema } },
  };
}
