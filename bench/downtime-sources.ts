/** The replicas whose downtime is measured. */
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';

import { batchOf, EntryType } from '../storage/entry-batch.ts';
import {
  canonicalMeta,
  parseMetaJson,
} from '../storage/families/hashicorp/snapshots/snapshot-meta.ts';
import { defaultFamilies } from '../storage/families/registry.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { assert } from '../core/errors.ts';
import type { StagingInstance } from '../storage/contracts.ts';
import { writeItems } from '../test/storage/families/hashicorp/vault-db-file.ts';
import { writeBraftDirectory } from './braft-directory.ts';
import { quorumshift } from './cases.ts';
import { bash } from './measure.ts';
import { PayloadSource } from './payload-source.ts';

const entryBytes = 1024;

export const oracleModule = 'test/storage/families/hashicorp/oracle';

const oracle = (args: string) => bash(`go run -C ${oracleModule} -buildvcs=false . ${args}`);

/** Writes what a Consul or Nomad server typically holds. */
export function writeWithSnapshot(directory: string): Promise<void> {
  return writeCommands(`boltdb://${directory}`, 20_000 * entryBytes, 300);
}

/** raft-boltdb writes 10 GB, and deletes all but 100 MB. */
export async function writeMostlyFree(directory: string): Promise<void> {
  await oracle(`fill boltdb "${directory}" 100000 100000`);
  await oracle(`delete boltdb "${directory}" 1001 100000`);
}

export async function writeWithVaultDb(directory: string): Promise<void> {
  await writeSource('boltdb', directory, 10_000 * entryBytes);
  await oracle(`fill-buckets "${dirname(directory)}/vault.db" 450000 20000 1`);
}

export async function writeWithLargeValue(directory: string): Promise<void> {
  await writeSource('boltdb', directory, 16 * entryBytes);
  const items = Array.from({ length: 20_000 }, (_, i) => ({
    key: String(100_000 + i),
    value: Buffer.alloc(i === 10_000 ? 40e6 : 500, i),
  }));
  await writeItems(nodeFileLayer, `${dirname(directory)}/vault.db`, items);
}

/** Imitates leases and tokens. bbolt writes values of 500 bytes on average, at random keys. */
export async function writeSmallValues(
  directory: string,
  count: number,
  { expiredPercent = 0 } = {},
): Promise<void> {
  await writeSource('boltdb', directory, 10_000 * entryBytes);
  await oracle(`scatter "${dirname(directory)}/vault.db" ${count} 1000`);
  await oracle(`expire "${dirname(directory)}/vault.db" ${expiredPercent}`);
}

export async function writeSource(family: string, directory: string, bytes: number): Promise<void> {
  if (family === 'boltdb' || family === 'wal')
    return writeCommands(`${family}://${directory}`, bytes);
  const local = family === 'local' ? directory : `${directory}-local`;
  writeBraftDirectory({ directory: local, bytes, entryBytes, kind: 'text', seed: 1 });
  if (family === 'local') return;
  await bash(quorumshift(`copy "local://${local}" "${family}://${directory}"`));
  rmSync(local, { recursive: true });
}

/** Entries of hashicorp/raft: commands with Data, as docs/integrate/go-integration.md has them. */
async function writeCommands(uri: string, bytes: number, snapshotMegabytes = 0): Promise<void> {
  const families = defaultFamilies();
  const payloads = new PayloadSource('text', 1);
  const staging = await families.stage(families.expand(uri), { files: nodeFileLayer });
  const count = Math.ceil(bytes / entryBytes);
  const entryAt = (index: number) => {
    const payload = Buffer.alloc(20 + entryBytes);
    payload.set([1, 0, 4]);
    payloads.fill(payload, 20, entryBytes);
    return { index: BigInt(index), term: 1n, type: EntryType.DATA, payload };
  };
  await staging.begin(1n);
  for (let first = 1; first <= count; first += 1024) {
    const length = Math.min(1024, count - first + 1);
    await staging.append(batchOf(Array.from({ length }, (_, i) => entryAt(first + i))));
  }
  await staging.setMeta({ term: 1n, votedFor: null, auxiliary: new Map() });
  if (snapshotMegabytes > 0) await writeSnapshot(staging, snapshotMegabytes);
  await staging.checkpoint({ firstIndex: 1n, lastIndex: BigInt(count), note: {} });
  await staging.publish();
}

async function writeSnapshot(staging: StagingInstance, megabytes: number): Promise<void> {
  const Configuration = { Servers: [{ Suffrage: 0, ID: 'n1', Address: 'n1:8300' }] };
  const json = {
    Version: 1,
    ID: '1-10000-1',
    Index: 10_000,
    Term: 1,
    Peers: null,
    Configuration,
    ConfigurationIndex: 1,
    Size: 0,
    CRC: 'AAAAAAAAAAA=',
  };
  const stored = parseMetaJson(Buffer.from(JSON.stringify(json)));
  assert(stored !== null, 'that is a meta.json');
  const payloads = new PayloadSource('text', 2);
  const pieces = Array.from({ length: megabytes }, () => {
    const piece = Buffer.alloc(1_000_000);
    for (let at = 0; at < piece.length; at += 1000) payloads.fill(piece, at, 1000);
    return piece;
  });
  const writer = await staging.snapshot(canonicalMeta(stored));
  await writer.file({ path: 'state.bin', userMeta: null }, pieces);
  await writer.prepare();
}
