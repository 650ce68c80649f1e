/**
 * Proof files. A proof is made only from two equal digests, written durably, and checked when read.
 * The reports of comparisons that found a difference are stored beside them.
 */
import { assert, fail } from '../../core/errors.ts';
import type { EquivalenceReport } from '../../schemas/equivalence-report.ts';
import { proofSchema, type Proof } from '../../schemas/proof.ts';
import { readWhole, writeDurably } from '../files/durable-files.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { refuseNewerFormat } from '../files/format-name.ts';
import type { StateDigest } from '../image/state-section.ts';
import { hasListing } from '../snapshots/snapshot-listing.ts';

const newestFormat = 'quorumshift-proof/3';

/** Bound on a proof file: a handful of digests and URIs. */
export const maxProofBytes = 64 * 1024;

/** One instance and its digest, as read back from it. */
export interface ProvenSide {
  readonly uris: Proof['source']['uris'];
  readonly digest: StateDigest;
}

export interface ProofInput {
  readonly migrationId: string;
  readonly generation: number;
  readonly source: ProvenSide;
  readonly target: ProvenSide;
  /** ISO 8601, UTC. */
  readonly createdAt: string;
  /** The time of the oldest read. If absent, everything was read just before `createdAt`. */
  readonly readSince?: string;
  readonly vaultDb?: Proof['vaultDb'];
}

/** The proof that both sides are equal; calling it with different digests is a bug. */
export function makeProof(input: ProofInput): Proof {
  const { migrationId, generation, source, target, createdAt, readSince, vaultDb } = input;
  assert(source.digest.root === target.digest.root, 'a proof is of equal digests');
  const { range, parts, detail } = source.digest;
  return {
    ...(hasListing(detail.files)
      ? { format: 'quorumshift-proof/2', digestVersion: 2 }
      : { format: 'quorumshift-proof/1' }),
    ...(vaultDb && { format: newestFormat, vaultDb }),
    migrationId,
    generation,
    cut: {
      firstIndex: range.firstIndex.toString(),
      lastIndex: range.lastIndex.toString(),
      term: detail.meta.term.toString(),
    },
    source: { uris: source.uris, digest: source.digest.root },
    target: { uris: target.uris, digest: target.digest.root },
    parts,
    createdAt,
    ...(readSince !== undefined && { readSince }),
  };
}

/** Durable when resolved; atomically replaces an earlier file of that name. */
export async function writeProof(files: FileLayer, path: string, proof: Proof): Promise<void> {
  const bytes = Buffer.from(`${JSON.stringify(proofSchema.parse(proof), null, 2)}\n`);
  await writeDurably(files, path, bytes);
}

/** Durable when resolved; atomically replaces an earlier file of that name. */
export async function writeReport(
  files: FileLayer,
  path: string,
  report: EquivalenceReport,
): Promise<void> {
  await writeDurably(files, path, Buffer.from(`${JSON.stringify(report, null, 2)}\n`));
}

/**
 * The proof in the file; null when there is none.
 * @throws `data.corrupt` when it is not a proof, or its two digests differ
 */
export async function readProof(files: FileLayer, path: string): Promise<Proof | null> {
  const bytes = await readWhole(files, path, maxProofBytes);
  if (bytes === null) return null;
  const json = parseJson(bytes);
  refuseNewerFormat(path, json, newestFormat);
  const parsed = proofSchema.safeParse(json);
  if (!parsed.success) throw noProof(path, 'it is not a proof');
  const proof = parsed.data;
  if (proof.source.digest !== proof.target.digest) throw noProof(path, 'its two digests differ');
  return proof;
}

function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    return undefined;
  }
}

function noProof(file: string, reason: string): Error {
  return fail('data.corrupt', { file, offset: 0, reason });
}
