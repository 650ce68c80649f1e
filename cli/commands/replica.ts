/** `quorumshift replica …`: replicas that this machine's storage host serves, and their mirrors. */

import { fencedDirectoryAdvice } from '../../core/migration/live-remedies.ts';
import type { Progress, ReplicaStatus } from '../../host/proto/gen/storage_host_admin.ts';
import type { AdminClient, Asked } from '../../host/protocol/admin-client.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { hasForeignFormat } from '../../storage/family-registry.ts';
import { identity } from '../connection/identity.ts';
import { confirmName } from '../options/confirm-name.ts';
import { instanceUris } from '../options/instance-options.ts';
import { bytesText, print, type OutputFormat } from '../text/output.ts';
import { ProgressLine } from '../text/progress.ts';
import { textTable } from '../text/text-table.ts';
import { warn } from '../text/terminal-text.ts';

interface ReplicaOptions {
  readonly socket: string;
  readonly output: OutputFormat;
  readonly limit?: number;
}

interface LeavingOptions extends ReplicaOptions {
  readonly lost?: boolean;
}

export async function list({ socket, output }: ReplicaOptions): Promise<void> {
  const replicas = await asked(socket, (client) => client.list());
  if (output !== 'jsonl') print(output, replicas, () => tableOf(replicas));
  else for (const status of replicas) print(output, status, () => '');
}

export async function show(name: string, { socket, output }: ReplicaOptions): Promise<void> {
  const status = await asked(socket, (client) => client.show(name));
  print(output, status, () => textOf(status));
}

export async function mirror(name: string, uri: string, options: ReplicaOptions): Promise<void> {
  const bytesPerSecond = options.limit ?? null;
  const target = instanceUris(controlPlaneFamilies, uri);
  await withProgressLine('copy', (onProgress) =>
    asked(options.socket, (client) =>
      client.mirror({ ...byHand(name), target, bytesPerSecond }, onProgress),
    ),
  );
  print(options.output, { replica: name, mirror: uri, stage: 'dual' }, () =>
    [
      `${name} is written to both its primary and ${uri}.`,
      `Next: quorumshift replica prove ${name}`,
    ].join('\n'),
  );
}

export async function prove(
  name: string,
  { socket, output, full = false }: ReplicaOptions & { readonly full?: boolean },
): Promise<void> {
  const readWithinSeconds = full ? 0 : null;
  const proof = await withProgressLine('compare', (onProgress) =>
    asked(socket, (client) => client.prove({ ...byHand(name), readWithinSeconds }, onProgress)),
  );
  const { digest, firstIndex, lastIndex, file, bytesRead, readSince } = proof;
  print(output, proof, () =>
    [
      `Both hold the same ${firstIndex}..${lastIndex}: ${digest} (proofs/${file})`,
      `Read ${bytesText(Number(bytesRead))} of both. All compared data has been read since ${readSince}.`,
      `Next: quorumshift replica cutover ${name}`,
    ].join('\n'),
  );
}

export async function cutover(name: string, { socket, output }: ReplicaOptions): Promise<void> {
  const done = await asked(socket, (client) => client.cutOver({ ...byHand(name), digest: '' }));
  const { pauseMs, primaryLogUri } = done;
  print(output, done, () =>
    [
      `The primary is ${primaryLogUri}; writers waited ${pauseMs.toFixed(1)} ms.`,
      `To roll back, run "quorumshift replica prove ${name}" and cut over again. To keep it, finalize.`,
    ].join('\n'),
  );
}

export async function finalize(
  name: string,
  { socket, output, delete: deletes = false, lost }: LeavingOptions & { readonly delete?: boolean },
): Promise<void> {
  const { before, retired } = await asked(socket, async (client) => ({
    before: await client.show(name),
    retired: await client.finalize({ ...byHand(name), deletes, lost }),
  }));
  const gone =
    lost === true ? 'Data on a missing disk was not removed.' : 'The previous primary is gone.';
  const hadMirror = (before.mirror ?? before.former) !== undefined || retired.length > 0;
  print(output, { replica: name, retired }, () => {
    if (!hadMirror) return `${name} has no mirror, so nothing was changed.`;
    return [
      `${name} no longer has a mirror.`,
      retired.length === 0 ? gone : `The previous primary was moved to ${retired.join(', ')}.`,
      ...fenceNotes(before),
    ].join(' ');
  });
}

