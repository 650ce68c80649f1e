/**
 * Quorumshift as its users run it: agents, control workers and commands, each a process of its own,
 * against a Temporal server. What the tests' environments of a replica, a cluster and a fleet have
 * in common.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import type { Client } from '@temporalio/client';

import { messageOf } from '../../../core/errors.ts';
import {
  connectClient,
  type TemporalTarget,
} from '../../../worker/temporal/temporal-connection.ts';
import { eventually } from './eventually.ts';
import { ReadyProcesses } from './ready-processes.ts';

/** Of a status, enough to see where it stands. */
const shownCharacters = 6000;

/** What every environment begins with. */
export interface Beginnings {
  /** A directory of its own, removed at the end. */
  readonly root: string;
  readonly server: TemporalTarget;
  readonly temporal: Client;
}

export async function begin(name: string, server: TemporalTarget): Promise<Beginnings> {
  const root = await mkdtemp(join(tmpdir(), `quorumshift-${name}-`));
  return { root, server, temporal: await connectClient(server) };
}

export abstract class ProductEnvironment {
  readonly root: string;
  readonly temporal: Client;
  readonly #server: TemporalTarget;
  readonly #processes = new ReadyProcesses();

  protected constructor({ root, server, temporal }: Beginnings) {
    this.root = root;
    this.temporal = temporal;
    this.#server = server;
  }

  get address(): string {
    return this.#server.address;
  }

  /** The environment variables that its processes and commands receive. */
  get env(): Readonly<Record<string, string>> {
    const { address, namespace } = this.#server;
    return { TEMPORAL_ADDRESS: address, TEMPORAL_NAMESPACE: namespace, NO_COLOR: '1' };
  }

  path(...names: string[]): string {
    return join(this.root, ...names);
  }

  /**
   * Starts `quorumshift <args>` under a name that the test chooses. Returns what the process prints
   * once it is ready.
   */
  protected async launch(name: string, args: readonly string[], command?: string): Promise<string> {
    return this.#processes.start(name, args, this.env, command);
  }

  /** Kills the process with SIGKILL, and waits until it has ended. */
  async kill(name: string): Promise<void> {
    await this.#processes.kill(name);
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#processes.signal(name, signal);
  }

  /** Null while the process runs. */
  exitCode(name: string): number | null {
    return this.#processes.exitCode(name);
  }

  /** Kills all launched processes at once. */
  async killAll(): Promise<void> {
    await this.#processes.killAll();
  }

  untilPrinted(text: RegExp): Promise<void> {
    return this.#processes.untilPrinted(text);
  }

  hasPrinted(text: string): boolean {
    return this.#processes.hasPrinted(text);
  }

  /** The last part of the output of all its processes. */
  get log(): string {
    return this.#processes.log;
  }

  /** Waits for a status that satisfies `holds`. A failure shows the last status and the log. */
  protected async statusOnce<Status>(
    ask: () => Promise<{ readonly status: Status | null }>,
    what: string,
    holds: (status: Status) => boolean,
  ): Promise<Status> {
    let seen: unknown = null;
    const look = async () => {
      try {
        const answer = await ask();
        seen = answer;
        return answer.status !== null && holds(answer.status) ? answer.status : null;
      } catch (error) {
        // A server that was killed is back in a moment.
        seen = messageOf(error);
        return null;
      }
    };
    try {
      return await eventually(what, look, { progress: () => stagesIn(seen) });
    } catch (error) {
      const shown = JSON.stringify(seen, null, 1).slice(0, shownCharacters);
      throw new Error(`${messageOf(error)}\n${shown}\n${this.log}`, { cause: error });
    }
  }

  async close(): Promise<void> {
    await this.killAll();
    await this.temporal.connection.close();
    await rm(this.root, { recursive: true, force: true });
  }
}

/** Lists how far a status is. Its times and its other counters change even if it is stuck. */
function stagesIn(status: unknown): string {
  return String(
    JSON.stringify(status).match(/"(?:phase|stage|state|outcome|moved)":(?:"[^"]*"|\d+)/g),
  );
}
