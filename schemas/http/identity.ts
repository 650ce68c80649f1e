/** The caller, as the HTTP API shows it. */
import { z } from 'zod';

import { roles } from '../../core/roles.ts';

export const identityQuerySchema = z.strictObject({
  subject: z
    .string()
    .regex(/^[\w.-]{1,64}(\/[\w.-]{1,64})?$/, 'must be <cluster> or <cluster>/<member>')
    .exactOptional()
    .describe('`<cluster>` or `<cluster>/<member>`, to get `permitted`'),
});

const grantSchema = z
  .object({
    role: z.enum(roles),
    labels: z
      .record(z.string(), z.string())
      .nullable()
      .describe('it may change only clusters with all of these labels; null if it is unlimited'),
  })
  .meta({ id: 'Grant' });

export const identitySchema = z
  .object({
    name: z.string(),
    role: z.enum(roles).describe('the highest role of any grant'),
    authentication: z
      .enum(['token', 'proxy', 'none'])
      .describe('how the request was authenticated'),
    grants: z.array(grantSchema).exactOptional().describe('absent if no grant is limited'),
    warning: z.string().exactOptional().describe('why a header of the proxy grants nothing'),
    permitted: z
      .array(z.string())
      .exactOptional()
      .describe('the requests, such as `pause`, that the caller may send to the run of `subject`'),
  })
  .meta({ id: 'Identity' });
