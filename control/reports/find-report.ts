/** Reads a run's report, for the API and the command. */
import { fail } from '../../core/errors.ts';
import { fleetWorkflowId } from '../../core/ids.ts';
import { subjectText } from '../../core/situation/commands.ts';
import type { FinalReport, ReportSummary } from '../../schemas/http/report.ts';
import { recallRun } from '../runs/recall-run.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { ScheduleRunNote } from './origin-table.ts';
import { totalsOf } from './write-report.ts';

/**
 * @param id null for the newest run, in which case an earlier run's report is never returned
 *   instead
 * @throws `report.unfinished`; `report.not-found`, which names the newest ids
 */
export async function findReport(
  store: ControlStore,
  { workflowId: subject, id: asked }: { readonly workflowId: string; readonly id: string | null },
): Promise<FinalReport> {
  const { reports, origins } = store;
  const { past } = await recallRun(store, { subject, ...(asked !== null && { id: asked }) });
  const id = asked ?? past?.id ?? null;
  const report = await reports.get({ subject, id });
  const unfinished = (run: string): Error =>
    fail('report.unfinished', { id: run, subject: subjectText(subject) });
  // A run that was abandoned and then continued still has its first report.
  const isOpen = past?.endedMs === null && !past.isAbandoned;
  if (isOpen && (report === null || report.outcome === 'abandoned')) throw unfinished(past.id);
  const [kind, fleet = ''] = subject.split('/');
  const unbegun = kind === 'fleet' ? await origins.unbegun({ fleet, id: asked }) : null;
  if (unbegun?.skipReason === null && unbegun.atMs >= (past?.firstStartedMs ?? 0))
    throw unfinished(unbegun.id);
  if (unbegun?.skipReason != null && unbegun.atMs >= (report?.endedMs ?? 0))
    return withOrigin(store, skippedReport(unbegun));
  if (report !== null) return withOrigin(store, report);
  const ids = (await reports.summaries(subject)).map((one) => one.id);
  throw fail('report.not-found', {
    subject: id === null ? subjectText(subject) : `run ${id} of ${subjectText(subject)}`,
    actual:
      ids.length === 0 ? 'the store has none of that name' : `the store has ${ids.join(', ')}`,
  });
}

function skippedReport({ fleet, id, schedule, skipReason, atMs }: ScheduleRunNote): FinalReport {
  return {
    subject: fleetWorkflowId(fleet),
    id,
    schedule,
    outcome: 'skipped',
    reason: skipReason,
    startedMs: atMs,
    endedMs: atMs,
    startedBy: `schedule ${schedule}`,
    approvedBy: [],
    totals: totalsOf([]),
    members: [],
  };
}

/**
 * Adds who has started the run, and why. A short run may end before its trigger has stored those
 * facts.
 */
export async function withOrigin<Report extends ReportSummary>(
  { origins }: ControlStore,
  report: Report,
): Promise<Report> {
  const { subject, id, parent = subject, schedule } = report;
  const trigger = schedule === undefined ? null : await origins.scheduled({ schedule, id });
  const startReason = trigger?.reason ?? (await origins.reason({ subject: parent, id }));
  return {
    ...report,
    startedBy: trigger?.triggeredBy ?? (schedule ? `schedule ${schedule}` : report.startedBy),
    ...(startReason !== null && { startReason }),
  };
}
