/**
 * `quorumshift inspect <directory>`: what a compaction of a server's data would gain and cost. It
 * takes no lock and writes nothing, so the server may be running, and every figure is an estimate.
 */
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';

import { openPaths, processes } from '../../activities/server/processes.ts';
import { fail } from '../../core/errors.ts';
import { belowThreshold, futilityText, type Space } from '../../core/migration/compaction.ts';
import { serverProcesses } from '../../core/raft/server-processes.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { trimmingOf } from '../../storage/trimming.ts';
import { deletionLines } from '../text/kept-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { downtimeText, stopEstimateMs } from '../text/plan-text.ts';
import { textTable } from '../text/text-table.ts';
import { bytesOf, directorySpace, type DirectorySpace } from './directory-space.ts';

/** A smaller lasting gain is not worth a restart. bbolt grows its file by this size at a time. */
const leastGains = ['10%', 16 * 2 ** 20];

const incompleteText =
  'More may be reclaimable, because the server changed a file during each read. Run this again.';

/** The file by which each family is recognized. The first two are in the Raft directory. */
const marks = {
  boltdb: 'raft.db',
  wal: 'wal/wal-meta.db',
  local: 'log/log_meta',
  rocksdb: 'db/CURRENT',
  sqlite: 'db/state.sqlite',
} as const;

/** @throws `usage.invalid`, `instance.fenced`, `data.corrupt` */
export async function inspectDirectory(
  families: FamilyRegistry,
  given: string,
  output: OutputFormat,
): Promise<void> {
  if (given === '') throw fail('usage.invalid', { reason: 'the name of the directory is empty' });
  const { uri, directory, root, oldCopies } = await storageIn(families, resolve(given));
  const uris = families.expand(uri);
  const family = families.familyOf(uris);
  const all = await directorySpace(families, { uris, directory, root });
  const { keptCopies, strayFiles, unreadable } = all;
  const sum = (name: 'bytes' | 'reclaimableBytes' | 'refilledBytes'): number =>
    all.files.reduce((total, part) => total + part[name], 0);
  const [reclaimableBytes, refilledBytes] = [sum('reclaimableBytes'), sum('refilledBytes')];
  const space = { usedBytes: sum('bytes') - reclaimableBytes, reclaimableBytes, refilledBytes };
  const isMeasured = family.unusedBytes !== undefined;
  const futility = isMeasured ? whyNotCompact(space) : `${family.name} frees its space by itself`;
  const next =
    futility === null
      ? `quorumshift migrate ${await programAt(directory)} --compact --ssh <user>@${hostname()}`
      : null;

  const downtime = downtimeText({ mode: 'stopped', bytes: space.usedBytes }, null);
  const idle = all.isIncomplete
    ? []
    : [`There is nothing ${keptCopies.length > 0 ? 'else ' : ''}to do: ${futility}.`];
  const lines = [
    oneLine(uri),
    spaceTable(all, reclaimableBytes),
    '',
    'These are estimates, because the server may be writing.',
    ...(refilledBytes > 0
      ? [`Writes would soon refill ${bytesText(refilledBytes)} of the reclaimable space.`]
      : []),
    ...unreadable.map((path) => `The total lacks ${oneLine(path)}, which you may not read.`),
    ...strayFiles.map(
      (path) => `A migration would refuse ${oneLine(path)}, which no copy carries.`,
    ),
    ...(keptCopies.length > 0
      ? [`Migrations have kept ${bytesText(bytesOf(keptCopies))}, which no compaction frees.`]
      : []),
    ...deletionLines(keptCopies),
    ...(all.isIncomplete ? [incompleteText] : []),
    ...(next === null
      ? idle
      : [
          `A compaction stops one server at a time, with ${downtime} for this one.`,
          `next: ${next}`,
        ]),
  ];
  const downtimeMs = Math.round(stopEstimateMs(space.usedBytes, null));
  const found = { uri, family: family.name, ...all, oldCopies, ...space, downtimeMs, next };
  print(output, { t: 'space', isEstimate: true, ...found }, () => lines.join('\n'));
}

function whyNotCompact(space: Space): string | null {
  const below = leastGains.map((least) => belowThreshold(space, least)).find(Boolean);
  return (
    futilityText(space) ?? (below ? 'a compaction gains too little to be worth a restart' : null)
  );
}

