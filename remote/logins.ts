/** A command's logins to one machine, each of which runs one script as root. */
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
import type { Step } from './waits.ts';

/** A name that leads to five servers by chance misses one of them this often once in 800 times. */
const mostLogins = 30;

export class Logins {
  /** Prints a line about this machine. */
  readonly say: Log;
  /** The boot id of the only machine on which scripts may run. Several may share a name. */
  boot: string | undefined;
  /** The user's `ControlMaster` may take a quarter of an hour to notice a dropped connection. */
  isUnshared = false;
  readonly #destination: Destination;
  readonly #password: SudoPassword;

  constructor(
    destination: Destination,
    { password, say }: { readonly password: SudoPassword; readonly say: Log },
  ) {
    this.#destination = destination;
    this.#password = password;
    this.say = (line) => say(`${destination ?? 'this machine'}: ${line}`);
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
    for (let logins = 1; ; logins += 1) {
      const { say, boot, isUnshared } = this;
      const bound = boot === undefined ? script : onlyOn(boot, script);
      const shell = startAsRoot(this.#destination, bound, this.#password, {
        step,
        say,
        isUnshared,
      });
      const result = await use(shell);
      if (result.reason?.includes(otherMachine) === true && logins < mostLogins) continue;
      if (isUnshared || !shell.isStuckInLogin() || !(await hasMaster(this.#destination)))
        return result;
      say('your ControlMaster does not answer; logging in without it');
      this.isUnshared = true;
    }
  }
}
