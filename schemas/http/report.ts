/** The report that the control store keeps of a run that has ended (OPS-27). */
import { z } from 'zod';

import { standingSchema } from '../decision.ts';
import { gateFields } from '../gates.ts';

const time = z.number().describe('milliseconds since 1970');
const text = z.string().nullable();
const amount = z.number().nullable();

const reportedMemberSchema = z
  .object({
    cluster: z.string(),
    member: z.string(),
    host: z.string(),
    outcome: z
      .string()
      .describe('finalized, unchanged, rolled-back, skipped, failed, open, or that of its run'),
    reason: text.describe('why it failed, was skipped or was left unchanged'),
    bytesBefore: amount.describe('the disk space of its old storage at the cutover'),
    bytesAfter: amount.describe('that of its new storage'),
    freedBytes: amount.describe('0 if the old storage was kept, or the new one is larger'),
    downtimeMs: amount.describe('of all its attempts; 0 for a live migration'),
    noWrites: z
      .enum(['quorum', 'election'])
      .describe('its stop cost the cluster its quorum, or its leader until an election')
      .exactOptional(),
    proof: text.describe('the digest of the proof of its last cutover'),
  })
  .meta({ id: 'ReportedMember', description: 'a figure is null if it was not measured' });

export const reportTotalsSchema = z
  .object({
    members: z.number(),
    finalized: z.number(),
    unchanged: z.number().describe('members that needed no migration').exactOptional(),
    bytesBefore: amount,
    bytesAfter: amount,
    freedBytes: amount,
    longestDowntimeMs: amount,
  })
  .meta({ id: 'ReportTotals', description: 'a figure is null if no member has it' });

export const reportSummarySchema = z.object({
  subject: z.string().describe('fleet/<name>, cluster/<name> or replica/<cluster>/<member>'),
  id: z.string(),
  parent: z
    .string()
    .describe('the subject of its fleet, whose run has the same id')
    .exactOptional(),
  schedule: z.string().describe('the schedule that has started it or its fleet').exactOptional(),
  isCompaction: z.boolean().describe('of a cluster').exactOptional(),
  outcome: z.string().describe('skipped if a schedule’s run has not begun its rollout'),
  reason: text,
  startedMs: time.nullable(),
  endedMs: time,
  startedBy: text,
  startReason: z.string().describe('given with its start or its trigger').exactOptional(),
  approvedBy: z.array(z.string()).describe('empty if its start counted as the approval'),
  decided: z
    .array(standingSchema)
    .describe('the rollbacks, skips and abandons that stood at its end')
    .exactOptional(),
  totals: reportTotalsSchema,
  ...gateFields,
});

export const finalReportSchema = z
  .object({ ...reportSummarySchema.shape, members: z.array(reportedMemberSchema) })
  .meta({ id: 'FinalReport' });

export const reportFilterSchema = z.strictObject({
  limit: z.coerce.number().int().min(1).max(1000).default(100),
});

export const reportListSchema = z
  .object({ items: z.array(reportSummarySchema).describe('the last to end comes first') })
  .meta({ id: 'ReportList' });

export type FinalReport = z.infer<typeof finalReportSchema>;
export type ReportedMember = z.infer<typeof reportedMemberSchema>;
export type ReportSummary = z.infer<typeof reportSummarySchema>;
export type ReportTotals = z.infer<typeof reportTotalsSchema>;
