/**
 * The HTTP API of a Consul, Nomad or Vault server, with TLS and a token.
 *
 * The token and the certificates are read for each request, so they can be rotated. The token is
 * sent only in a header. Error messages end up in logs and in Temporal, so they never quote a
 * successful response, and the token is removed from any other.
 */
import { readFile } from 'node:fs/promises';

import type { z } from 'zod';

import { messageOf } from '../../../core/errors.ts';
import { requestUrl, socketOf } from '../../../core/raft/api-address.ts';
import { programs, type ProgramName } from '../../../core/raft/programs.ts';
import type { ServerAccess } from '../../../schemas/agent-config.ts';
import { credentialIn, type CredentialKind } from '../../../schemas/parsing/credential-text.ts';
import { isErrno } from '../../../storage/files/durable-files.ts';
import { callMember, StatusError, type Call } from './http-call.ts';

/** Make one for each query: all of its requests together have the adapter's time limit. */
export class ServerApi {
  readonly #access: ServerAccess;
  readonly #signal: AbortSignal;

  constructor(access: ServerAccess) {
    this.#access = access;
    this.#signal = AbortSignal.timeout(Math.ceil(access.timeoutSeconds * 1000));
  }

  get program(): ProgramName {
    return this.#access.kind;
  }

  /**
   * @param path below `/v1/`
   * @param question the body, for a query that is sent as a POST
   * @throws Error that says why there is no such response
   */
  async get<Shape>(path: string, schema: z.ZodType<Shape>, question?: object): Promise<Shape> {
    return this.#parse(path, schema, await this.send(question ? 'POST' : 'GET', path, question));
  }

  /** As {@link get}, for a report that comes with status 429 if a server is unhealthy. */
  async getHealth<Shape>(path: string, schema: z.ZodType<Shape>): Promise<Shape> {
    return this.#parse(path, schema, await this.#call(path, { method: 'GET', alsoAccepts: 429 }));
  }

  #parse<Shape>(path: string, schema: z.ZodType<Shape>, text: string): Shape {
    const parsed = schema.safeParse(jsonOrNull(text));
    if (parsed.success) return parsed.data;
    const field = parsed.error.issues[0]?.path.join('.') ?? '';
    const what = field === '' ? 'is not a JSON object' : `has no valid "${field}"`;
    throw new Error(
      `it is not a Raft server of ${this.#access.kind}: its response to ${shown(path)} ${what}`,
    );
  }

  /** @returns the response's body @throws StatusError for a refusal, else Error */
  async send(method: Call['method'], path: string, json?: object): Promise<string> {
    return this.#call(path, { method, ...(json && { json }) });
  }

  async #call(path: string, call: Pick<Call, 'method' | 'json' | 'alsoAccepts'>): Promise<string> {
    const { kind, url, timeoutSeconds } = this.#access;
    const [token, tls] = await Promise.all([this.#token(), this.#tls()]);
    try {
      return await callMember({
        ...call,
        url: requestUrl(url, path),
        socketPath: socketOf(url),
        timeoutMs: timeoutSeconds * 1000,
        signal: this.#signal,
        tls,
        ...(token !== null && { secret: { header: programs[kind].tokenHeader, value: token } }),
      });
    } catch (error) {
      if (isErrno(error, 'ERR_OSSL_X509_KEY_VALUES_MISMATCH')) {
        const { keyFile, certFile } = this.#access;
        throw new Error(`${keyFile} is not the key of the certificate in ${certFile}`, {
          cause: error,
        });
      }
      if (!(error instanceof StatusError) || ![401, 403].includes(error.status)) throw error;
      const { tokenFile } = this.#access;
      const who = tokenFile === undefined ? 'without a token' : `to the token in ${tokenFile}`;
      throw new StatusError(error.status, `it denies ${shown(path)} ${who}`);
    }
  }

  async #token(): Promise<string | null> {
    const { tokenFile } = this.#access;
    return tokenFile === undefined ? null : this.#read('tokenFile', tokenFile);
  }

  async #tls(): Promise<NonNullable<Call['tls']>> {
    const { caFile, certFile, keyFile, serverName } = this.#access;
    return {
      // As for the programs' own clients, an intermediate CA is enough.
      ...(caFile !== undefined && {
        ca: await this.#read('caFile', caFile),
        allowPartialTrustChain: true,
      }),
      ...(certFile !== undefined && { cert: await this.#read('certFile', certFile) }),
      ...(keyFile !== undefined && { key: await this.#read('keyFile', keyFile) }),
      ...(serverName !== undefined && { servername: serverName }),
    };
  }

  async #read(kind: CredentialKind, file: string): Promise<string> {
    const what = { tokenFile: 'token', caFile: 'CA', certFile: 'certificate', keyFile: 'key' }[
      kind
    ];
    const bytes = await readFile(file, { signal: this.#signal }).catch((cause: unknown) => {
      throw new Error(`the ${what} file ${file} cannot be read: ${messageOf(cause)}`, { cause });
    });
    return credentialIn(kind, bytes, `the ${what} file ${file}`);
  }
}

function shown(path: string): string {
  return `/v1/${path.replace(/\?.*/, '')}`;
}

function jsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
