/** The report that the control store keeps of a run that has ended (OPS-27). */
import { z } from 'zod';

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
    proof: text.describe('the digest of the proof of its last cutover'),
  })
  .meta({ id: 'ReportedMember', description: 'a figure is null if it was not measured' });

export const reportTotalsSchema = z
  .object({
    members: z.number(),
    finalized: z.number(),
    bytesBefore: amount,
    bytesAfter: amount,
    freedBytes: amount,
    longestDowntimeMs: amount,
  })
  .meta({ id: 'ReportTotals', description: 'a figure is null if no member has it' });

export const reportSummarySchema = z.object({
  subject: z.string().describe('fleet/<name>, cluster/<name> or replica/<cluster>/<member>'),
  id: z.string(),
  outcome: z.string(),
  reason: text,
  startedMs: time.nullable(),
  endedMs: time,
  startedBy: text,
  approvedBy: z.array(z.string()).describe('empty if its start counted as the approval'),
  totals: reportTotalsSchema,
});

export const finalReportSchema = z
  .object({ ...reportSummarySchema.shape, members: z.array(reportedMemberSchema) })
  .meta({ id: 'FinalReport' });

export type FinalReport = z.infer<typeof finalReportSchema>;
export type ReportedMember = z.infer<typeof reportedMemberSchema>;
export type ReportSummary = z.infer<typeof reportSummarySchema>;
export type ReportTotals = z.infer<typeof reportTotalsSchema>;
