/** The command's connection to one machine. */
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

import { fail, hasCode, messageOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { ownIdentity } from '../client/own-identity.ts';
import { oneLine } from '../core/text/one-line.ts';
import { jobSchema, type Job, type MachineCalls, type OperatorCalls } from './contract.ts';
import { Disconnected, Peer } from './peer.ts';
import { obstacleIn, scripts, startAsRoot, type Destination } from './root-shell.ts';
import type { Upload } from './upload.ts';

const reconnectMs = 2_000;

/** The time that `ssh` gets to end by itself, and to say why. */
const lastWordsMs = 2_000;

export class Link {
  readonly name: string;
  /** The machine's job when it was last connected. */
  job: Job | null = null;
  readonly #destination: Destination;
  readonly #upload: Upload;
  readonly #served: Partial<OperatorCalls> = {};
  #session: { peer: Peer<MachineCalls>; ended: Promise<string | null> } | null = null;
  #hasRuntime = false;
  #isClaimed = false;
  #isClosed = false;

  constructor(destination: Destination, upload: Upload) {
    this.name = destination ?? 'this machine';
    this.#destination = destination;
    this.#upload = upload;
  }

  /** Changes nothing. @throws `migrate.unreachable`, `migrate.refused` */
  async inspect(): Promise<void> {
    const facts = await this.#run(scripts.inspect, 'migrate.unreachable');
    const reason = obstacleIn(facts);
    if (reason !== null) throw fail('migrate.refused', { machine: this.name, reason });
    this.#hasRuntime = facts.includes('has=runtime');
  }

  async open(say: Log): Promise<void> {
    const { bytes } = this.#upload;
    if (!this.#hasRuntime) {
      say(`${this.name}: uploading the agent (${Math.round(bytes.length / 1e6)} MB)`);
      await this.#run(scripts.unpack, 'migrate.refused', bytes);
    }
    await this.#connect();
  }

  /** @throws `migrate.unreachable`, `migrate.refused` */
  async call<Name extends keyof MachineCalls>(
    name: Name,
    ...given: Parameters<MachineCalls[Name]>
  ): Promise<Awaited<ReturnType<MachineCalls[Name]>>> {
    const [machine, session] = [this.name, this.#session];
    if (session === null || (!this.#isClaimed && name !== 'claim'))
      throw fail('migrate.unreachable', { machine, reason: 'it is not connected' });
    try {
      return await session.peer.call(name, ...given);
    } catch (cause) {
      const reason = oneLine(messageOf(cause));
      if (!(cause instanceof Disconnected)) throw fail('migrate.refused', { machine, reason });
      throw fail('migrate.unreachable', { machine, reason: (await session.ended) ?? reason });
    }
  }

  admitAgent(gateway: OperatorCalls, namespace: string): Promise<void> {
    Object.assign(this.#served, gateway);
    return this.call('admitAgent', namespace);
  }

  /** Connects again after each loss. @throws `migrate.refused` if another command has taken over */
  async stayConnected(runId: string, namespace: string, say: Log): Promise<void> {
    let lastProblem = '';
    for (let wasConnected = true; ; await delay(reconnectMs)) {
      await this.#session?.ended;
      if (this.#isClosed) return;
      if (wasConnected) say(`${this.name}: disconnected; its agent restarts a stopped server`);
      wasConnected = false;
      try {
        await this.#connect();
        const reason = 'another command has taken the migration over';
        if (this.job?.runId !== runId)
          throw fail('migrate.refused', { machine: this.name, reason });
        await this.call('admitAgent', namespace);
        say(`${this.name}: connected again`);
        [wasConnected, lastProblem] = [true, ''];
      } catch (error) {
        if (!hasCode(error, 'migrate.unreachable')) throw error;
        // Only the operator can renew an SSH certificate, for example.
        if (!this.#isClosed && messageOf(error) !== lastProblem)
          say(`waiting: ${messageOf(error)}`);
        lastProblem = messageOf(error);
      }
    }
  }

  async keepJob(job: Job): Promise<void> {
    this.job = job;
    await this.call('keepJob', job);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // The session would do that too, but only after this command has returned.
    if (this.job === null) await this.call('uninstall').catch(() => {});
    this.#session?.peer.close();
    await this.#session?.ended;
  }

  async #connect(): Promise<void> {
    const { child, problem } = startAsRoot(this.#destination, scripts.session(this.#upload.digest));
    const peer = new Peer<MachineCalls>(child.stdout, child.stdin, this.#served);
    const ended = peer.closed.then(async () => {
      await this.#served.hangUp?.();
      return Promise.race([problem, delay(lastWordsMs, null)]).finally(() => child.kill());
    });
    this.#isClaimed = false;
    this.#session = { peer, ended };
    this.job = jobSchema.nullable().parse(await this.call('claim', ownIdentity()));
    this.#isClaimed = true;
  }

  async #run(
    script: (digest: string) => string,
    code: 'migrate.unreachable' | 'migrate.refused',
    input?: Buffer,
  ): Promise<string> {
    const { child, problem } = startAsRoot(this.#destination, script(this.#upload.digest));
    child.stdin.end(input);
    const [output, reason] = await Promise.all([text(child.stdout).catch(() => ''), problem]);
    if (reason !== null) throw fail(code, { machine: this.name, reason });
    return output;
  }
}
