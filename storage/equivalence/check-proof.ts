/** Compares an instance with an earlier proof (EQ-3). The instance may have been written since. */
import type { Proof } from '../../schemas/proof.ts';
import type { Instance } from '../contracts.ts';
import { LogDigest } from '../image/digest/digest-tree.ts';
import type { TransferOptions } from '../image/state-stream.ts';
import { digestInstance, type DigestOptions } from './state-digest.ts';

export type ProofVerdict =
  /** The whole state is the one that was proven. */
  | 'as-proven'
  /** The log is as proven up to the cut, and the replica has been written since. */
  | 'log-as-proven'
  /** Entries of the cut have since been compacted into a snapshot, so no verdict is possible. */
  | 'trimmed'
  /** Entries of the cut were replaced since, by a leader, or are damaged. */
  | 'log-differs';

/** @throws what reading the instance throws; the signal's reason */
export async function checkProof(
  { source, cut, parts, digestVersion }: Proof,
  instance: Instance,
  options: Pick<DigestOptions, 'signal' | 'onProgress'> = {},
): Promise<ProofVerdict> {
  const { root: newest, rootOfVersion1 = newest } = await digestInstance(instance, options);
  if ((digestVersion === 2 ? newest : rootOfVersion1) === source.digest) return 'as-proven';
  const first = BigInt(cut.firstIndex);
  const last = BigInt(cut.lastIndex);
  const { firstIndex, lastIndex } = instance.state();
  if (firstIndex > first) return 'trimmed';
  if (lastIndex < last || firstIndex < first) return 'log-differs';
  const root = await logRoot(instance, { first, last }, options);
  return root === parts.log ? 'log-as-proven' : 'log-differs';
}

async function logRoot(
  instance: Instance,
  { first, last }: { readonly first: bigint; readonly last: bigint },
  { signal }: Pick<TransferOptions, 'signal'>,
): Promise<string> {
  const digest = new LogDigest(first);
  if (last >= first) {
    for await (const batch of instance.read(first, last, { passing: true })) {
      signal?.throwIfAborted();
      digest.append(batch);
    }
  }
  return digest.root().toString('hex');
}
