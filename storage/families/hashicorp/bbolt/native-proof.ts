/** Digests and compares bbolt files with the addon's own reader (native/src/bbolt.rs). */
import { nativePart } from '../../../bulk/native-addon.ts';
import type { DatabaseDigest, Pace } from '../../../external-database.ts';
import type { FileHandle } from '../../../files/file-layer.ts';

/**
 * @returns the digest that all files have, null if their contents differ, and `refused` if
 *   TypeScript has to read them: the addon is missing, or has found one damaged
 */
export async function proveNatively(
  files: readonly { readonly file: { readonly handle: FileHandle }; readonly isCopy: boolean }[],
  pace: Pace,
): Promise<DatabaseDigest | null | 'refused'> {
  const sources = files.flatMap(({ file: { handle }, isCopy }) =>
    handle.descriptor === undefined ? [] : { descriptor: handle.descriptor, isCopy },
  );
  const proof = sources.length === files.length ? nativePart?.proveBolt(sources) : null;
  if (proof == null) return 'refused';
  try {
    for (;;) {
      const step = await proof.step();
      if (step === null) return 'refused';
      const { read, isDifferent, digest, buckets, keys } = step;
      await pace(read);
      if (isDifferent) return null;
      if (digest !== undefined) return { digest, buckets, keys };
    }
  } finally {
    await proof.close();
  }
}
