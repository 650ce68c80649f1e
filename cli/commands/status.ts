/** `quorumshift status`: shows the status of a replica's migration, once or until it ends. */
import type { MigrationReport, Migrations } from '../../client/migrations.ts';
import { migrationSubject, type MigrationRun } from '../../client/run-names.ts';
import { parseReplica, type ReplicaName } from '../../core/ids.ts';
import { readHolder, type Holder } from '../../storage/binding/record/holder-file.ts';
import { withMigrations, type ConnectionOptions } from '../connection/connection.ts';
import {
  configuredPlaces,
  localRecord,
  lookAtMachine,
  storeOf,
  withoutDeletedCopies,
  type MachinePlaces,
} from '../connection/machine-record.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { localText, withProcessText } from '../text/record-text.ts';
import { reportText, type MergedReport } from '../text/status-text.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { watchToEnd, type WatchOptions } from '../watch/watch.ts';
import { watchedReplica } from '../watch/watched-replica.ts';

interface StatusOptions extends ConnectionOptions, WatchOptions, MachinePlaces {
  readonly output: OutputFormat;
  readonly watch?: boolean;
  readonly local?: boolean;
  /** The agent's configuration, which names both paths. */
  readonly config?: string;
}

/** The polling interval of a watched status. */
const watchIntervalMs = 1_000;

export async function status(text: string, given: StatusOptions): Promise<void> {
  const replica = parseReplica(text);
  const options = { ...given, ...(await configuredPlaces(given.config)) };
  if (options.local === true) return localStatus(replica, options);
  if (options.watch === true) {
    return withMigrations(options, (client) => watchReplica(client, replica, options));
  }
  const reported = await withMigrations(options, (client) => client.status(replica));
  const report = await merged(reported, options);
  print(options.output, report, () => forOutput(reportText(report, options)));
}

async function localStatus(replica: ReplicaName, options: StatusOptions): Promise<void> {
  const { stateDir, output } = options;
  const holder = await withoutRecord(replica, stateDir);
  if (holder !== null) {
    print(output, { replica, holder }, () => withProcessText(replica, holder));
    return;
  }
  const record = await localRecord(replica, stateDir);
  const { served, notes } = await lookAtMachine(replica, options);
  const shown = await withoutDeletedCopies(record);
  print(output, { ...record, served, ...notes }, () =>
    forOutput(localText(shown, { ...options, served, notes })),
  );
}

/** For a replica that only its process has ever owned. The storage host has no record of it yet. */
async function withoutRecord(replica: ReplicaName, stateDir: string): Promise<Holder | null> {
  const store = storeOf(replica, stateDir);
  if ((await store.read()) !== null) return null;
  const holder = await readHolder(store.files, store.directory.holder);
  return holder?.by === 'process' ? holder : null;
}

export function watchReplica(
  client: Migrations,
  replica: MigrationRun,
  options: WatchOptions & MachinePlaces & { readonly sinceStart?: boolean },
): Promise<void> {
  return watchToEnd(
    {
      name: migrationSubject(replica).text,
      reports: async function* (signal) {
        const seen = client.watch(replica, { intervalMs: watchIntervalMs, signal });
        for await (const report of seen) yield merged(report, options);
      },
      look: watchedReplica,
      toText: (report) => reportText(report, options),
    },
    options,
  );
}

/** Adds the binding record, if it is stored on this machine. */
async function merged(report: MigrationReport, places: MachinePlaces): Promise<MergedReport> {
  return { ...report, machine: await lookAtMachine(report.replica, places) };
}
