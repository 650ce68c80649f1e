/** `quorumshift inspect`: what an instance holds, read without changing it. */
import { createHash } from 'node:crypto';

import { fail, hasCode, QuorumshiftError } from '../../core/errors.ts';
import { configurationPeers, decodeFileMeta } from '../../storage/braft-payloads/configuration.ts';
import type { Instance, SnapshotReader } from '../../storage/contracts.ts';
import {
  EntryType,
  payloadAt,
  termAt,
  typeAt,
  type EntryBatch,
} from '../../storage/entry-batch.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import { loadFamilies } from '../../storage/families/registry.ts';
import { isErrno } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { StateJudge } from '../../storage/state-judge.ts';
import { openNamed } from '../../storage/uris/open-checked-family.ts';
import type { FamilyOptions } from '../options/family-options.ts';
import { instanceUris, type InstanceOptions } from '../options/instance-options.ts';
import { toJson, type OutputFormat } from '../text/output.ts';
import { inspectDirectory } from './inspect-directory.ts';
import { writeLine } from '../text/terminal-text.ts';

interface InspectOptions extends InstanceOptions, FamilyOptions {
  readonly entries?: boolean;
  readonly output: OutputFormat;
}

/** braft's text of "no vote". */
const anyPeer = '0.0.0.0:0:0:0';

const typeNames = new Map<number, string>(
  Object.entries(EntryType).map(([name, number]) => [number, name]),
);

export async function inspect(short: string | undefined, options: InspectOptions): Promise<void> {
  const families = await loadFamilies(options.familyModule);
  if (short !== undefined && !short.includes('://')) {
    const { entries, log, meta, snapshot, group } = options;
    if ((entries ?? log ?? meta ?? snapshot ?? group) !== undefined) {
      const reason = `--entries, --log, --meta, --snapshot and --group need a storage URI, which "inspect <directory>" prints`;
      throw fail('usage.invalid', { reason });
    }
    return inspectDirectory(families, short, options.output).catch((error: unknown) => {
      if (!isErrno(error, 'EACCES')) throw error;
      const reason = `this user may not read ${short}; run the command as the server’s user, or with sudo`;
      throw fail('usage.invalid', { reason });
    });
  }
  const uris = instanceUris(families, short, options);
  const instance = await openNamed(families, uris, { files: nodeFileLayer });
  try {
    for await (const line of describeInstance(instance, options.entries ?? false)) {
      await write(options.output === 'text' ? textLine(line) : toJson(line));
    }
  } finally {
    await instance.close();
  }
}

type Line = Readonly<Record<string, unknown>>;

/** One object a line; the shape of `test/fixtures/braft/*.expected.jsonl`. */
async function* describeInstance(instance: Instance, entries: boolean): AsyncGenerator<Line> {
  const { firstIndex, lastIndex, meta } = instance.state();
  for (const text of new Set([...instance.warnings, ...instance.hazards])) {
    yield { t: 'warning', text };
  }
  yield { t: 'log', rc: 0, first: firstIndex, last: lastIndex, family: instance.family };
  const vote = meta.votedFor && Buffer.from(meta.votedFor).toString('utf8');
  yield { t: 'meta', rc: 0, term: meta.term, voted_for: vote ?? anyPeer, empty: vote === null };
  for (const [key, value] of meta.auxiliary) {
    yield { t: 'meta_auxiliary', key, len: value.length, sha256: sha256(value) };
  }
  if (entries) {
    for await (const batch of instance.read(firstIndex, lastIndex)) yield* entryLines(batch);
  }
  const snapshot = await latestOrFault(instance);
  if (snapshot instanceof QuorumshiftError) {
    // Without it the state is incomplete, so there is no digest.
    yield { t: 'snapshot', rc: -1, present: true, problem: snapshot.message };
    return;
  }
  if (snapshot === null) yield { t: 'snapshot', present: false };
  else {
    try {
      yield* snapshotLines(snapshot);
    } finally {
      await snapshot.close();
    }
  }
  const judge = StateJudge.of(instance);
  const digest = await digestInstance(instance, { judge });
  yield* problems(instance, judge);
  yield { t: 'digest', root: digest.root, ...digest.parts };
}

/** Problems that keep a node from starting, except those that the storage reported as warnings. */
function* problems(instance: Instance, judge: StateJudge): Generator<Line> {
  for (const text of judge.problems) {
    if (!instance.hazards.includes(text)) {
      yield { t: 'warning', text: `no node could start on it: ${text}` };
    }
  }
}

/** The log and metadata are still shown if a node could not load the snapshot. */
async function latestOrFault(
  instance: Instance,
): Promise<SnapshotReader | QuorumshiftError | null> {
  try {
    return await instance.snapshots.latest();
  } catch (error) {
    if (hasCode(error, 'data.corrupt')) return error;
    throw error;
  }
}

function* entryLines(batch: EntryBatch): Generator<Line> {
  for (let i = 0; i < batch.count; i += 1) {
    const type = typeAt(batch, i);
    const payload = payloadAt(batch, i);
    yield {
      t: 'entry',
      index: batch.firstIndex + BigInt(i),
      term: termAt(batch, i),
      type: typeNames.get(type) ?? 'UNKNOWN',
      type_code: type,
      len: payload.length,
      sha256: sha256(payload),
      ...(type === EntryType.CONFIGURATION && peersOf(payload)),
    };
  }
}

/** The peers of a configuration; absent where the payload is no braft configuration. */
function peersOf(payload: Buffer): Line {
  const configuration = configurationPeers(payload);
  return configuration === null
    ? {}
    : { peers: configuration.peers, old_peers: configuration.oldPeers };
}

async function* snapshotLines(snapshot: SnapshotReader): AsyncGenerator<Line> {
  const { meta } = snapshot;
  yield {
    t: 'snapshot',
    rc: 0,
    present: true,
    last_included_index: meta.lastIncludedIndex,
    last_included_term: meta.lastIncludedTerm,
    peers: meta.peers,
    old_peers: meta.oldPeers,
  };
  for (const file of snapshot.files) {
    const hash = createHash('sha256');
    for await (const bytes of snapshot.read(file.path)) hash.update(bytes);
    const described = file.userMeta && decodeFileMeta(file.userMeta);
    yield {
      t: 'snapshot_file',
      name: file.path,
      exists: file.listing !== 'absent',
      ...(file.listing === 'unlisted' && { listed: false }),
      len: file.bytes,
      sha256: hash.digest('hex'),
      ...(described?.source !== undefined && { source: described.source }),
      ...(described?.checksum !== undefined && { checksum: described.checksum }),
      ...(described?.userMeta !== undefined && { user_meta: described.userMeta.toString('hex') }),
    };
  }
}

function textLine(line: Line): string {
  const { t, ...rest } = line;
  const fields = Object.entries(rest).filter(([key]) => key !== 'rc');
  return `${String(t).padEnd(13)} ${fields.map(([key, value]) => `${key}=${field(value)}`).join(' ')}`;
}

function field(value: unknown): string {
  if (typeof value === 'string') return value;
  return typeof value === 'bigint' ? value.toString() : toJson(value);
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** Waits while the reader of our output is slower than we are. */
async function write(line: string): Promise<void> {
  if (writeLine(line)) return;
  await new Promise<void>((resolve) => process.stdout.once('drain', resolve));
}
