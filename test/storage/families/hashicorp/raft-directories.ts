/** Raft directories for tests: those that real programs wrote, and what the real libraries find. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { expect, onTestFinished } from 'vitest';

import type { Family, Instance, OpenMode } from '../../../../storage/contracts.ts';
import { entryAt, type LogEntry } from '../../../../storage/entry-batch.ts';
import { BoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BoltWriter,
  createBoltFile,
} from '../../../../storage/families/hashicorp/bbolt/bolt-writer.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { go } from '../../../integrations/go/go-module.ts';
import { makeMemoryDirectory } from '../../../setup/memory-directory.ts';

const run = promisify(execFile);
const fixtures = resolve('test/fixtures/hashicorp');

export type Format = 'boltdb' | 'wal';
export const formats: readonly Format[] = ['boltdb', 'wal'];

export function formatOf(name: string): Format {
  return name.startsWith('wal') ? 'wal' : 'boltdb';
}

export async function scratch(): Promise<string> {
  const root = await makeMemoryDirectory('quorumshift-hashicorp-');
  onTestFinished(() => rm(root, { recursive: true, force: true }));
  return root;
}

/** Returns the path of its `raft` directory. */
export async function unpack(name: string, into?: string): Promise<string> {
  const root = into ?? (await scratch());
  await mkdir(root, { recursive: true });
  await run('tar', ['-xzf', join(fixtures, `${name}.tar.gz`), '--no-same-owner', '-C', root]);
  return join(root, 'raft');
}

/** Runs `use` on the opened instance, and closes it. */
export async function opened<Result>(
  uri: string,
  use: (instance: Instance) => Result | Promise<Result>,
  how: { readonly mode?: OpenMode; readonly family?: Family } = {},
): Promise<Result> {
  const uris = defaultFamilies().expand(uri);
  const family = how.family ?? defaultFamilies().familyOf(uris);
  const instance = await family.open(uris, how.mode ?? 'read-only', { files });
  try {
    return await use(instance);
  } finally {
    await instance.close();
  }
}

/** An entry as the oracle prints it. */
export interface LibraryEntry {
  readonly index: string;
  readonly term: string;
  readonly type: number;
  readonly dataBytes: number;
  readonly dataSha256: string;
  readonly extensionsHex: string;
  readonly appendedAt: string | null;
}

export interface LibraryDump {
  readonly currentTerm: string;
  readonly lastVoteTerm: string;
  readonly lastVoteCand: string | null;
  readonly gaps: readonly { readonly to: string }[];
  readonly unreadable: readonly unknown[];
  readonly boltProblems: readonly string[];
  readonly stable: readonly { readonly keyHex: string; readonly valueHex: string }[];
  readonly snapshots: readonly { readonly id: string; readonly configurationHex: string }[];
  readonly entries: readonly LibraryEntry[];
}

function parseDump(json: string): LibraryDump {
  // Quorumshift reads empty bytes as nil.
  return JSON.parse(json, (key, value) => (key.endsWith('EmptyNotNil') ? undefined : value));
}

/** What the libraries found in a fixture, with the entries that only a scan recovers. */
export async function expectedOf(name: string): Promise<LibraryDump> {
  const read = async (kind: string) =>
    parseDump(await readFile(join(fixtures, `${name}.${kind}.json`), 'utf8'));
  const isRecoverable = existsSync(join(fixtures, `${name}.recoverable.json`));
  const { entries } = await read(isRecoverable ? 'recoverable' : 'expected');
  return { ...(await read('expected')), entries };
}

let built: Promise<string> | undefined;

async function buildOracle(): Promise<string> {
  const program = resolve('dist/hashicorp-oracle');
  const module = 'test/storage/families/hashicorp/oracle';
  expect(await go(module, ['build', '-buildvcs=false', '-o', program, '.'])).toEqual({
    code: 0,
    output: '',
  });
  return program;
}

/** Runs the real libraries; see oracle/main.go. */
export async function oracle(...args: readonly (string | number | bigint)[]): Promise<string> {
  built ??= buildOracle();
  return (await run(await built, args.map(String), { maxBuffer: 2 ** 28 })).stdout;
}

/** What the libraries find. They must find no fault. */
export async function libraryDump(format: Format, directory: string): Promise<LibraryDump> {
  const dump = parseDump(await oracle('dump', format, directory));
  expect(dump).toMatchObject({ gaps: [], unreadable: [], boltProblems: [] });
  return dump;
}

/** The log, decoded by the table in docs/integrate/go-integration.md. */
export async function entriesAsLibrary(instance: Instance): Promise<LibraryEntry[]> {
  const { firstIndex, lastIndex } = instance.state();
  const entries: LibraryEntry[] = [];
  for await (const batch of instance.read(firstIndex, lastIndex)) {
    for (let i = 0; i < batch.count; i += 1) entries.push(asLibraryEntry(entryAt(batch, i)));
  }
  return entries;
}

export function asLibraryEntry({ index, term, payload: given }: LogEntry): LibraryEntry {
  const payload = Buffer.from(given);
  const data = payload.subarray(20 + payload.readUInt32BE(4));
  const second = new Date(Number(payload.readBigInt64BE(8)) * 1000).toISOString().slice(0, -4);
  const time = `${second}${String(payload.readUInt32BE(16)).padStart(9, '0')}Z`;
  return {
    index: `${index}`,
    term: `${term}`,
    type: payload.readUInt8(1),
    dataBytes: data.length,
    dataSha256: createHash('sha256').update(data).digest('hex'),
    extensionsHex: payload.toString('hex', 20, payload.length - data.length),
    appendedAt: (payload.readUInt8(2) & 1) === 0 ? null : time,
  };
}

/** An entry as the Go client writes it. Every third has extensions, and every fifth no time. */
export function raftEntry(index: bigint, term: bigint, dataBytes = 30): LogEntry {
  const extensions = Buffer.from(index % 3n === 0n ? `extension ${index}` : '');
  const hasTime = index % 5n !== 0n;
  const header = Buffer.alloc(20);
  const flags = (hasTime ? 1 : 0) | (extensions.length > 0 ? 2 : 0) | (dataBytes > 0 ? 4 : 0);
  header.set([1, Number(index % 2n) * 4, flags]);
  header.writeUInt32BE(extensions.length, 4);
  if (hasTime)
    header.writeUInt32BE(123_456_789, header.writeBigInt64BE(1_700_000_000n + (index % 999n), 8));
  const data = Buffer.alloc(dataBytes, `entry ${index} of term ${term}; `);
  return { index, term, type: 2, payload: Buffer.concat([header, extensions, data]) };
}

export function number(value: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

/** Beside the Raft directory, with an `index` below 16,384 as its last applied entry. */
export async function writeVaultDb(directory: string, index: number): Promise<void> {
  const path = join(dirname(directory), 'vault.db');
  await createBoltFile(files, path);
  const handle = await files.open(path, 'read-write');
  const writer = await BoltWriter.of(await BoltFile.of(handle, path), new Map());
  await writer
    .bucket('config')
    .replace([{ key: 'latest_indexes', value: Buffer.of(8, 3, 16, 0x80 | index, index >> 7) }]);
  await writer.commit({ listsAll: true, published: () => {} });
  await handle.close();
}
