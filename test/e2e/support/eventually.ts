/** Between two looks; more after one that took long, as a query: what is awaited needs the CPU. */
const pauseMs = { shortest: 50, longest: 300, perLook: 10 };

/** Waits for a condition of the outside world; fails after so long, saying which. */
export async function eventually<T>(
  what: string,
  look: () => Promise<T | null | undefined | false>,
  timeoutMs = 150_000,
): Promise<T> {
  const deadline = Date.now() + timeoutMs;
  for (;;) {
    const begun = Date.now();
    const seen = await look();
    if (seen !== null && seen !== undefined && seen !== false) return seen;
    const now = Date.now();
    if (now > deadline) throw new Error(`not seen within ${timeoutMs} ms: ${what}`);
    const pause = Math.max(pauseMs.shortest, pauseMs.perLook * (now - begun));
    await new Promise((done) => setTimeout(done, Math.min(pauseMs.longest, pause)));
  }
}

/** What a workflow says of itself; null stands for an answer that was late, on a busy machine. */
export function statusOf<Subject, Status>(
  client: { status(subject: Subject): Promise<{ readonly status: Status | null }> },
  subject: Subject,
): Promise<Status> {
  return eventually('an answer of the workflow', async () => (await client.status(subject)).status);
}
