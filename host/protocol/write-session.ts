/**
 * The mutations that a client sends on one stream or write connection. Each is answered after it is
 * durable, in the order of the requests. A window limits what is unanswered. When it is full the
 * storage host reads nothing more, and the client's sends wait.
 */
import type { ReplicaName } from '../../core/ids.ts';
import { Pipeline } from '../../storage/replication/group-commit.ts';
import type { WriteRequest } from '../proto/gen/storage_host.ts';
import type { ServedReplica } from '../replicas/served-replica.ts';
import { invalidRequest, mutationOf, replicaOf } from './messages.ts';

export type FindReplica = (replica: ReplicaName) => ServedReplica;

/** The limit of a session's unanswered bytes. A single larger mutation is let through. */
export const sessionWindowBytes = 8 * 1024 * 1024;
/** The minimum size counted for an unanswered request, which is about its memory use. */
const requestBytes = 256;

/** The client's end: gets an answer for each request, or one failure, and nothing after it. */
export interface WriteAnswers {
  acknowledge(sequence: bigint): void;
  fail(error: unknown): void;
}

export function bytesOf({ mutation }: WriteRequest): number {
  const { entries, metadata } = mutation ?? {};
  let bytes = requestBytes + (entries?.canonical.length ?? 0) + (metadata?.votedFor?.length ?? 0);
  for (const [key, value] of metadata?.setAuxiliary ?? []) bytes += key.length + value.length;
  for (const key of metadata?.removeAuxiliary ?? []) bytes += key.length;
  return bytes;
}

export class WriteSession {
  readonly #answers: WriteAnswers;
  readonly #find: FindReplica;
  readonly #pipeline = new Pipeline();
  #unanswered = 0;
  #lastSequence = 0n;
  #lastName: ReplicaName | null = null;
  #hasFailed = false;
  /** Whether a request was refused before it reached its replica. No later request is accepted. */
  #hasRefused = false;
  #answered: Promise<void> = Promise.resolve();
  #room: (() => void) | null = null;
  /** The sessions whose mutations arrived here. `end` notifies each that the stream has ended. */
  readonly #sessions = new Map<ServedReplica, { epoch: bigint; end: () => void }>();

  constructor(answers: WriteAnswers, find: FindReplica) {
    this.#answers = answers;
    this.#find = find;
  }

  /** Whether the window has room for the request, which must not be taken before that. */
  hasRoomFor(request: WriteRequest): boolean {
    return this.#unanswered === 0 || this.#unanswered + bytesOf(request) <= sessionWindowBytes;
  }

  /** Resolves when a request has been answered. */
  async answered(): Promise<void> {
    await new Promise<void>((resolve) => (this.#room = resolve));
  }

  /** Submits one request to its replica; false once the session has failed. */
  take(request: WriteRequest): boolean {
    const bytes = bytesOf(request);
    if (this.#hasFailed || this.#hasRefused) return false;
    const applied = this.#apply(request);
    // Awaited later, in its order. Until then a refusal must not count as an unhandled rejection.
    applied.catch(() => {});
    this.#unanswered += bytes;
    const before = this.#answered;
    this.#answered = before.then(async () => {
      await this.#answer(request.sequence, applied);
      this.#unanswered -= bytes;
      this.#room?.();
      this.#room = null;
    });
    return true;
  }

  /** Resolves when every request has been answered; false if the last answer was a failure. */
  async end(): Promise<boolean> {
    await this.#answered;
    return !this.#hasFailed;
  }

  left(): void {
    for (const { end } of this.#sessions.values()) end();
  }

  fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    // A request that is refused before it reaches the replica also ends the pipeline.
    this.#pipeline.failure ??= { error };
    this.#answers.fail(error);
  }

  /** An early refusal is answered in the order of the requests. Nothing after it is accepted. */
  #apply(request: WriteRequest): Promise<void> {
    try {
      return this.#give(request);
    } catch (error) {
      this.#hasRefused = true;
      return Promise.reject(error);
    }
  }

  #give({ replica, epoch, sequence, mutation }: WriteRequest): Promise<void> {
    if (sequence <= this.#lastSequence) {
      throw invalidRequest(
        `sequence numbers must increase, but ${sequence} follows ${this.#lastSequence}`,
      );
    }
    this.#lastSequence = sequence;
    const served = this.#find(this.#nameOf(replica));
    const session = this.#sessions.get(served);
    if (session?.epoch !== epoch) {
      session?.end();
      this.#sessions.set(served, { epoch, end: served.streaming(epoch) });
    }
    return served.apply(epoch, mutationOf(mutation), this.#pipeline);
  }

  /**
   * Cached, because a stream always names the same replica, and checking the name again is slower.
   */
  #nameOf(replica: WriteRequest['replica']): ReplicaName {
    const last = this.#lastName;
    if (last !== null && replica?.cluster === last.cluster && replica.member === last.member) {
      return last;
    }
    this.#lastName = replicaOf(replica);
    return this.#lastName;
  }

  async #answer(sequence: bigint, applied: Promise<void>): Promise<void> {
    try {
      await applied;
      if (!this.#hasFailed) this.#answers.acknowledge(sequence);
    } catch (error) {
      this.fail(error);
    }
  }
}
