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

/** One step after another. Ticks are counted instead of time, because a laptop may sleep. */
export class Wait {
  /** Resolves with the reason when a step has reached its limit. */
  readonly expired: Promise<string>;
  isExpired = false;
  #timer: NodeJS.Timeout | undefined;
  #step: Step;
  #detail = '';
  #seconds = 0;
  #progressAt = 0;

  /** @param asksPerson the time does not count while this is true */
  constructor(step: Step, say: Log, asksPerson: () => boolean = () => false) {
    this.#step = step;
    this.expired = new Promise((expire) => {
      this.#timer = setInterval(() => {
        if (asksPerson()) return this.begin(this.#step);
        this.#seconds += 1;
        const { what, limitSeconds } = this.#step;
        if (this.#seconds - this.#progressAt >= limitSeconds) {
          this.end();
          this.isExpired = true;
          expire(`gave up waiting for ${what} after ${limitSeconds} s without progress`);
        } else if (this.#seconds % shownEverySeconds === shownAfterSeconds)
          say(`still waiting for ${what} (${this.#seconds} s${this.#detail})`);
      }, 1_000).unref();
    });
  }

  get step(): Step {
    return this.#step;
  }

  begin(step: Step): void {
    [this.#step, this.#detail, this.#seconds, this.#progressAt] = [step, '', 0, 0];
  }

  progress(detail: string): void {
    [this.#detail, this.#progressAt] = [`, ${detail}`, this.#seconds];
  }

  end(): void {
    clearInterval(this.#timer);
  }
}

const heldBackMs = 15_000;

/** Calls `tell` if the work delays the report of an error for longer than a clean-up takes. */
export function tellIfLate<T>(work: Promise<T>, tell: () => void): Promise<T> {
  const timer = setTimeout(tell, heldBackMs);
  return work.finally(() => clearTimeout(timer));
}
