/** The text of a machine's own record, and of what its storage host reports. */
import { resolve } from 'node:path';

import pc from 'picocolors';

import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { noteTexts, type MachineNotes } from '../../core/migration/machine-notes.ts';
import {
  phaseDescription,
  type Direction,
  type MigrationMode,
  type Phase,
} from '../../core/phases.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { printedWord } from '../../core/text/shell-word.ts';
import type { ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import type { BindingRecord, LeftAside } from '../../schemas/binding-record.ts';
import { heldTag, type Holder } from '../../storage/binding/record/holder-file.ts';
import { launcherConfig } from '../migrate/text/advice.ts';
import { defaultHostSocket, defaultStateDir, oneLine } from './output.ts';
import { recoverCommand } from './request-text.ts';
import type { TextOptions } from './view-text.ts';

/** The paths that a status has used, which the commands that it prints must repeat. */
export interface GivenPaths {
  /** The agent's configuration. */
  readonly config?: string | undefined;
  readonly stateDir?: string;
  readonly socket?: string;
}

/** Empty for the default. */
function pathOption(option: string, usual: string, path = usual): string {
  return path === usual ? '' : ` ${option} ${printedWord(resolve(path))}`;
}

function asideLines(leftAside: readonly LeftAside[]): string[] {
  return leftAside.map(({ uris, tag, why }) => `aside    ${instanceText(uris)} ${tag}: ${why}`);
}

const whileItStands = {
  live: {
    leave: 'the storage host serves it, and no write is lost',
    never: 'move or remove its instances, or use "replica" commands on it during the migration',
  },
  stopped: {
    leave: 'no node can open a fenced path, and no write is lost',
    never: 'move or remove fence files, or start the replica by hand while it is fenced',
  },
  binary: {
    leave: 'its storage is not moved; its group runs without it while it is stopped',
    never: 'replace its program or start the replica by hand during the migration',
  },
} as const satisfies Record<MigrationMode, object>;

/** A status from the machine's record, without Temporal. */
export function localText(
  record: BindingRecord,
  options: TextOptions &
    GivenPaths & {
      readonly served: ReplicaStatus | null;
      readonly notes?: MachineNotes | undefined;
    },
): string {
  const { served, notes } = options;
  return [
    ...recordLines(record, served, options),
    ...noteLines(record.replica, notes),
    ...adviceLines(record, options),
  ].join('\n');
}

export function noteLines(replica: ReplicaName, notes: MachineNotes = {}): string[] {
  const texts = noteTexts(replicaText(replica), notes);
  return texts.map((text) => `${pc.yellow('note')}     ${oneLine(text)}`);
}

export function recordLines(
  record: BindingRecord,
  served: ReplicaStatus | null,
  { verbose = false, socket }: TextOptions & GivenPaths = {},
): string[] {
  const { migration, primary, lastEnded, generation, revision } = record;
  const name = replicaText(record.replica);
  const lines = [
    `${pc.bold(name)}${verbose ? `  generation ${generation}, revision ${revision}` : ''}`,
    `primary  ${placeText(instanceText(primary.uris), primary.parkedTag)}`,
    ...servedLines(served),
  ];
  if (primary.parkedTag === heldTag) lines.push(...heldLines(name, served, socket));
  if (migration === null) {
    lines.push('no migration owns it: it is safe to start a new one');
    if (lastEnded !== null) {
      lines.push(`last     migration ${lastEnded.id}: ${lastEnded.result}, ${lastEnded.at}`);
      lines.push(...asideLines(lastEnded.leftAside));
    }
    return lines;
  }
  const { phase, direction, rollback, input, proof } = migration;
  const token = verbose ? `, token ${record.lease}.${record.token.step}` : '';
  lines.push(`owner    migration ${migration.id}${token}`);
  lines.push(`phase    ${phaseText(phase, direction)}`);
  lines.push(`from     ${instanceText(input.source)}`, `to       ${instanceText(input.target)}`);
  if (migration.vaultDb !== undefined) lines.push(`with     ${migration.vaultDb}`);
  if (direction === 'back') lines.push('         rolling back into a new instance at the source');
  if (rollback !== null)
    lines.push(`rollback decided by ${rollback.by}: ${oneLine(rollback.reason)}`);
  if (proof !== null) lines.push(`proof    ${proof.digest} (${proof.file})`);
  return [...lines, ...asideLines(migration.leftAside)];
}

/**
 * For a replica that its process has handed over to the storage host, and cannot open by itself.
 */
function heldLines(name: string, served: ReplicaStatus | null, socket?: string): string[] {
  const option = pathOption('--socket', defaultHostSocket, socket);
  const away = served === null ? ', which does not answer' : '';
  return [
    `holder   the storage host owns it${away}; its process writes through the storage host`,
    ...(served === null ? [`${pc.bold('safe:')} restart the storage host: quorumshift host`] : []),
    `${pc.bold('safe:')} quorumshift replica release ${name}${option}  (hands it back permanently, unless it has a mirror)`,
    `${pc.bold('never:')} remove the files at its paths, or move the data beside them`,
  ];
}

export function withProcessText(replica: ReplicaName, { uris }: Holder): string {
  return [
    `${pc.bold(replicaText(replica))}  its process owns it, at ${instanceText(uris)}`,
    'it has never been migrated: it is safe to start a migration',
  ].join('\n');
}

/** What is safe to do while a migration owns the replica, and what never to do. */
function adviceLines(
  { replica, migration }: BindingRecord,
  { config, stateDir }: GivenPaths,
): string[] {
  if (migration === null) return [];
  const name = replicaText(replica);
  const { leave, never } = whileItStands[migration.mode];
  const option = pathOption('--state-dir', defaultStateDir(), stateDir);
  const line = (command: string, note: string): string => `${command}${option}  (${note})`;
  // `recover` takes the directory only from the agent's configuration.
  const hint =
    option !== '' && config === undefined ? ', with the --config of that directory’s agent' : '';
  const [resume, rollback, alone] =
    launcherConfig() === undefined
      ? [
          line(`quorumshift resume ${name} --from-record`, 'if no workflow runs; needs Temporal'),
          line(`quorumshift rollback ${name} --from-record`, 'the same, to roll back'),
          `without Temporal${hint}`,
        ]
      : [
          'run your "migrate" command again, where you began it',
          'add --rollback to that command, to roll back all servers',
          'only this server',
        ];
  const safe = [
    `leave it as it is: ${leave}`,
    resume,
    ...(migration.rollback === null ? [rollback] : []),
    `${recoverCommand(replica, config)}  (${alone}; it first shows what it would do)`,
  ];
  return [
    ...safe.map((advice) => `${pc.bold('safe:')} ${advice}`),
    `${pc.bold('never:')} ${never}`,
  ];
}

/**
 * The storage host's measurements. In the soak of a live migration, they show how the target
 * performs.
 */
export function servedLines(served: ReplicaStatus | null): string[] {
  if (served === null) return [];
  const { refusal, withProcess, mirror, stage, former, firstIndex, lastIndex, term } = served;
  if (withProcess) return [`host     ${refusal}`];
  if (refusal !== '') return [`${pc.red('host')}     it is not served: ${refusal}`];
  const range = `entries ${firstIndex}..${lastIndex}, term ${term}`;
  const lines = [
    `host     ${range}; append p50 ${msText(served.appendP50Ms)}, p99 ${msText(served.appendP99Ms)}`,
  ];
  if (mirror !== undefined) {
    const lag = `; p99 ${msText(served.mirrorLagP99Ms)} longer than the primary`;
    lines.push(`mirror   ${mirror.logUri}, ${stage}${stage === 'dual' ? lag : ''}`);
  }
  if (former !== undefined) {
    const lost = former.wasPrimary ? ' (rollback target lost)' : '';
    lines.push(`${pc.yellow('left')}     ${former.logUri}${lost}: ${former.why}`);
  }
  return lines;
}

export function msText(ms: number): string {
  return `${ms.toFixed(1)} ms`;
}

/** The phase's name and description. Some descriptions equal the name, or begin with it. */
export function phaseText(phase: Phase, direction?: Direction): string {
  const says = phaseDescription(phase, direction);
  return says === phase || says.startsWith(`${phase}: `) ? says : `${phase}: ${says}`;
}

export function placeText(place: string, parkedTag: string | null): string {
  return parkedTag === null ? `${place} (at its path)` : `${place} (parked under ${parkedTag})`;
}
