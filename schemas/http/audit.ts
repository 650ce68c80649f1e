/** The audit log, as the HTTP API shows it. */
import { z } from 'zod';

import { cursorSchema, limitSchema, pageOf } from './paging.ts';

const text = z.string().min(1).max(256);
const moment = z.iso.datetime();

const filters = {
  by: text.exactOptional().describe('the name of a token or of a proxy’s user, or a whole `by`'),
  action: text.exactOptional(),
  /** Includes the subjects below it: `cluster/kv`; `replica/kv` includes its members. */
  subject: text.exactOptional(),
  since: moment.exactOptional().describe('only lines written at or after this time'),
  until: moment.exactOptional().describe('only lines written before this time'),
};

export const auditFilterSchema = z.strictObject({
  ...filters,
  limit: limitSchema,
  cursor: cursorSchema,
});

export const auditEntrySchema = z
  .object({
    seq: z.number().int().min(1),
    id: z.string(),
    at: z.string(),
    by: z.string(),
    role: z.string().nullable().describe('role of the token; null for workflows and commands'),
    action: z.string(),
    subject: z.string(),
    reason: z.string(),
    digests: z.array(z.string()),
    outcome: z.string().nullable().describe('set in a line that records how an operation ended'),
    previous: z.string(),
    hash: z.string(),
  })
  .meta({ id: 'AuditLine' });

export const auditPageSchema = pageOf(auditEntrySchema).meta({ id: 'AuditPage' });

export const auditVerificationSchema = z
  .object({
    whole: z.boolean(),
    /** The number of lines that form an unbroken chain from the first. */
    lines: z.number().int(),
    /**
     * The hash of the last of these lines. Keep it elsewhere to prove later that nothing was
     * rewritten.
     */
    hash: z.string(),
    /** Every line that does not follow the one before it; null if the log is complete. */
    problem: z.string().nullable(),
    explained: z
      .array(z.object({ line: z.number().int(), reason: z.string() }))
      .describe(
        'lines that are intact although their hash does not match their content, with the reason',
      ),
    restores: z
      .array(z.object({ line: z.number().int(), reason: z.string() }))
      .describe(
        'lines that record a restore of the store; lines written after its backup are lost',
      ),
  })
  .meta({ id: 'AuditVerification' });
