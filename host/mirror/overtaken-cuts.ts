/** Repeats a validation whose cut the node has compacted or rewritten while it was read. */
import { fail, hasCode } from '../../core/errors.ts';

/** Leaders change occasionally, but a validation that is slower than compaction would never end. */
const mostCuts = 10;

/**
 * Runs a validation, and repeats it a limited number of times if writes overtake its cut.
 * @throws `mirror.overtaken`
 */
export async function withFreshCuts<Result>(
  instance: string,
  validate: () => Promise<Result>,
): Promise<Result> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await validate();
    } catch (cause) {
      if (!hasCode(cause, 'image.source-changed')) throw cause;
      if (attempts < mostCuts) continue;
      throw fail('mirror.overtaken', { action: 'validate', instance, attempts }, { cause });
    }
  }
}