/** Warns if the one directory of the previous primary has become a fence file (CUT-7). */
function fenceNotes({ mirror: second, former, process }: ReplicaStatus): string[] {
  const log = (second ?? former)?.logUri;
  if (log === undefined || process !== undefined) return [];
  const uris = controlPlaneFamilies.expand(log);
  const family = controlPlaneFamilies.familyOf(uris);
  const [place, ...more] = family.places(uris);
  if (place === undefined || more.length > 0 || family.guardNames !== undefined) return [];
  const { warning, remedy } = fencedDirectoryAdvice(place.path);
  return [`Note that ${warning}; ${remedy}.`];
}

export async function promote(
  name: string,
  {
    socket,
    output,
    reason,
    side,
    acceptLoss,
  }: ReplicaOptions & {
    readonly reason: string;
    readonly side: 'primary' | 'mirror';
    readonly acceptLoss?: boolean;
  },
): Promise<void> {
  const primaryLogUri = await asked(socket, (client) =>
    client.promote({ ...byHand(name), reason, side, acceptsLoss: acceptLoss }),
  );
  print(output, { replica: name, primaryLogUri }, () =>
    [
      `${name} is served from ${primaryLogUri} alone. The other side was not changed.`,
      `Next: "quorumshift replica drop ${name}" deletes it, and "replica mirror" creates a new one.`,
    ].join('\n'),
  );
}

export async function drop(name: string, { socket, output, lost }: LeavingOptions): Promise<void> {
  await asked(socket, (client) => client.drop({ ...byHand(name), lost }));
  print(output, { replica: name, mirror: null }, () => `${name} no longer has a mirror.`);
}

export async function release(name: string, { socket, output }: ReplicaOptions): Promise<void> {
  const uris = await asked(socket, (client) => client.release(byHand(name)));
  const where =
    uris === undefined || hasForeignFormat(controlPlaneFamilies.familyOf(uris))
      ? 'Its process can open it at'
      : 'Plain braft cannot open this family, so its node still needs the plug-in. It is at';
  print(output, { replica: name, uris }, () =>
    [
      `The storage host no longer serves ${name}. ${where}`,
      `  log ${uris?.log}`,
      `  meta ${uris?.meta}`,
      `  snapshot ${uris?.snapshot || 'none'}`,
    ].join('\n'),
  );
}

export async function deleteReplica(
  name: string,
  {
    socket,
    output,
    reason,
    yes,
  }: ReplicaOptions & { readonly reason: string; readonly yes?: boolean },
): Promise<void> {
  const before = 'All its data will be deleted';
  if (yes !== true) {
    await confirmName(name, { command: 'delete', before, without: 'nothing was deleted' });
  }
  const kept = await asked(socket, (client) => client.delete({ ...byHand(name), reason }));
  const done = kept.length === 0 ? `${name} was deleted` : `The storage host has forgotten ${name}`;
  print(output, { replica: name, deleted: true, kept }, () =>
    [
      `${done}. Its journal stays in the state directory.`,
      ...kept.map((line) => `${line}.`),
      "If the storage host's configuration lists it, remove it there. Otherwise the next start creates it again.",
    ].join('\n'),
  );
}

/** Marks a request that an operator makes outside any migration. */
function byHand(replica: string): Asked {
  return { replica, caller: { by: identity(), claim: undefined } };
}

async function withProgressLine<Result>(
  label: string,
  work: (onProgress: (progress: Progress) => void) => Promise<Result>,
): Promise<Result> {
  const line = new ProgressLine();
  try {
    return await work(({ phase, bytesDone, warning }) => {
      if (warning !== undefined) warn(warning);
      else
        line.update({ label: `${label} (${phase})`, bytesDone: Number(bytesDone), bytesTotal: 0 });
    });
  } finally {
    line.end();
  }
}

/**
 * Formats a table with one row per replica. Replicas that are not served, and alarms, are listed
 * below the table.
 */
function tableOf(replicas: readonly ReplicaStatus[]): string {
  const served = replicas.filter(({ refusal }) => refusal === '');
  const rows = [columns.map(([title]) => title), ...served.map(cellsOf)];
  return [
    ...(served.length === 0 ? [] : [textTable(rows)]),
    ...replicas.filter(({ refusal }) => refusal !== '').map(refusalOf),
    ...replicas.flatMap(({ replica, alarms }) =>
      alarms.map((text) => `ALARM  ${replica}: ${text}`),
    ),
  ].join('\n');
}

