/** `node:timers/promises`, and the global timers and clocks, on virtual time. */
import { World, type Timer } from '../world.ts';

export function setTimeout(delayMs = 0): Promise<void> {
  return World.current.sleep(delayMs);
}

export function setImmediate(): Promise<void> {
  return World.current.sleep(0);
}

function handleOf(timer: Timer) {
  const handle = { ...timer, ref: () => handle, unref: () => handle };
  return handle;
}

function repeat(work: () => void, everyMs: number) {
  const world = World.current;
  const tick = () => {
    timer = world.after(everyMs, tick);
    work();
  };
  let timer = world.after(everyMs, tick);
  return handleOf({ cancel: () => timer.cancel() });
}

/** For the rest of the process. `process.hrtime` stays real. */
export function useVirtualTime(): void {
  const cancel = (timer: Timer | undefined) => timer?.cancel();
  Object.assign(globalThis, {
    setTimeout: (work: () => void, delayMs = 0) => handleOf(World.current.after(delayMs, work)),
    setInterval: repeat,
    clearTimeout: cancel,
    clearInterval: cancel,
  });
  Date.now = () => World.current.nowMs;
  performance.now = () => World.current.elapsedMs;
}
