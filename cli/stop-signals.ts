/** As shells name an end by Ctrl-C. */
export const interruptedCode = 130;

/** The first signal drains; a second one ends at once. */
export function onStop(stop: () => unknown): void {
  const handler = () => {
    process.once('SIGINT', () => process.exit(interruptedCode));
    void stop();
  };
  process.once('SIGINT', handler);
  process.once('SIGTERM', handler);
}
