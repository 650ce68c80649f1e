/**
 * `quorumshift inspect <directory>`: what a compaction of a server's data would gain and cost. It
 * takes no lock and writes nothing, so the server may be running, and every figure is an estimate.
 */
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';

import { readRunning } from '../../activities/preflight/running-checks.ts';
import { fail } from '../../core/errors.ts';
import { futilityText } from '../../core/migration/compaction.ts';
import { bytesText } from '../../core/text/amount-text.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { Family, InstanceUris } from '../../storage/contracts.ts';
import type { FamilyRegistry } from '../../storage/family-registry.ts';
import { allocatedBytes } from '../../storage/files/disk-usage.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { trimmingOf } from '../../storage/trimming.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { downtimeText, stopEstimateMs } from '../text/plan-text.ts';
import { textTable } from '../text/text-table.ts';

interface FileSpace {
  readonly path: string;
  readonly bytes: number;
  readonly reclaimableBytes: number;
  /** The part of `reclaimableBytes` that ordinary writes soon take again. */
  readonly refilledBytes: number;
}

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
  const { uri, directory, oldCopies } = await storageIn(families, resolve(given));
  const uris = families.expand(uri);
  const family = families.familyOf(uris);
  const parts = await partsOf(family, uris, directory);
  const sum = (name: Exclude<keyof FileSpace, 'path'>): number =>
    parts.reduce((total, part) => total + part[name], 0);
  const [reclaimableBytes, refilledBytes] = [sum('reclaimableBytes'), sum('refilledBytes')];
  const space = { usedBytes: sum('bytes') - reclaimableBytes, reclaimableBytes, refilledBytes };
  const isMeasured = family.unusedBytes !== undefined;
  const futility = isMeasured ? futilityText(space) : `${family.name} frees its space by itself`;
  const next =
    futility === null
      ? `quorumshift migrate ${await programAt(directory)} --compact --ssh <user>@${hostname()}`
      : null;

  const rows = [...parts, { path: 'total', bytes: sum('bytes'), reclaimableBytes }].map((part) => [
    oneLine(part.path),
    bytesText(part.bytes),
    bytesText(part.reclaimableBytes),
  ]);
  const downtime = downtimeText({ mode: 'stopped', bytes: space.usedBytes }, null);
  const lines = [
    oneLine(uri),
    textTable([['file', 'size', 'reclaimable'], ...rows]),
    '',
    'These are estimates, because the server may be writing.',
    ...(next !== null && refilledBytes > 0
      ? [`Writes would soon refill ${bytesText(refilledBytes)} of the reclaimable space.`]
      : []),
    ...oldCopies.map((path) => `A migration has kept the old copy ${oneLine(path)}.`),
    ...(next === null
      ? [`There is nothing to do: ${futility}.`]
      : [
          `A compaction stops one server at a time, with ${downtime} for this one.`,
          `next: ${next}`,
        ]),
  ];
  const downtimeMs = Math.round(stopEstimateMs(space.usedBytes, null));
  const found = { uri, family: family.name, files: parts, oldCopies, ...space, downtimeMs, next };
  print(output, { t: 'space', isEstimate: true, ...found }, () => lines.join('\n'));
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
  if (found.length === 1) return { ...first, oldCopies: old };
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
    ? 'has no Raft storage; name the server’s data directory, or give a storage URI'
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

async function partsOf(family: Family, uris: InstanceUris, at: string): Promise<FileSpace[]> {
  const part = async (path: string, reclaimable = 0, refilled = 0): Promise<FileSpace> => {
    const bytes = await allocatedBytes(files, [await files.realPath(path).catch(() => path)]);
    const reclaimableBytes = Math.round(Math.max(0, Math.min(bytes, reclaimable)));
    const refilledBytes = Math.round(Math.min(reclaimableBytes, refilled));
    return { path, bytes, reclaimableBytes, refilledBytes };
  };
  if (family.unusedBytes === undefined) return [await part(at)];
  const parts = [
    await part(
      join(at, family.name === 'wal' ? 'wal' : 'raft.db'),
      (await measured(async () => family.unusedBytes?.(uris, { files }))) ?? 0,
      await measured(async () => family.refilledBytes?.(uris, { files })),
    ),
    await part(join(at, 'snapshots')),
  ];
  const path = family.externalSnapshot?.(uris);
  if (path !== undefined && (await isFile(path))) {
    const space = await measured(async () => family.externalDatabase?.measure?.({ files, path }));
    const { bytes } = await part(path);
    parts.push(await part(path, bytes - (space?.liveBytes ?? bytes), space?.refilledBytes));
  }
  return parts.filter(({ bytes }) => bytes > 0);
}

async function measured<Result>(read: () => Promise<Result>): Promise<Result> {
  const result = await readRunning(read);
  if (result instanceof Error) throw result.cause;
  return result;
}

async function programAt(raft: string): Promise<string> {
  const data = dirname(raft);
  if (await isFile(join(data, 'vault.db'))) return 'vault';
  if (basename(data) === 'server') return 'nomad';
  return (await isFile(join(data, 'node-id'))) ? 'consul' : '<consul|nomad|vault>';
}
