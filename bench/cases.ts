/** What is compared with what. Every reference is the plain tool for the same job, made durable. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import type { PayloadKind } from './payload-source.ts';

/** Paths of one run, all under one directory. */
export interface Workplace {
  /** The generated braft directory. */
  readonly source: string;
  /** A second instance with the same state. */
  readonly twin: string;
  readonly image: string;
  readonly archive: string;
  /** Made by a measured command, removed before the next. */
  readonly output: string;
  /** The same entries in a raft-wal, and the program of bench/load/migrate; only with Go. */
  readonly wal: string;
  readonly migrate: string;
}

/** How often the work must do each part, whatever it does besides. */
export type Passes = Readonly<
  Record<'start' | 'read' | 'checksum' | 'digest' | 'pack' | 'unpack', number>
>;

export interface BenchmarkCase {
  readonly name: string;
  readonly referenceName: string;
  /** bash; must leave durable what it made. */
  readonly ours: (at: Workplace) => string;
  readonly reference: (at: Workplace) => string;
  /** The ratio of wall times that the product aims at. */
  readonly aim: Readonly<Record<PayloadKind, number>>;
  readonly passes: Passes;
  readonly needsGo?: boolean;
  /** Where the time goes that keeps it from its aim; a sentence or two. */
  readonly limitedBy: string;
}

const program = join(fileURLToPath(new URL('.', import.meta.url)), '../../bin/quorumshift.mjs');

/** A command of ours, as a user runs it. */
export function quorumshift(args: string): string {
  return `"${process.execPath}" "${program}" ${args}`;
}

const unpack = ({ archive, output }: Workplace) =>
  `mkdir -p "${output}" && lz4 -dqc "${archive}" | tar -x -C "${output}" && sync -f "${output}"`;

const packTo = (source: string, target: string) =>
  `tar -C "${source}" -c . | lz4 -q -c > "${target}" && sync "${target}"`;

const openssl = ({ source }: Workplace) =>
  `find "${source}" -type f -print0 | xargs -0 openssl sha256`;

const roundTrip = ({ source, output }: Workplace) =>
  `mkdir -p "${output}" && ${packTo(source, `${output}/archive`)} && ` +
  `lz4 -dqc "${output}/archive" | tar -x -C "${output}" && sync -f "${output}"`;

const exportPasses: Passes = { start: 1, read: 1, checksum: 1, digest: 1, pack: 1, unpack: 0 };
/** The image is smaller than what is in it; reading it counts as the rest. */
const importPasses: Passes = { start: 1, read: 0, checksum: 1, digest: 1, pack: 0, unpack: 1 };
/** Each log's files are read; equal bytes are checked and hashed once. */
const verifyPasses: Passes = { start: 1, read: 2, checksum: 1, digest: 1, pack: 0, unpack: 0 };
/** The source is read for the copy, and both for the comparison. */
const movePasses: Passes = { start: 1, read: 3, checksum: 2, digest: 1, pack: 0, unpack: 0 };

type Judgement = Pick<BenchmarkCase, 'aim' | 'limitedBy'>;

function importInto(family: string, judgement: Judgement): BenchmarkCase {
  return {
    name: `import into ${family}`,
    referenceName: '`lz4 -d \\| tar -x`, sync',
    ours: ({ image, output }) => quorumshift(`import --image "${image}" "${family}://${output}"`),
    reference: unpack,
    passes: importPasses,
    ...judgement,
  };
}

/** By `copy`, which does a migration's work: it copies, then reads both back and compares them. */
function moveInto(family: string, judgement: Judgement): BenchmarkCase {
  return {
    name: `move local to ${family}, validated`,
    referenceName: '`tar \\| lz4`, sync, `lz4 -d \\| tar -x`, sync',
    ours: ({ source, output }) => quorumshift(`copy "local://${source}" "${family}://${output}"`),
    reference: roundTrip,
    passes: family === 'rocksdb' ? { ...movePasses, read: 2, pack: 1, unpack: 1 } : movePasses,
    ...judgement,
  };
}

