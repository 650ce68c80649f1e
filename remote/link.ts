/** The command's connection to one machine. */
import { setTimeout as delay } from 'node:timers/promises';

import { ownIdentity } from '../client/own-identity.ts';
import { assert, fail, hasCode, messageOf, QuorumshiftError } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import { oneLine } from '../core/text/one-line.ts';
import {
  jobSchema,
  type Job,
  type MachineCalls,
  type OperatorCalls,
  type Purpose,
} from './contract.ts';
import { Logins } from './logins.ts';
import { fitsOnlyInMemory, obstaclesIn, valuesOf, warningsIn } from './machine-obstacles.ts';
import {
  brokenNode,
  discardScript,
  inspectScript,
  memoryScript,
  sessionScript,
  unpackScript,
  withUnpacked,
  type Placement,
} from './machine-scripts.ts';
import { Disconnected, Peer } from './peer.ts';
import { send, toEnd, type Destination, type RootShell, type SudoPassword } from './root-shell.ts';
import { rejectNode } from './runtime/official-node.ts';
import type { UploadChoice } from './upload-choice.ts';
import type { Upload } from './upload.ts';
import { callSteps, shellSteps, Wait } from './waits.ts';

/** Doubles up to a minute, because many failed logins get an address or an account blocked. */
export function reconnectMs(failures: number): number {
  return Math.min(60_000, 1_000 * 2 ** failures);
}

/** The time that `ssh` gets to end by itself, and to say why. */
const lastWordsMs = 2_000;

/** The same for all machines of a command. */
export interface LinkOptions {
  /** The command that uses the link. By default `migrate`. */
  readonly purpose?: Purpose;
  /** One for all machines, or a choice by each one's inspection. */
  readonly upload: Upload | UploadChoice;
  /** Throws if the command could not use the machine anyway. */
  readonly beforeUpload?: () => Promise<unknown>;
  readonly password: SudoPassword;
  readonly directory?: Placement['directory'];
  /** The programs that the hooks need. */
  readonly tools: readonly string[];
  readonly say: Log;
}

export class Link {
  readonly name: string;
  /** The machine's job when it was last connected. */
  job: Job | null = null;
  /** The inspection found that only {@link openInMemory} can work. */
  needsMemory = false;
  /** Null until the inspection has chosen it. */
  upload: Upload | null;
  readonly #logins: Logins;
  readonly #options: LinkOptions;
  readonly #served: Partial<OperatorCalls> = {};
  #session: { shell: RootShell; peer: Peer<MachineCalls>; ended: Promise<string | null> } | null =
    null;
  #has: readonly string[] = [];
  #isClaimed = false;
  /** The calls that were given up, and that the machine may still be working on. */
  readonly #overdue = new Set<Promise<unknown>>();
  readonly #closing = new AbortController();

  constructor(destination: Destination, options: LinkOptions) {
    this.name = destination ?? 'this machine';
    this.#logins = new Logins(destination, { ...options, shares: true });
    this.#options = options;
    this.upload = typeof options.upload === 'function' ? null : options.upload;
  }

