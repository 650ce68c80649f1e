/** The commands and URLs that the control plane calls: for notifications, and as gates. */
import { z } from 'zod';

import { gateVerdicts, longestGateSeconds } from '../core/gates/gates.ts';
import { templateProblem } from '../core/gates/query-template.ts';

export const headerName = z
  .string()
  .regex(/^[A-Za-z0-9-]{1,64}$/, 'must be the name of a header')
  .toLowerCase();

const url = z.url({ protocol: /^https?$/ });
const exec = z.array(z.string().min(1)).min(1);

const headers = z
  .record(headerName, z.string().regex(/^[\x20-\x7e]*$/, 'must be one line of ASCII'))
  .optional()
  .describe('Headers of each request, such as authorization.');

const secretFile = z
  .string()
  .startsWith('/')
  .optional()
  .describe('A file with the secret by which each request is signed (Standard Webhooks).');

const seconds = (most: number) => z.number().int().min(1).max(most).default(10);

const timeoutSeconds = seconds(60).describe(
  'A notification that is not acknowledged in this time is sent again later.',
);

export const notifySchema = z.union([
  z.strictObject({
    exec: exec.describe(
      'Program and arguments, without a shell. It receives the notification as JSON on standard input, and acknowledges it with exit code 0.',
    ),
    timeoutSeconds,
    showOutput: z
      .boolean()
      .exactOptional()
      .describe('The log quotes the end of standard error, which must then hold no secret.'),
  }),
  z.strictObject({
    webhook: url.describe(
      'Receives the notification as JSON by POST, and acknowledges it with any 2xx status. Redirects are not followed.',
    ),
    headers,
    secretFile,
    timeoutSeconds,
  }),
]);

const gateTimeout = seconds(longestGateSeconds).describe('After this time, the answer is unknown.');

const queryGateSchema = z
  .strictObject({
    prometheus: url.describe('The server’s address, without /api/v1/query.'),
    query: z
      .string()
      .min(1)
      .superRefine((query, context) => {
        const message = templateProblem(query);
        if (message !== null) context.addIssue({ code: 'custom', message });
      })
      .describe('PromQL. Its strings may contain placeholders such as {{cluster}}.'),
    max: z.number().exactOptional().describe('The gate fails if a series is above this value.'),
    min: z.number().exactOptional().describe('The gate fails if a series is below this value.'),
    empty: z.enum(gateVerdicts).default('unknown').describe('The answer for an empty result.'),
    headers,
    timeoutSeconds: gateTimeout,
  })
  .refine(({ min, max }) => (min ?? max) !== undefined, {
    path: ['max'],
    message: 'is missing: a query needs "max" or "min" as its threshold',
  })
  .refine(({ min = -Infinity, max = Infinity }) => min <= max, {
    path: ['min'],
    message: 'is above "max", so the gate could never pass',
  });

export const gateSchema = z.union([
  queryGateSchema,
  z.strictObject({
    webhook: url.describe('Receives the question as JSON by POST. 2xx passes, and 412 fails.'),
    headers,
    secretFile,
    timeoutSeconds: gateTimeout,
  }),
  z.strictObject({
    exec: exec.describe('Program and arguments, without a shell. Exit code 0 passes, and 1 fails.'),
    timeoutSeconds: gateTimeout,
    showOutput: z
      .boolean()
      .exactOptional()
      .describe('Statuses quote the end of standard error, which must then hold no secret.'),
  }),
]);

export type NotifyConfig = z.infer<typeof notifySchema>;
export type GateConfig = z.infer<typeof gateSchema>;
export type QueryGate = z.infer<typeof queryGateSchema>;
