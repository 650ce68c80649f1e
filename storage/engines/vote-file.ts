/**
 * A second copy of term and vote, beside the database's own files: `quorumshift-vote`, with a
 * checksum (storage/files/checksummed-json.ts). An engine that finds the end of its log damaged
 * treats that as a write that a crash has torn, and opens at the state before; nothing in the
 * database says that it had been acknowledged. This file does:
 *
 *     { "meta": { "term": "7", "votedFor": "<base64>" or null, "auxiliary": { … } },
 *       "write": 57, "acknowledged": 56 }
 *
 * `meta` is that of the database's write of this number, and the newer of the two counts. A change
 * of the metadata alone is written here first. A change that comes with entries, a truncation or a
 * snapshot must be atomic, so the database's write comes first, and the file is written before the
 * acknowledgement.
 *
 * A database that ends before the write `acknowledged` has lost something, and is refused. The
 * number is raised with each change of term or vote, with each opening for writing and each close:
 * writes after it may be lost with a killed process's log, if no check of that log shows it.
 * A database that has later writes, but an older term or vote, has lost a write too.
 */
import { join } from 'node:path';

import { fail } from '../../core/errors.ts';
import type { RaftMeta } from '../contracts.ts';
import {
  metaFromJson,
  metaToJson,
  readSealed,
  writeSealed,
  type MetaJson,
} from '../files/checksummed-json.ts';
import type { FileLayer } from '../files/file-layer.ts';
import { rawVoteKeys, sameVote, voteText } from '../meta-rules.ts';
import type { EngineState } from './engine-records.ts';

export const voteFileName = 'quorumshift-vote';
const format = 'quorumshift-vote/1';

interface VoteJson {
  readonly meta: MetaJson;
  readonly write: number;
  readonly acknowledged: number;
}

interface StoredVote {
  readonly meta: RaftMeta;
  readonly write: number;
  readonly acknowledged: number;
}

/** Whether the database's term and vote are the file's, or later ones (LOG-6). */
function canFollow(stored: StoredVote, found: Pick<EngineState, 'write' | 'meta'>): boolean {
  const [before, after] = [stored.meta, found.meta];
  if (after.term !== before.term) return after.term > before.term;
  if (before.votedFor === null || sameVote(before.votedFor, after.votedFor)) return true;
  // hashicorp/raft may save a term's vote again, and the first of its two keys clears the vote.
  const voteTerm = after.auxiliary.get(rawVoteKeys.lastVoteTerm);
  if (voteTerm === undefined || found.write === stored.write) return false;
  const savedTerm = before.auxiliary.get(rawVoteKeys.lastVoteTerm) ?? voteTerm;
  const order = Buffer.compare(voteTerm, savedTerm);
  if (order !== 0) return order > 0;
  return after.votedFor !== null || sameVote(candidateOf(before), candidateOf(after));
}

function candidateOf({ auxiliary }: RaftMeta): Uint8Array | null {
  return auxiliary.get(rawVoteKeys.lastVoteCandidate) ?? null;
}

export class VoteFile {
  readonly #files: FileLayer;
  readonly #directory: string;
  #stored: StoredVote | null = null;

  /** @param directory the database's directory */
  constructor(files: FileLayer, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  /** @throws `data.corrupt` */
  async load(): Promise<void> {
    const path = join(this.#directory, voteFileName);
    // It has the shape that `save` wrote, because its checksum is correct.
    const json = (await readSealed(this.#files, path, format)) as VoteJson | null;
    this.#stored = json && { ...json, meta: metaFromJson(json.meta) };
  }

  /**
   * The number and the metadata of the last write, whether that is in the database or in this file.
   * @param found what the database holds; `write` is null where a version without numbers wrote
   * last
   * @throws `data.corrupt` when it has lost what was acknowledged, `meta.conflict`
   */
  newest(found: {
    readonly write: number | null;
    readonly meta: RaftMeta;
  }): Pick<EngineState, 'write' | 'meta'> {
    const stored = this.#stored;
    const { write, meta } = found;
    if (stored === null) return { write: write ?? 0, meta };
    if (write === null) return { write: stored.write, meta: this.#newerVote(meta, stored.meta) };
    if (write < stored.acknowledged) {
      const reason = `it ends at write ${write}, but write ${stored.acknowledged} was acknowledged`;
      throw fail('data.corrupt', { file: this.#directory, offset: 0, reason });
    }
    if (write < stored.write) return stored;
    if (canFollow(stored, { write, meta })) return { write, meta };
    const text = ({ term, votedFor }: RaftMeta) => `term ${term} and vote ${voteText(votedFor)}`;
    const reason = `it has ${text(meta)}, but ${text(stored.meta)} were acknowledged`;
    throw fail('data.corrupt', { file: this.#directory, offset: 0, reason });
  }

  /** A higher term wins. Within a term, a vote wins over no vote. */
  #newerVote(found: RaftMeta, stored: RaftMeta): RaftMeta {
    if (found.term !== stored.term) return found.term > stored.term ? found : stored;
    if (stored.votedFor === null || sameVote(found.votedFor, stored.votedFor)) return found;
    if (found.votedFor === null) return stored;
    const votes = `${voteText(found.votedFor)} and ${voteText(stored.votedFor)}`;
    const actual = `votes of term ${found.term} are ${votes}`;
    throw fail('meta.conflict', { instance: this.#directory, actual });
  }

  /** Whether the file has another term or vote. */
  differsFrom({ term, votedFor }: RaftMeta): boolean {
    const meta = this.#stored?.meta;
    return meta?.term !== term || !sameVote(meta.votedFor, votedFor);
  }

  /**
   * Durable when resolved.
   * @param acknowledged number of the last write that the database has made durable
   */
  async save(
    { write, meta }: Pick<EngineState, 'write' | 'meta'>,
    acknowledged = write,
  ): Promise<void> {
    if (this.#stored?.write === write && this.#stored.acknowledged === acknowledged) return;
    const value: VoteJson = { meta: metaToJson(meta), write, acknowledged };
    await writeSealed(this.#files, join(this.#directory, voteFileName), { format, value });
    this.#stored = { meta, write, acknowledged };
  }
}