const localMove = moveInto('local', {
  aim: { text: 0.6, random: 0.5 },
  limitedBy:
    'The validation reads the copy back from disk, whereas the reference reads nothing from disk.',
});

export const benchmarkCases: readonly BenchmarkCase[] = [
  {
    name: 'export to an image',
    referenceName: '`tar \\| lz4`, sync',
    ours: ({ source, output }) => quorumshift(`export "local://${source}" --image "${output}"`),
    reference: ({ source, output }) => packTo(source, output),
    passes: exportPasses,
    aim: { text: 0.5, random: 0.25 },
    limitedBy:
      'LZ4 takes about half of the CPU time for compressible data. For other data, the disk is ' +
      'the bottleneck.',
  },
  importInto('local', {
    aim: { text: 0.4, random: 0.3 },
    limitedBy: 'The disk and one sync per segment are the bottleneck.',
  }),
  importInto('sqlite', {
    aim: { text: 0.55, random: 0.6 },
    limitedBy: 'SQLite builds every page on one thread.',
  }),
  importInto('rocksdb', {
    aim: { text: 0.5, random: 0.5 },
    limitedBy:
      'RocksDB writes everything to both its write-ahead log and a table, and copies it several ' +
      'times in memory. Its Node package can neither disable the log nor ingest finished tables. ' +
      'Incompressible payloads cost the most.',
  }),
  {
    name: 'verify local with local',
    referenceName: '`openssl sha256` of one copy',
    ours: ({ source, twin }) => quorumshift(`verify "local://${source}" "local://${twin}"`),
    reference: openssl,
    passes: verifyPasses,
    aim: { text: 1, random: 1 },
    limitedBy:
      'It reads and compares two copies, checks every header, and computes payload checksums ' +
      "and the digest once for both. The reference hashes one copy with the CPU's SHA " +
      'instructions. The time includes program startup.',
  },
  {
    name: 'verify local with rocksdb',
    referenceName: '`openssl sha256` of one copy',
    ours: ({ source, twin }) =>
      quorumshift(`verify "local://${source}" "rocksdb://${twin}-rocksdb"`),
    reference: openssl,
    // The database's values are decompressed, and have checksums of their own.
    passes: { ...verifyPasses, read: 1, checksum: 2, unpack: 1 },
    aim: { text: 1.5, random: 1.5 },
    limitedBy:
      "Two copies are read. RocksDB's Node package copies every value five times, and one " +
      'thread both checks and decompresses.',
  },
  localMove,
  moveInto('rocksdb', {
    aim: { text: 0.7, random: 0.7 },
    limitedBy:
      'It has the costs of importing into and verifying rocksdb, plus LZ4 for compressible data.',
  }),
  moveInto('sqlite', {
    aim: { text: 0.8, random: 0.75 },
    limitedBy: 'It has the costs of importing into sqlite, plus reading the copy back.',
  }),
  {
    ...localMove,
    name: 'move local to local through a pipe, validated',
    ours: ({ source, output }) =>
      `${quorumshift(`export "local://${source}" --image -`)} | ` +
      `${quorumshift(`import --image - "local://${output}"`)} && ` +
      quorumshift(`verify "local://${source}" "local://${output}"`),
    passes: { start: 3, read: 3, checksum: 3, digest: 3, pack: 1, unpack: 1 },
    limitedBy:
      '`export`, `import` and `verify` each compute the digest, and the image is compressed.',
  },
  {
    ...localMove,
    name: "validated move, against raft-wal's copy",
    referenceName: "raft-wal's `migrate`",
    reference: ({ wal, output, migrate }) => `"${migrate}" copy "${wal}" "${output}"`,
    needsGo: true,
    aim: { text: 0.4, random: 0.4 },
  },
];
