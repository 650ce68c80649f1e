/** The exit code that shells report after Ctrl-C. */
export const interruptedCode = 130;

/**
 * The first signal drains the process. A second signal exits immediately. Call it before the
 * process says that it is ready, because a supervisor may send the signal at once.
 */
export function onStop(stop: () => unknown): void {
  const handler = () => {
    process.once('SIGINT', () => process.exit(interruptedCode));
    void stop();
  };
  process.once('SIGINT', handler);
  process.once('SIGTERM', handler);
}
