/**
 * Every wait for a machine: what it is called, when it is shown, and when it is given up. A step
 * that changes the machine has no limit, because nobody would know how far it has come.
 */
import type { Log } from '../core/log.ts';
import type { MachineCalls } from './contract.ts';

export interface Step {
  /** Follows "waiting for". */
  readonly what: string;
  /** Counted from its last progress. */
  readonly limitSeconds: number;
}

const reads = (what: string, limitSeconds = 180): Step => ({ what, limitSeconds });
const changes = (what: string): Step => ({ what, limitSeconds: Infinity });

export const shellSteps = {
  // Both outlast sshd's LoginGraceTime, and an approval on a phone.
  login: reads('the SSH login', 150),
  sudo: reads('sudo', 150),
  inspect: reads('the inspection'),
  status: reads('its status'),
  upload: reads('the upload', 120),
  unpack: changes('the agent to be unpacked'),
  greeting: reads('the session to start', 120),
} as const;

export const callSteps: Readonly<Record<keyof MachineCalls, Step>> = {
  claim: reads('its lock'),
  acceptsSecrets: reads('the check of the credentials'),
  discover: reads('the discovery of its server'),
  records: reads('its records'),
  diskUse: reads('the size of its storage'),
  serverOutput: reads('the server’s log'),
  finalizeObstacles: reads('the checks before finalize'),
  finalizeWarnings: reads('the checks before finalize'),
  // These read a whole log.
  fullDisk: reads('the examination of its disk', 900),
  storedPeers: reads('the peers in its Raft log', 900),
  survey: reads('the list of its installed files'),
  storageOwner: reads('the check of the storage’s owner'),
  probeTemporal: reads('its connection to Temporal'),
  agentState: reads('the state of its agent'),
  hookProblems: reads('the checks of its hooks'),
  keepSecrets: changes('the credentials to be stored'),
  configure: changes('its agent to be configured'),
  startAgent: changes('its agent to start'),
  admitAgent: changes('its agent to connect'),
  keepJob: changes('the migration to be recorded'),
  uninstall: changes('the temporary files to be removed'),
  trimAndStart: changes('its server to be trimmed and started'),
  replaceFiles: changes('the credentials to be replaced'),
  applyChange: changes('its agent to be changed'),
  undoChange: changes('the change to be undone'),
  settleChange: changes('the change to be finished'),
};

const shownAfterSeconds = 30;
const shownEverySeconds = 60;

const openWaits = new Set<Wait>();

/**
 * Describes the oldest wait that is short or makes progress, for a command that has been silent.
 * Null while a person is asked, because a line would break the prompt.
 */
export function currentWait(): string | null {
  const waits = [...openWaits];
  if (waits.some((wait) => wait.asksPerson)) return null;
  return waits.find((wait) => wait.isMoving)?.text ?? null;
}

/** Shows a wait that has no limit. */
export async function waitingFor<T>(what: string, say: Log, work: () => Promise<T>): Promise<T> {
  const wait = new Wait({ what, limitSeconds: Infinity }, say);
  return work().finally(() => wait.end());
}

/** One step after another. Ticks are counted instead of time, because a laptop may sleep. */
export class Wait {
  /** Resolves with the reason when a step has reached its limit. */
  readonly expired: Promise<string>;
  isExpired = false;
  /** As of the last tick. */
  asksPerson = false;
  #timer: NodeJS.Timeout | undefined;
  #step: Step;
  #detail = '';
  #seconds = 0;
  #progressAt = 0;

  /** @param asksPerson the time does not count while this is true */
  constructor(step: Step, say: Log, asksPerson: () => boolean = () => false) {
    this.#step = step;
    openWaits.add(this);
    this.expired = new Promise((expire) => {
      this.#timer = setInterval(() => {
        this.asksPerson = asksPerson();
        if (this.asksPerson) return this.begin(this.#step);
        this.#seconds += 1;
        const { what, limitSeconds } = this.#step;
        if (this.#seconds - this.#progressAt >= limitSeconds) {
          this.end();
          this.isExpired = true;
          expire(`gave up waiting for ${what} after ${limitSeconds} s without progress`);
        } else if (this.#seconds % shownEverySeconds === shownAfterSeconds)
          say(`still ${this.text}`);
      }, 1_000).unref();
    });
  }

  get step(): Step {
    return this.#step;
  }

  get text(): string {
    return `waiting for ${this.#step.what} (${this.#seconds} s${this.#detail})`;
  }

  /** It has lasted a second, and is not yet stuck. */
  get isMoving(): boolean {
    return this.#seconds > 0 && this.#seconds - this.#progressAt < shownAfterSeconds;
  }

  begin(step: Step): void {
    [this.#step, this.#detail, this.#seconds, this.#progressAt] = [step, '', 0, 0];
  }

  progress(detail: string): void {
    [this.#detail, this.#progressAt] = [`, ${detail}`, this.#seconds];
  }

  end(): void {
    clearInterval(this.#timer);
    openWaits.delete(this);
  }
}

const heldBackMs = 15_000;

/** Calls `tell` if the work delays the report of an error for longer than a clean-up takes. */
export function tellIfLate<T>(work: Promise<T>, tell: () => void): Promise<T> {
  const timer = setTimeout(tell, heldBackMs);
  return work.finally(() => clearTimeout(timer));
}