  get #chosen(): Upload {
    assert(this.upload !== null, 'a machine is inspected before it is opened');
    return this.upload;
  }

  get #placement(): Placement {
    return { digest: this.#chosen.digest, directory: this.#options.directory };
  }

  /** Changes nothing. @returns why the machine cannot be used @throws `migrate.unreachable` */
  async inspect(): Promise<string[]> {
    const { upload: choice, directory, tools, say } = this.#options;
    const script = inspectScript({ directory }, ['tar', 'gzip', 'sha256sum', ...tools]);
    const { output, reason } = await this.#logins.run(script, shellSteps.inspect);
    if (reason !== null) throw fail('migrate.unreachable', { machine: this.name, reason });
    [this.#logins.boot] = valuesOf(output, 'boot');
    const upload = typeof choice === 'function' ? await choice(output) : choice;
    if (Array.isArray(upload)) return upload;
    this.upload = upload;
    const facts = withUnpacked(output, upload.digest);
    for (const warning of warningsIn(facts)) say(`${this.name}: warning: ${warning}`);
    this.#has = valuesOf(facts, 'has');
    this.needsMemory = fitsOnlyInMemory(facts, upload.needs);
    return obstaclesIn(facts, upload.needs, this.#options.purpose);
  }

  async open(): Promise<void> {
    const { say } = this.#options;
    const { bytes, contents } = this.#chosen;
    if (!this.#has.includes('runtime')) {
      await this.#options.beforeUpload?.();
      const hasBuild = this.#has.includes('build');
      if (!hasBuild)
        say(`${this.name}: uploading the agent (${Math.round(bytes.length / 1e6)} MB)`);
      const script = unpackScript(this.#placement, hasBuild);
      const { reason, isLost } = await this.#logins.start(
        script,
        hasBuild ? shellSteps.unpack : shellSteps.upload,
        async (shell) => ({
          ...(await toEnd(shell, hasBuild ? undefined : bytes)),
          isLost: shell.wait.isExpired,
        }),
      );
      if (reason?.includes(brokenNode) === true && contents !== undefined && !hasBuild) {
        const remedy = await rejectNode(contents.runtime);
        throw fail('migrate.refused', { machine: this.name, reason: `${reason}; ${remedy}` });
      }
      if (reason !== null)
        throw fail(isLost ? 'migrate.unreachable' : 'migrate.refused', {
          machine: this.name,
          reason,
        });
    }
    await this.#connect().catch(async (error: unknown) => {
      // A session removes the installation itself, but this one has never begun.
      if (this.#session?.shell.hasExited() === true)
        await this.#logins.run(discardScript(this.#placement), shellSteps.unpack);
      throw error;
    });
  }

  /** Connects without writing to a disk. Only the calls of full-disk.ts work then. */
  async openInMemory(): Promise<void> {
    const [upload, { say }] = [this.#chosen, this.#options];
    say(`${this.name}: the agent does not fit on the disk, so the server is examined from memory`);
    await this.#connect(memoryScript(upload), upload.bytes);
  }

  /** Whether it has been opened, and not only inspected. */
  get hasSession(): boolean {
    return this.#session !== null;
  }

  /**
   * Calls a function on the machine.
   * @throws `migrate.unreachable`; `migrate.refused`, with any code in the detail `machineCode`
   */
  async call<Name extends keyof MachineCalls>(
    name: Name,
    ...given: Parameters<MachineCalls[Name]>
  ): Promise<Awaited<ReturnType<MachineCalls[Name]>>> {
    const [machine, session] = [this.name, this.#session];
    if (session === null || (!this.#isClaimed && name !== 'claim'))
      throw fail('migrate.unreachable', { machine, reason: 'it is not connected' });
    const wait = new Wait(callSteps[name], this.#logins.say);
    const answer = session.peer.call(name, ...given);
    const expired = wait.expired.then((reason) => {
      this.#overdue.add(answer);
      answer.finally(() => this.#overdue.delete(answer)).catch(() => {});
      // The removal would wait behind this call, and the next session for this one's lock.
      if (name === 'claim' || this.#closing.signal.aborted) session.peer.close();
      throw fail('migrate.unreachable', { machine, reason });
    });
    try {
      return await Promise.race([answer, expired]).finally(() => wait.end());
    } catch (cause) {
      if (wait.isExpired) throw cause;
      const reason = messageOf(cause).split('\n').map(oneLine).join('\n  ');
      const known = cause instanceof QuorumshiftError && { machineCode: cause.code };
      if (!(cause instanceof Disconnected))
        throw fail('migrate.refused', { machine, reason, ...known });
      throw fail('migrate.unreachable', {
        machine,
        reason: (await session.ended) ?? session.shell.ending(),
      });
    }
  }

  admitAgent(gateway: OperatorCalls, namespace: string): Promise<void> {
    Object.assign(this.#served, gateway);
    return this.call('admitAgent', namespace);
  }

  /** Connects again after each loss. @throws `migrate.refused` if another command has taken over */
  async stayConnected(runId: string, namespace: string): Promise<void> {
    const { say } = this.#options;
    let lastProblem = '';
    const { signal } = this.#closing;
    for (let failures = 0; ; await delay(reconnectMs(failures), null, { signal }).catch(() => {})) {
      await this.#session?.ended;
      if (signal.aborted) return;
      if (failures === 0) say(`${this.name}: disconnected; its agent restarts a stopped server`);
      failures += 1;
      await this.#logins.disconnect();
      // This loop has its own pauses.
      this.#logins.pauses = [];
      // A master may hold the dead connection, but is the only way in once a new login is refused.
      this.#logins.isUnshared = !lastProblem.includes('Permission denied');
      // It may have been rebooted, and its job identifies it.
      this.#logins.boot = undefined;
      try {
        await this.#connect();
        const reason = 'another command has taken the migration over';
        if (this.job?.runId !== runId)
          throw fail('migrate.refused', { machine: this.name, reason });
        await this.call('admitAgent', namespace);
        say(`${this.name}: connected again`);
        [failures, lastProblem] = [0, ''];
      } catch (error) {
        if (!hasCode(error, 'migrate.unreachable') || this.#session?.shell.lacksPassword())
          throw error;
        // Only the operator can renew an SSH certificate, for example.
        if (!signal.aborted && messageOf(error) !== lastProblem)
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
    this.#closing.abort();
    // The session would do that too, but only after this command has returned.
    if (this.job === null && this.#overdue.size === 0) await this.call('uninstall').catch(() => {});
    this.#session?.peer.close();
    await this.#session?.ended;
    await this.#logins.disconnect();
  }

  /** @param input precedes the session's messages */
  async #connect(
    script: string = sessionScript(this.#placement, this.#options.purpose),
    input?: Buffer,
  ): Promise<void> {
    const step = input === undefined ? shellSteps.greeting : shellSteps.upload;
    const { reason } = await this.#logins.start(script, step, async (shell) => {
      if (input !== undefined) send(shell, input);
      return { reason: await this.#greet(shell) };
    });
    if (reason !== null) throw fail('migrate.unreachable', { machine: this.name, reason });
    this.job = jobSchema.nullable().parse(await this.call('claim', ownIdentity()));
    this.#isClaimed = true;
  }

  /** @returns null once the session has started, or else why it has ended */
  #greet(shell: RootShell): Promise<string | null> {
    const peer = new Peer<MachineCalls>(shell.output, shell.input, this.#served);
    const ended = peer.closed.then(async () => {
      await this.#served.hangUp?.();
      return Promise.race([shell.problem, delay(lastWordsMs, null)]).finally(() => shell.kill());
    });
    this.#isClaimed = false;
    this.#session = { shell, peer, ended };
    return Promise.race([
      peer.greeted.then(() => null),
      ended.then((reason) => reason ?? shell.ending()),
    ]).finally(() => shell.wait.end());
  }
}