function spaceTable(space: DirectorySpace, reclaimable: number): string {
  const row = (name: string, bytes: number, gain = 0): string[] => [
    oneLine(name),
    bytesText(bytes),
    bytesText(gain),
  ];
  return textTable([
    ['file', 'size', 'reclaimable'],
    ...space.files.map(({ path, snapshot, bytes, reclaimableBytes }) =>
      row(snapshot ? `${path} (${snapshot})` : path, bytes, reclaimableBytes),
    ),
    ...space.keptCopies.map(({ path, bytes }) => row(`${path} (kept copy)`, bytes)),
    ...space.otherFiles.map(({ path, bytes }, i, { length }) =>
      row(i === length - 1 ? 'small files' : `${path} (not Raft storage)`, bytes),
    ),
    row('total', space.totalBytes, reclaimable),
  ]);
}

async function storageIn(families: FamilyRegistry, given: string) {
  const refuse = (what: string) => fail('usage.invalid', { reason: `${given} ${what}` });
  const real = await resolved(given);
  if (real === null) throw refuse('does not exist');
  if ((await files.stat(real))?.kind === 'file')
    throw refuse('is not a directory; name the one that has it');
  const trimming = trimmingOf(families);
  const { old } = await trimming.filesIn(files, real);
  const raft = (await trimming.raftDirectory?.(files, real)) ?? real;
  if ((await files.stat(raft)) !== null && (await resolved(raft)) === null)
    throw refuse(`has the link ${raft}, whose target is missing; mount its disk`);
  const options = (await isFile(join(dirname(raft), 'vault.db'))) ? '?snapshots=external' : '';
  const found: { uri: string; directory: string }[] = [];
  for (const [scheme, mark] of Object.entries(marks)) {
    const isRaft = scheme === 'boltdb' || scheme === 'wal';
    const directory = isRaft ? raft : real;
    if (await isFile(join(directory, mark)))
      found.push({ uri: `${scheme}://${directory}${isRaft ? options : ''}`, directory });
  }
  const [first] = found;
  if (first === undefined) throw refuse(await whyNoStorage(real));
  if (found.length === 1) return { ...first, root: real, oldCopies: old };
  const uris = found.map(({ uri }) => `"${uri}"`).join(' or ');
  throw refuse(`has more than one Raft store; give the URI of the one that is in use: ${uris}`);
}

async function whyNoStorage(directory: string): Promise<string> {
  const isCopy = (name: string): boolean => /^raft\.quorumshift-[\w-]+$/.test(name);
  // Nomad keeps its Raft directory one level down.
  const server = join(directory, 'server');
  const parent = (await files.stat(server))?.kind === 'directory' ? server : directory;
  const copies = (await files.list(parent)).filter(isCopy).map((name) => join(parent, name));
  return copies.length === 0
    ? 'has no Raft storage; name the server’s data directory, or give a storage URI. If this is that directory, check that its log’s disk is mounted'
    : `has only copies of a migration (${copies.join(', ')}), which may lack later writes; move nothing, and see "A disk or the records are lost" in docs/troubleshoot/migrate.md`;
}

/** Null if the path, or the target of a link in it, is missing. */
function resolved(path: string): Promise<string | null> {
  return files.realPath(path).catch((error: unknown) => {
    if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return null;
    throw error;
  });
}

/** A guard against another family is a dangling link or a directory (CUT-16). */
async function isFile(path: string): Promise<boolean> {
  const real = await resolved(path);
  return real !== null && (await files.stat(real))?.kind === 'file';
}

/** Its files are like Vault's, so only its process or its usual path tells. */
async function isOpenBao(vaultDb: string): Promise<boolean> {
  for (const { pid, argv } of await processes()) {
    const runs = serverProcesses.openbao.executable.test(basename(argv[0] ?? ''));
    if (runs && (await openPaths(pid)).includes(vaultDb)) return true;
  }
  return /\/(open)?bao\//.test(vaultDb);
}

async function programAt(raft: string): Promise<string> {
  const data = dirname(raft);
  const vaultDb = join(data, 'vault.db');
  if (await isFile(vaultDb)) return (await isOpenBao(vaultDb)) ? 'openbao' : 'vault';
  if (basename(data) === 'server') return 'nomad';
  return (await isFile(join(data, 'node-id'))) ? 'consul' : '<consul|nomad|vault|openbao>';
}
