/** What a machine's record adds to the view of its migration. The record takes precedence. */
import { instanceAt } from '../text/instance-text.ts';
import type { ReplicaReport } from './replica-view.ts';

interface ReportedRecord {
  readonly primary: { readonly uris: { readonly log: string }; readonly parkedTag: string | null };
  readonly migration: { readonly id: string; readonly phase: string } | null;
  readonly lastEnded: { readonly id: string } | null;
}

interface Primary {
  readonly log: string;
  readonly parkedTag: string | null;
}

type Report = ReplicaReport & {
  readonly migrationId: string | null;
  readonly status: { readonly view: { readonly primary: Primary } | null } | null;
};

/** The replica may be being migrated on another machine, of which this record knows nothing. */
export function isRecordOf({ migrationId }: Report, record: ReportedRecord): boolean {
  return (record.migration ?? record.lastEnded)?.id === migrationId;
}

export function isRecordAhead({ status }: Report, { migration }: ReportedRecord): boolean {
  return status?.outcome === null && status.phase !== migration?.phase;
}

/** The workflow does not learn of a promotion before its next step. Null before the first step. */
export function primaryOf(
  report: Report,
  record: ReportedRecord | null,
): { readonly place: string; readonly parkedTag: string | null } | null {
  const { status } = report;
  if (status?.view == null || status.phase === null) return null;
  const recorded = record !== null && isRecordOf(report, record) ? record.primary : null;
  const { log, parkedTag } = recorded ? { ...recorded.uris, ...recorded } : status.view.primary;
  return { place: instanceAt(log, [status.input.source, status.input.target]), parkedTag };
}

/** After a run has ended, says that its machine's migration has not; null if it has. */
export function unfinishedOf(
  { run, status }: Report,
  record: ReportedRecord | null,
): string | null {
  if (run === 'running') return null;
  if (record?.migration != null) {
    const { id, phase } = record.migration;
    return `its machine still has migration ${id} open, in phase ${phase}`;
  }
  const isLeft = status?.outcome === 'abandoned' || status?.outcome === 'superseded';
  const isUnknown = isLeft && record === null && status.phase !== 'ended';
  return isUnknown ? 'its machine may still have it open' : null;
}
