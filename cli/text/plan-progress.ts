/** Says on standard error what a fleet's plan waits for, once the wait takes more than a moment. */
import type { PlanProgress } from '../../client/fleet-estimate.ts';
import { oneLine } from '../../core/text/one-line.ts';

const everyMs = 3_000;
const mostNamed = 5;

export async function withPlanProgress<Result>(
  plan: (onProgress: PlanProgress) => Promise<Result>,
): Promise<Result> {
  // The API reports no progress, so begin with a general text.
  let [line, shown] = ['waiting for the checks of the machines', ''];
  const timer = setInterval(() => {
    if (line !== shown) process.stderr.write(`${(shown = line)}\n`);
  }, everyMs);
  try {
    return await plan((pending, total) => {
      const more = pending.length > mostNamed ? ', and others' : '';
      const names = oneLine(pending.slice(0, mostNamed).join(', '));
      line = `checked ${total - pending.length} of ${total} clusters, waiting for the machines of ${names}${more}`;
    });
  } finally {
    clearInterval(timer);
  }
}
