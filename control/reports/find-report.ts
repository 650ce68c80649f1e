/** Reads a run's report, for the API and the command. */
import { fail } from '../../core/errors.ts';
import { subjectText } from '../../core/situation/commands.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import type { ControlStore } from '../store/control-store.ts';

/** @param id null for the newest run @throws `report.not-found`, which names the newest ids */
export async function findReport(
  { reports }: ControlStore,
  { workflowId: subject, id }: { readonly workflowId: string; readonly id: string | null },
): Promise<FinalReport> {
  const report = await reports.get({ subject, id });
  if (report !== null) return report;
  const ids = (await reports.summaries(subject)).map((one) => one.id);
  throw fail('report.not-found', {
    subject: id === null ? subjectText(subject) : `run ${id} of ${subjectText(subject)}`,
    actual:
      ids.length === 0 ? 'the store has none of that name' : `the store has ${ids.join(', ')}`,
  });
}
