import { timeLimits } from '../../setup/time-limits.ts';

/**
 * The pause between two looks. It is longer after a look that took long, such as a query, because
 * the awaited work needs the CPU. Its limit grows with the wait, so a slow machine is asked less.
 */
const pauseMs = { shortest: 50, perLook: 10, firstLimit: 300, lastLimit: 2_000, ofWait: 0.2 };

export interface Patience {
  /** How long the wait may last without progress. */
  readonly limitMs?: number;
  /** Describes how far the work is. Each text that was not seen before restarts the limit. */
  readonly progress?: () => string;
}

/** Waits for a condition of the outside world, and fails with its name if progress stops. */
export async function eventually<T>(
  what: string,
  look: () => Promise<T | null | undefined | false>,
  { limitMs = timeLimits.wait, progress = () => '' }: Patience = {},
): Promise<T> {
  const stages = new Set<string>();
  const since = Date.now();
  let deadline = Infinity;
  for (;;) {
    const begun = Date.now();
    const seen = await look();
    if (seen !== null && seen !== undefined && seen !== false) return seen;
    const now = Date.now();
    const stage = progress();
    if (!stages.has(stage)) deadline = now + limitMs;
    stages.add(stage);
    if (now > deadline) {
      const where = stage === '' ? '' : ` (at: ${stage})`;
      throw new Error(`not seen after ${limitMs} ms without progress: ${what}${where}`);
    }
    const pause = Math.max(pauseMs.shortest, pauseMs.perLook * (now - begun));
    const limit = Math.max(pauseMs.firstLimit, pauseMs.ofWait * (now - since));
    await new Promise((done) => setTimeout(done, Math.min(pause, limit, pauseMs.lastLimit)));
  }
}

/**
 * Returns the status that a workflow reports. It retries after null, which stands for a late answer
 * on a busy machine.
 */
export function statusOf<Subject, Status>(
  client: { status(subject: Subject): Promise<{ readonly status: Status | null }> },
  subject: Subject,
): Promise<Status> {
  return eventually('an answer of the workflow', async () => (await client.status(subject)).status);
}
