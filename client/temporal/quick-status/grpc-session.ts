/**
 * Single gRPC calls over HTTP/2, for a command that makes only one or two, because loading a gRPC
 * library takes longer than the calls. Supports neither proxies nor retries.
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
 */
import { once } from 'node:events';
import {
  connect,
  type ClientHttp2Session,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';

/** Before each message: whether it is compressed (one byte), and its length. */
const prefixBytes = 5;

export interface GrpcCall {
  /** The method to call, as `/package.Service/Method`. */
  readonly path: string;
  readonly message: Buffer;
  readonly headers: Readonly<Record<string, string>>;
  readonly withinMs: number;
}

export class GrpcSession {
  readonly #session: ClientHttp2Session;

  /**
   * Connects to a gRPC server.
   * @param url `http://host:port`, or `https:`, with the settings in `tls`
   * @throws `AbortError` if no HTTP/2 server responds in time
   */
  static async open(
    url: string,
    { withinMs, tls }: { withinMs: number; tls: SecureClientSessionOptions },
  ): Promise<GrpcSession> {
    const session = connect(url, tls);
    try {
      await once(session, 'remoteSettings', { signal: AbortSignal.timeout(withinMs) });
    } catch (error) {
      session.destroy();
      throw error;
    }
    // An error of the session also fails its calls.
    session.on('error', () => {});
    return new GrpcSession(session);
  }

  private constructor(session: ClientHttp2Session) {
    this.#session = session;
  }

  /** Returns the message of a successful response, and null for any other outcome. */
  async call({ path, message, headers, withinMs }: GrpcCall): Promise<Buffer | null> {
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(message.length, 1);
    const stream = this.#session.request(
      {
        ...headers,
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/grpc',
        te: 'trailers',
        'grpc-timeout': `${withinMs}m`,
      },
      { signal: AbortSignal.timeout(withinMs) },
    );
    let status: unknown;
    const readStatus = (fields: IncomingHttpHeaders) => {
      status = fields['grpc-status'];
    };
    // A call that fails without an answer has its status in the headers.
    stream.on('response', readStatus).on('trailers', readStatus);
    stream.end(Buffer.concat([prefix, message]));
    try {
      const answer = Buffer.concat(await stream.toArray());
      return status === '0' ? answer.subarray(prefixBytes) : null;
    } catch {
      return null;
    }
  }

  close(): void {
    this.#session.close();
  }
}
