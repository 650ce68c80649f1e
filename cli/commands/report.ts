/** `quorumshift report`: through the API, or from this machine's control store. */
import {
  clusterSubject,
  fleetSubject,
  migrationSubject,
  type RunSubject,
} from '../../client/run-names.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail, hasCode } from '../../core/errors.ts';
import { isName, parseReplica } from '../../core/ids.ts';
import type { FinalReport } from '../../schemas/http/report.ts';
import { byApi, type ConnectionOptions } from '../connection/connection.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { reportCsv, reportText } from '../text/report-text.ts';

interface ReportOptions extends ConnectionOptions {
  readonly id?: string;
  readonly cluster?: boolean;
  readonly output: OutputFormat | 'csv';
}

export async function report(name: string, options: ReportOptions): Promise<void> {
  const found = await reportOf(name, options);
  // A script must not see success for a run that never began.
  if (found.outcome === 'skipped') process.exitCode = exitCodes.refused;
  if (options.output === 'csv') process.stdout.write(reportCsv(found));
  else print(options.output, found, () => reportText(found));
}

async function reportOf(name: string, options: ReportOptions): Promise<FinalReport> {
  const { id = null } = options;
  const api = byApi(options);
  if (name.includes('/')) {
    const run = { replica: parseReplica(name), migrationId: id };
    return api?.migrations.report(run) ?? stored(migrationSubject(run), options);
  }
  if (!isName(name))
    throw fail('usage.invalid', { reason: `"${name}" is not the name of a fleet or a cluster` });
  const run = { fleet: name, cluster: name, rolloutId: id };
  const ofCluster = (): Promise<FinalReport> =>
    api?.clusters.report(run) ?? stored(clusterSubject(run), options);
  if (options.cluster === true) return ofCluster();
  try {
    return await (api?.fleets.report(run) ?? stored(fleetSubject(run), options));
  } catch (error) {
    if (!hasCode(error, 'report.not-found')) throw error;
    return ofCluster().catch((other: unknown) => {
      if (!hasCode(other, 'report.not-found')) throw other;
      const actual = `as a fleet, ${error.details['actual']}; as a cluster, ${other.details['actual']}`;
      throw fail('report.not-found', { subject: id ? `run ${id} of ${name}` : name, actual });
    });
  }
}

async function stored(subject: RunSubject, options: ReportOptions): Promise<FinalReport> {
  const { withControlStore } = await import('../options/control-store-options.ts');
  const { findReport } = await import('../../control/reports/find-report.ts');
  return withControlStore(options, { create: false }, (store) => findReport(store, subject));
}
