/** A run's report, for people and for spreadsheets. */
import { stringify } from 'csv-stringify/sync';
import pc from 'picocolors';

import { momentText } from '../../core/migration/freezes.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { answerText, countsText, momentTexts, passText } from '../../core/view/gate-view.ts';
import {
  endedHeadline,
  figureNames,
  figureTexts,
  sizesText,
  starterText,
  totalsText,
} from '../../core/view/report-view.ts';
import type { FinalReport, ReportedMember } from '../../schemas/http/report.ts';
import { oneLine } from './output.ts';
import { textTable } from './text-table.ts';
import { headlineText } from './view-text.ts';
import { standingText } from '../../core/situation/sentences.ts';

const proofLetters = 12;

export function reportText(report: FinalReport): string {
  const { subject, id, parent, schedule, reason, startedMs, startedBy, approvedBy, totals } =
    report;
  const starter = starterText({ startedBy: startedBy ?? '?', schedule });
  const facts = {
    reason,
    started: startedMs === null ? null : `${momentText(startedMs)} by ${starter}`,
    because: report.startReason ?? null,
    'part of': parent === undefined ? null : subjectText(parent),
    approved: approvedBy.length === 0 ? null : `by ${approvedBy.join(', ')}`,
    ended: momentText(report.endedMs),
    total: totalsText(totals),
    size: sizesText(totals),
  };
  const head = ['member', 'machine', 'outcome', ...figureNames, 'proof', 'reason'];
  const rows = report.members.map((one) => [
    `${one.cluster}/${one.member}`,
    one.host,
    one.outcome,
    ...figureTexts(one),
    one.proof?.slice(0, proofLetters) ?? '-',
    oneLine(one.reason ?? ''),
  ]);
  return [
    `${pc.bold(subjectText(subject))}  ${id}  ${headlineText(endedHeadline(report))}`,
    ...Object.entries(facts).flatMap(([name, value]) =>
      value === null ? [] : `${name.padEnd(8)} ${oneLine(value)}`,
    ),
    ...(report.decided ?? []).map((one) => `decided  ${oneLine(standingText(one, subject))}`),
    ...(report.gates ?? []).map(
      (one) =>
        `gate     ${one.gate} ${momentTexts[one.moment]}: ${countsText(one)}; last ${oneLine(answerText(one))}`,
    ),
    ...(report.passedGates ?? []).map((one) => `gate     ${oneLine(passText(one))}`),
    ...(rows.length === 0 ? [] : ['', textTable([head, ...rows])]),
  ].join('\n');
}

const memberColumns: readonly (keyof ReportedMember)[] = [
  'cluster',
  'member',
  'host',
  'outcome',
  'bytesBefore',
  'bytesAfter',
  'freedBytes',
  'downtimeMs',
  'proof',
  'reason',
  'noWrites',
];

/**
 * Formats a report as CSV. Each row repeats the run's fields, so that the files of several runs can
 * be joined.
 */
export function reportCsv(report: FinalReport): string {
  const { subject, id, outcome, startedBy, approvedBy, endedMs } = report;
  const run = {
    run: subject,
    runId: id,
    runOutcome: outcome,
    endedAt: new Date(endedMs).toISOString(),
    startedBy,
    approvedBy: approvedBy.join('; '),
  };
  return stringify(
    report.members.map((member) => ({ ...run, ...member })),
    {
      header: true,
      columns: [...Object.keys(run), ...memberColumns],
      // Excel reads UTF-8 only after a byte-order mark, and would evaluate a text such as "=1+1".
      bom: true,
      escape_formulas: true,
      quoted_string: true,
      cast: { string: (text) => oneLine(text).trim() },
    },
  );
}
