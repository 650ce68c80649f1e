/** A client of the admin protocol, for agents and the command line. */
import type { ClientReadableStream, ClientUnaryCall, ServiceError } from '@grpc/grpc-js';

import { fail } from '../../core/errors.ts';
import type { InstanceUris } from '../../storage/contracts.ts';
import type {
  Caller,
  CutOverResponse,
  DeleteResponse,
  DropRequest,
  FinalizeRequest,
  ListResponse,
  Progress,
  PromoteResponse,
  Proof,
  ReleaseResponse,
  ReplicaStatus,
  StorageHostAdminClient,
} from '../proto/gen/storage_host_admin.ts';

export interface AdminClientOptions {
  readonly socket: string;
  /** Cancels the running call, and the storage host's work for it. */
  readonly signal?: AbortSignal;
}

type Ask<Response> = (
  answer: (error: ServiceError | null, response: Response) => void,
) => ClientUnaryCall;

/** A request about a replica's mirror, and its caller. */
export interface Asked {
  readonly replica: string;
  readonly caller: Caller;
}

/** Every failure is the storage host's own error, `host.unreachable`, or the signal's reason. */
export class AdminClient {
  readonly #client: StorageHostAdminClient;
  readonly #signal: AbortSignal | undefined;

  private constructor(client: StorageHostAdminClient, signal: AbortSignal | undefined) {
    this.#client = client;
    this.#signal = signal;
  }

  static async use<Result>(
    { socket, signal }: AdminClientOptions,
    work: (client: AdminClient) => Promise<Result>,
  ): Promise<Result> {
    // An offline command does without them.
    const [{ credentials }, { StorageHostAdminClient: Client }, { fromGrpcError }] =
      await Promise.all([
        import('@grpc/grpc-js'),
        import('../proto/gen/storage_host_admin.ts'),
        import('./grpc-errors.ts'),
      ]);
    const client = new Client(`unix:${socket}`, credentials.createInsecure());
    try {
      return await work(new AdminClient(client, signal));
    } catch (error) {
      signal?.throwIfAborted();
      throw fromGrpcError(error, socket);
    } finally {
      client.close();
    }
  }

  async list(): Promise<readonly ReplicaStatus[]> {
    const { replicas } = await this.#asked<{ replicas: ReplicaStatus[] }>((answer) =>
      this.#client.list({}, answer),
    );
    return replicas;
  }

  /** The URI schemes that it can open; none if it is of a release that does not report them. */
  async schemes(): Promise<readonly string[]> {
    const { host } = await this.#asked<ListResponse>((answer) => this.#client.list({}, answer));
    return host?.schemes ?? [];
  }

  /**
   * Returns the status of one replica.
   * @throws `session.unknown-replica`
   */
  async show(replica: string): Promise<ReplicaStatus> {
    const { replicas } = await this.#asked<ListResponse>((answer) =>
      this.#client.list({ replica }, answer),
    );
    const found = replicas.find((status) => status.replica === replica);
    if (found !== undefined) return found;
    const served = replicas.map((status) => status.replica).join(', ') || 'none';
    throw fail('session.unknown-replica', { replica, served });
  }

  /** Resolves once dual write has begun. */
  mirror(
    asked: Asked & {
      readonly target: string | InstanceUris;
      readonly bytesPerSecond: number | null;
    },
    onProgress: (progress: Progress) => void,
  ): Promise<void> {
    const { replica, caller, target, bytesPerSecond } = asked;
    const to =
      typeof target === 'string'
        ? { uri: target, uris: undefined }
        : { uri: '', uris: { ...target, groupId: target.groupId ?? '' } };
    const request = { replica, caller, ...to, bytesPerSecond: BigInt(bytesPerSecond ?? 0) };
    return this.#streamed(this.#client.mirror(request), onProgress);
  }

  /**
   * Compares both sides, and returns the proof.
   * @param asked.readWithinSeconds as in the protocol; null uses the storage host's setting
   */
  async prove(
    { readWithinSeconds, ...asked }: Asked & { readonly readWithinSeconds: number | null },
    onProgress: (progress: Progress) => void,
  ): Promise<Proof> {
    let found: Proof | undefined;
    const request = { ...asked, readWithinSeconds: readWithinSeconds ?? undefined };
    await this.#streamed(this.#client.prove(request), ({ progress, proof }) => {
      if (progress !== undefined) onProgress(progress);
      found = proof ?? found;
    });
    if (found !== undefined) return found;
    throw new Error("the storage host's response ended without a proof");
  }

  /**
   * Makes the mirror the primary.
   * @param asked.digest the digest of the proof to rely on; empty for the last proof
   */
  cutOver(asked: Asked & { readonly digest: string }): Promise<CutOverResponse> {
    return this.#asked((answer) => this.#client.cutOver(asked, answer));
  }

  /**
   * Ends dual write after a cutover.
   * @returns the new location of the former primary
   */
  async finalize(
    asked: Asked & Pick<FinalizeRequest, 'deletes' | 'parks' | 'lost'>,
  ): Promise<readonly string[]> {
    const { retired } = await this.#asked<{ retired: string[] }>((answer) =>
      this.#client.finalize(asked, answer),
    );
    return retired;
  }

  /**
   * Promotes one side of a replica that cannot be served.
   * @returns the location of the new primary
   */
  async promote(
    asked: Asked & {
      readonly reason: string;
      readonly side: 'primary' | 'mirror';
      readonly acceptsLoss?: boolean | undefined;
    },
  ): Promise<string> {
    const { replica, caller, reason, side, acceptsLoss } = asked;
    const request = { replica, caller, reason, acceptsLoss, primary: side === 'primary' };
    const { primaryLogUri } = await this.#asked<PromoteResponse>((answer) =>
      this.#client.promote(request, answer),
    );
    return primaryLogUri;
  }

  async drop(asked: Asked & Pick<DropRequest, 'lost'>): Promise<void> {
    await this.#asked<object>((answer) => this.#client.drop(asked, answer));
  }

  /**
   * Hands a replica back to its process permanently.
   * @returns where its process finds its storage
   */
  async release(asked: Asked): Promise<InstanceUris | undefined> {
    const { uris } = await this.#asked<ReleaseResponse>((answer) =>
      this.#client.release(asked, answer),
    );
    return uris;
  }

  /**
   * Deletes a replica and its data.
   * @returns a description of what was not deleted, and why
   */
  async delete(asked: Asked & { readonly reason: string }): Promise<readonly string[]> {
    const { kept } = await this.#asked<DeleteResponse>((answer) =>
      this.#client.delete(asked, answer),
    );
    return kept;
  }

  #asked<Response>(ask: Ask<Response>): Promise<Response> {
    return new Promise((resolve, reject) => {
      const call = ask((error, response) => {
        this.#signal?.removeEventListener('abort', cancel);
        if (error === null) resolve(response);
        else reject(error);
      });
      const cancel = () => call.cancel();
      this.#cancelled(cancel);
    });
  }

  #streamed<Message>(
    call: ClientReadableStream<Message>,
    onMessage: (message: Message) => void,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancel = () => call.cancel();
      const ended = () => this.#signal?.removeEventListener('abort', cancel);
      call.on('data', onMessage);
      call.once('end', () => {
        ended();
        resolve();
      });
      call.on('error', (error) => {
        ended();
        reject(error);
      });
      this.#cancelled(cancel);
    });
  }

  #cancelled(cancel: () => void): void {
    if (this.#signal?.aborted === true) cancel();
    this.#signal?.addEventListener('abort', cancel, { once: true });
  }
}
