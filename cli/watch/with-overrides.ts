/** Sends the overrides of `--allow` with a request. */
import { hasCode } from '../../core/errors.ts';
import type { Accepted } from '../../workflows/messages.ts';

/**
 * The overrides come first, so that a retry has them. An interrupted run has no workflow that could
 * take them, so they follow the resume that continues it.
 * @param given.isInterrupted asked only if the overrides are refused
 */
export async function withOverrides(given: {
  readonly allow: (() => Promise<unknown>) | undefined;
  readonly isInterrupted: () => Promise<boolean>;
  readonly send: () => Promise<Accepted>;
}): Promise<Accepted> {
  const { allow, isInterrupted, send } = given;
  try {
    await allow?.();
  } catch (error) {
    const isRefused =
      hasCode(error, 'migration.illegal-action') || hasCode(error, 'rollout.illegal-action');
    if (!isRefused || !(await isInterrupted())) throw error;
    const accepted = await send();
    await allow?.();
    return accepted;
  }
  return send();
}
