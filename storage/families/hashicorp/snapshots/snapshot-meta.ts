/**
 * `meta.json` of hashicorp/raft's file snapshot store, and its canonical form, which is the Go
 * client's: the auxiliary data ID, Version, ConfigurationIndex and Configuration.
 */
import { fail } from '../../../../core/errors.ts';
import type { SnapshotMeta } from '../../../contracts.ts';
import { sameAuxiliary } from '../../../meta-rules.ts';
import { parseExactJson, stringifyExact } from '../exact-json.ts';
import { MsgpackError, MsgpackReader, pack } from '../msgpack.ts';

/** In the order of Go's fields. Suffrage 0 is a voter. */
interface Server {
  readonly Suffrage: number;
  readonly ID: string;
  readonly Address: string;
}

export interface SnapshotFields {
  readonly version: bigint;
  readonly id: string;
  readonly index: bigint;
  readonly term: bigint;
  readonly servers: readonly Server[] | null;
  readonly configurationIndex: bigint;
}

/** With the size and the checksum of `state.bin`. */
export interface StoredSnapshot extends SnapshotFields {
  readonly bytes: number;
  readonly crc: string;
}

/** Null for what the library cannot read either. */
export function parseMetaJson(json: Buffer): StoredSnapshot | null {
  return parseExactJson(json, (stored) => ({
    version: stored.number('Version'),
    id: stored.text('ID'),
    index: stored.number('Index'),
    term: stored.number('Term'),
    servers:
      stored
        .object('Configuration')
        .list('Servers')
        ?.map((server) => ({
          Suffrage: Number(server.number('Suffrage')),
          ID: server.text('ID'),
          Address: server.text('Address'),
        })) ?? null,
    configurationIndex: stored.number('ConfigurationIndex'),
    bytes: Number(stored.number('Size')),
    crc: stored.text('CRC'),
  }));
}

export function metaJson(snapshot: StoredSnapshot): Buffer {
  const voters = (snapshot.servers ?? []).filter(({ Suffrage }) => Suffrage === 0);
  const peers = pack(voters.length === 0 ? null : voters.map(({ Address }) => Address));
  const stored = {
    Version: snapshot.version,
    ID: snapshot.id,
    Index: snapshot.index,
    Term: snapshot.term,
    Peers: peers.toString('base64'),
    Configuration: { Servers: snapshot.servers },
    ConfigurationIndex: snapshot.configurationIndex,
    Size: snapshot.bytes,
    CRC: snapshot.crc,
  };
  return Buffer.from(`${stringifyExact(stored)}\n`);
}

export function canonicalMeta(snapshot: SnapshotFields): SnapshotMeta {
  const servers = snapshot.servers?.map(({ Address, ID, Suffrage }) => ({ Address, ID, Suffrage }));
  const auxiliary = new Map([
    ['ID', Buffer.from(snapshot.id)],
    ['Version', Buffer.from(`${snapshot.version}`)],
    ['Configuration', pack({ Servers: servers ?? null })],
    ['ConfigurationIndex', Buffer.from(`${snapshot.configurationIndex}`)],
  ]);
  const { index: lastIncludedIndex, term: lastIncludedTerm } = snapshot;
  return { lastIncludedIndex, lastIncludedTerm, peers: [], oldPeers: [], auxiliary };
}

/**
 * The fields whose {@link canonicalMeta} is `meta`.
 * @throws `limit.exceeded` if there are none
 */
export function fieldsOf(family: string, meta: SnapshotMeta): SnapshotFields {
  const value = (key: string) => Buffer.from(meta.auxiliary.get(key) ?? []);
  const configurationIndex = value('ConfigurationIndex').toString();
  const fields = {
    version: 1n,
    id: value('ID').toString(),
    index: meta.lastIncludedIndex,
    term: meta.lastIncludedTerm,
    servers: serversIn(value('Configuration')),
    configurationIndex: /^\d{1,19}$/.test(configurationIndex) ? BigInt(configurationIndex) : 0n,
  };
  const isSame =
    meta.peers.length + meta.oldPeers.length === 0 &&
    sameAuxiliary(canonicalMeta(fields).auxiliary, meta.auxiliary);
  if (isSame && isSnapshotId(fields.id) && fields.index >= 0n && fields.term >= 0n) return fields;
  const actual = `the one at index ${fields.index} has other metadata`;
  throw fail('limit.exceeded', {
    family,
    what: 'a snapshot',
    limit: 'one of hashicorp/raft',
    actual,
  });
}

/** It names a directory, which the library skips if the name ends in `.tmp`. */
export function isSnapshotId(id: string): boolean {
  return /^\w[\w.+-]{0,200}$/.test(id) && !id.endsWith('.tmp');
}

/** Reads only what `raft.EncodeConfiguration` writes. The caller compares by encoding it again. */
export function serversIn(configuration: Buffer): Server[] | null {
  const reader = new MsgpackReader().open(configuration);
  const field = () => {
    reader.skipBytes();
    return reader;
  };
  try {
    reader.mapLength();
    if (field().isNil()) return null;
    const servers: Server[] = [];
    for (let left = reader.arrayLength(); left > 0; left -= 1) {
      reader.mapLength();
      const [Address, ID, Suffrage] = [field().text(), field().text(), field().unsigned()];
      servers.push({ Suffrage, ID, Address });
    }
    return servers;
  } catch (error) {
    if (error instanceof MsgpackError) return null;
    throw error;
  }
}

/** The library's order: the one that a node loads comes first. */
export function newestFirst(a: SnapshotFields, b: SnapshotFields): number {
  if (a.term !== b.term) return a.term > b.term ? -1 : 1;
  if (a.index !== b.index) return a.index > b.index ? -1 : 1;
  return Buffer.compare(Buffer.from(b.id), Buffer.from(a.id));
}
