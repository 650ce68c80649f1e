/** A command's logins to one machine, each of which runs one script as root. */
import { setTimeout as delay } from 'node:timers/promises';

import type { Log } from '../core/log.ts';
import { onlyOn, otherMachine } from './machine-scripts.ts';
import {
  hasMaster,
  startAsRoot,
  toEnd,
  type Destination,
  type RootShell,
  type SudoPassword,
} from './root-shell.ts';
import { SharedConnection } from './shared-connection.ts';
import type { Step } from './waits.ts';

/** A name that leads to five servers by chance misses one of them this often once in 800 times. */
const mostLogins = 30;

/** `ufw limit` refuses the sixth connection in 30 s, and counts those that it has refused. */
const usualPauses = [10, 25];

const pauseSpread = 0.1;

interface LoginOptions {
  readonly password: SudoPassword;
  readonly say: Log;
  /** The scripts share one connection, until {@link Logins.disconnect}. */
  readonly shares?: boolean;
}

export class Logins {
  /** Prints a line about this machine. */
  readonly say: Log;
  /** The boot id of the only machine on which scripts may run. Several may share a name. */
  boot: string | undefined;
  /** The user's `ControlMaster` may take a quarter of an hour to notice a dropped connection. */
  isUnshared = false;
  /** The seconds to wait after each refused connection. */
  pauses: readonly number[] = usualPauses;
  readonly #shared: SharedConnection | null;
  readonly #destination: Destination;
  readonly #password: SudoPassword;

  constructor(destination: Destination, { password, say, shares = false }: LoginOptions) {
    this.#destination = destination;
    this.#password = password;
    this.say = (line) => say(`${destination ?? 'this machine'}: ${line}`);
    this.#shared =
      shares && destination !== null ? new SharedConnection(destination, this.say) : null;
  }

  /** Ends the shared connection. A later script opens another. */
  async disconnect(): Promise<void> {
    await this.#shared?.discard();
  }

  run(script: string, step: Step, input?: Buffer): ReturnType<typeof toEnd> {
    return this.start(script, step, (shell) => toEnd(shell, input));
  }

  /** Logs in again if the script has not begun, and another login may do better. */
  async start<Result extends { readonly reason: string | null }>(
    script: string,
    step: Step,
    use: (shell: RootShell) => Promise<Result>,
  ): Promise<Result> {
    const pauses = [...this.pauses];
    for (let logins = 1; ; logins += 1) {
      const { say, boot, isUnshared } = this;
      const bound = boot === undefined ? script : onlyOn(boot, script);
      const { socket, failed } =
        isUnshared || this.#shared === null ? {} : await this.#shared.use();
      const options = { step, say, isUnshared, socket };
      const shell = failed ?? startAsRoot(this.#destination, bound, this.#password, options);
      const result = await use(shell);
      const isElsewhere = result.reason?.includes(otherMachine) === true;
      if (isElsewhere || shell.wait.isExpired) await this.disconnect();
      if (isElsewhere && logins < mostLogins) continue;
      const pause = shell.isTurnedAway() ? pauses.shift() : undefined;
      if (pause !== undefined) {
        say(`the connection was refused, perhaps by a rate limit; trying again in ${pause} s`);
        // Logins that were dropped together would otherwise meet again.
        await delay(pause * 1000 * (1 + Math.random() * pauseSpread));
        continue;
      }
      const isOwn = isUnshared || (socket ?? failed) !== undefined;
      if (isOwn || !shell.isStuckInLogin() || !(await hasMaster(this.#destination))) return result;
      say('your ControlMaster does not answer; logging in without it');
      this.isUnshared = true;
    }
  }
}