function refusalOf({ replica, refusal, withProcess, primary }: ReplicaStatus): string {
  if (withProcess)
    return `${replica} is owned by its process${primary ? `, on ${primary.logUri}` : ''}`;
  return `${replica} is not served: ${refusal}`;
}

const columns: readonly (readonly [string, (status: ReplicaStatus) => string])[] = [
  ['REPLICA', ({ replica }) => replica],
  ['FAMILY', ({ primary }) => primary?.family ?? ''],
  [
    'MIRROR',
    ({ mirror: second, stage }) => (second ? `${familyOf(second.logUri)}, ${stage}` : '-'),
  ],
  ['LOG', ({ firstIndex, lastIndex }) => `${firstIndex}..${lastIndex}`],
  ['TERM', ({ term }) => String(term)],
  ['EPOCH', ({ epoch }) => String(epoch)],
  ['GEN', ({ generation }) => String(generation)],
  ['RATE', ({ entriesPerSecond }) => `${entriesPerSecond.toFixed(0)}/s`],
  ['APPEND P99', ({ appendP99Ms }) => ms(appendP99Ms)],
  ['MIRROR LAG', ({ mirror: second, mirrorLagP99Ms }) => (second ? ms(mirrorLagP99Ms) : '-')],
  ['MIGRATION', ({ migrationId: id, migrationPhase }) => (id ? `${id}, ${migrationPhase}` : '-')],
];

function cellsOf(status: ReplicaStatus): string[] {
  return columns.map(([, cell]) => cell(status));
}

function familyOf(logUri: string): string {
  return logUri.slice(0, logUri.indexOf(':'));
}

function textOf(status: ReplicaStatus): string {
  const { replica, refusal, primary, mirror: second, former } = status;
  const row = (label: string, value: string) => `${label.padEnd(12)}${value}`;
  const advice = [
    ...status.alarms.map((text) => row('ALARM', text)),
    row('situation', status.situation),
    ...status.next.map((command) => row('next', command)),
  ];
  if (refusal !== '') return [`${replica} is not served: ${refusal}`, ...advice].join('\n');
  return [
    row('replica', replica),
    row('primary', `${primary?.logUri} (${primary?.family})`),
    row('mirror', second === undefined ? 'none' : `${second.logUri}, ${status.stage}`),
    ...(former ? [row('left', `${former.logUri}: ${former.why} (next: ${former.next})`)] : []),
    row('log', `${status.firstIndex}..${status.lastIndex}`),
    row('term', String(status.term)),
    row('snapshot', status.snapshotIndex === 0n ? 'none' : `to ${status.snapshotIndex}`),
    row('epoch', String(status.epoch)),
    row('generation', String(status.generation)),
    row('session', status.hasSession ? 'a client has it open' : 'none'),
    ...(status.process?.obstacle ? [row('hand-back', `delayed: ${status.process.obstacle}`)] : []),
    row('appended', `${status.appendedEntries} entries since the host started`),
    row('append', `p50 ${ms(status.appendP50Ms)}, p99 ${ms(status.appendP99Ms)} (last minute)`),
    ...(second === undefined
      ? []
      : [
          row('on mirror', `p99 ${ms(status.mirrorP99Ms)}, ${ms(status.mirrorLagP99Ms)} longer`),
          row('validated', validationText(status.validation)),
        ]),
    ...(status.pauses?.totals ?? []).map(({ reason, count, totalMs, longestMs }) =>
      row('pause', `${count} × ${reason}: ${ms(totalMs)} in all, at most ${ms(longestMs)}`),
    ),
    ...advice,
  ].join('\n');
}

function validationText(validation: ReplicaStatus['validation']): string {
  if (validation === undefined) return 'not since the host started';
  const { at, bytesRead, readSince } = validation;
  return `${at}, ${bytesText(Number(bytesRead))} read; a full read began ${readSince}`;
}

function ms(milliseconds: number): string {
  return `${milliseconds.toFixed(1)} ms`;
}

async function asked<Result>(
  socket: string,
  ask: (client: AdminClient) => Promise<Result>,
): Promise<Result> {
  const { AdminClient: Client } = await import('../../host/protocol/admin-client.ts');
  return Client.use({ socket }, ask);
}
