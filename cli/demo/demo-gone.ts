/** Calls `end` in a child of the demo once the demo has gone, also if it went before this call. */
export function whenDemoIsGone(end: () => void): void {
  if (process.connected) process.once('disconnect', end);
  else end();
}
