/** `quorumshift start`: begins a migration, or finds the one with the same id. */
import {
  migrationInput as completeMigration,
  type MigrationRequest,
} from '../../client/migration-request.ts';
import { fail } from '../../core/errors.ts';
import { parseReplica, replicaText, type ReplicaName } from '../../core/ids.ts';
import { migrationDefaults } from '../../core/migration/migration-defaults.ts';
import { isStanding, type Override } from '../../core/migration/overrides.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { withMigrations, type ConnectionOptions } from '../connection/connection.ts';
import { identity } from '../connection/identity.ts';
import { storeOf } from '../connection/machine-record.ts';
import { instanceUris, sideOptions, type SideOptions } from '../options/instance-options.ts';
import { defaultHostSocket, print, type OutputFormat } from '../text/output.ts';
import { forOutput } from '../watch/fit-lines.ts';
import type { WatchOptions } from '../watch/watch.ts';
import { watchReplica } from './status.ts';
import { writeLine } from '../text/terminal-text.ts';

export interface StartOptions extends ConnectionOptions, SideOptions, WatchOptions {
  readonly wait?: boolean;
  readonly source?: string;
  readonly target?: string;
  readonly host: string;
  readonly id?: string;
  readonly approval: 'none' | 'manual';
  readonly soak: number;
  readonly finalize: 'manual' | 'auto';
  readonly mode?: 'live' | 'stopped';
  readonly binary?: boolean;
  readonly compact?: boolean;
  readonly stateDir: string;
  readonly probeEvery: number;
  readonly probeFailures: number;
  readonly appendP99?: number;
  readonly proofMaxAge?: number;
  readonly validateEvery: number;
  readonly deleteSource?: boolean;
  readonly rescue?: boolean;
  readonly undoFailedStart?: boolean;
  readonly smallGroup?: boolean;
  readonly gateBefore?: string[];
  readonly gateSoak?: string[];
  readonly gateFinalize?: string[];
  readonly allow?: Override[];
  readonly throttle?: number | false;
  readonly standalone?: boolean;
  readonly note?: string;
  readonly group?: string;
  readonly output: OutputFormat;
}

export async function start(replica: string, options: StartOptions): Promise<void> {
  const input = await migrationInput(replica, options);
  const started = await withMigrations(options, async (client) => {
    const found = await client.start(input);
    const missing = found.fresh ? await client.missingAgent?.(input.host) : null;
    if (missing != null && options.output === 'text') warnOfMissingAgent(replica, missing);
    return found;
  });
  print(options.output, { t: 'started', ...started }, () =>
    [
      `${started.fresh ? 'started' : 'already started'}: migration ${started.migrationId} of ${replica}`,
      ...(options.wait === true ? [] : [`watch it: quorumshift status -w ${replica}`]),
    ].join('\n'),
  );
  if (options.wait !== true) return;
  const watching = { ...options, socket: defaultHostSocket, sinceStart: true };
  await withMigrations(options, (client) => watchReplica(client, started, watching));
}

function warnOfMissingAgent(replica: string, missing: string): void {
  const otherwise = `If the name is wrong, run "quorumshift abandon ${replica}" and start again.`;
  const text = `warning  ${missing}. The migration waits for that agent. ${otherwise}`;
  writeLine(forOutput(text, process.stderr), process.stderr);
}

/** @throws `usage.invalid`, `uri.*`, `record.corrupt` */
export async function migrationInput(
  replicaArgument: string,
  options: StartOptions,
): Promise<MigrationInput & Pick<MigrationRequest, 'safeguards' | 'gates'>> {
  const replica = parseReplica(replicaArgument);
  const request: MigrationRequest = {
    ...(options.id !== undefined && { migrationId: options.id }),
    replica,
    host: options.host,
    ...(await sidesOf(replica, options)),
    policy: {
      approval: options.approval,
      soakSeconds: options.soak,
      finalize: options.finalize,
      probeEverySeconds: options.probeEvery === 0 ? null : options.probeEvery,
      probeFailures: options.probeFailures === 0 ? null : options.probeFailures,
      appendP99Ms: options.appendP99 ?? null,
      proofMaxAgeSeconds: options.proofMaxAge ?? null,
      validateEverySeconds: options.validateEvery === 0 ? null : options.validateEvery,
      deleteSource: options.deleteSource ?? migrationDefaults.deleteSource,
      ...(options.allow && { allow: options.allow.filter(isStanding) }),
      ...(options.compact === true && { compact: true }),
      bytesPerSecond: options.throttle || null,
    },
    mode: options.binary === true ? 'binary' : (options.mode ?? null),
    standalone: options.standalone === true ? { note: options.note ?? '' } : null,
  };
  const safeguards = {
    ...(options.rescue === false && { rescue: false }),
    ...(options.undoFailedStart === false && { undoFailedStart: false }),
    ...(options.smallGroup === true && { smallGroup: true }),
  };
  const gates = {
    ...(options.gateBefore && { beforeMember: options.gateBefore }),
    ...(options.gateSoak && { soak: options.gateSoak }),
    ...(options.gateFinalize && { beforeFinalize: options.gateFinalize }),
  };
  const input = {
    ...completeMigration(request, identity()),
    ...(Object.keys(gates).length > 0 && { gates }),
  };
  return Object.keys(safeguards).length === 0 ? input : { ...input, safeguards };
}

interface Sides {
  readonly source: InstanceUris;
  readonly target: InstanceUris;
}

async function sidesOf(replica: ReplicaName, options: StartOptions): Promise<Sides> {
  const hasTarget =
    options.target !== undefined || Object.keys(sideOptions(options, 'target')).length > 0;
  if (options.binary !== true) {
    const source = sideOf(options, 'source');
    const isOwnTarget = options.compact === true && !hasTarget;
    return { source, target: isOwnTarget ? source : sideOf(options, 'target') };
  }
  if (options.compact === true) {
    throw fail('usage.invalid', { reason: '--binary moves no storage: it takes no --compact' });
  }
  if (hasTarget) {
    throw fail('usage.invalid', { reason: '--binary moves no storage: it takes no target' });
  }
  if (options.mode !== undefined) {
    throw fail('usage.invalid', { reason: '--binary takes no --mode' });
  }
  const isGiven =
    options.source !== undefined || Object.keys(sideOptions(options, 'source')).length > 0;
  const source = isGiven ? sideOf(options, 'source') : await recordedPrimary(replica, options);
  return { source, target: source };
}

function sideOf(options: StartOptions, side: 'source' | 'target'): InstanceUris {
  return instanceUris(controlPlaneFamilies, options[side], {
    side,
    ...(options.group !== undefined && { group: options.group }),
    ...sideOptions(options, side),
  });
}

/** The replica's location according to this machine's record. */
async function recordedPrimary(
  replica: ReplicaName,
  { stateDir }: StartOptions,
): Promise<InstanceUris> {
  const store = storeOf(replica, stateDir);
  const record = await store.read();
  if (record !== null) return record.primary.uris;
  const { record: path } = store.directory;
  throw fail('usage.invalid', {
    reason: `--source is required, because there is no record of ${replicaText(replica)} at ${path}`,
  });
}
