/**
 * Limits the requests in progress. Holds have capacity of their own, and no caller gets all of
 * either kind, so that nobody's waiting reads keep a freeze or an emergency stop out.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';

import { fail } from '../../core/errors.ts';
import { limits } from '../limits.ts';

const holdRoutes = /^POST \/v1\/(freezes|.+\/(pause|stop))$|^GET \/v1\/operations\//;

/** The read of an operation counts, because the client of a hold waits for its outcome that way. */
export function isForHold({ method, routeOptions }: FastifyRequest): boolean {
  return holdRoutes.test(`${method} ${routeOptions.url}`);
}

export class Gate {
  readonly #counts = new Map<string, number>();

  get size(): number {
    return (this.#counts.get('requests') ?? 0) + (this.#counts.get('holds') ?? 0);
  }

  /** Runs before the caller is known, because finding that out takes a read of the store. */
  readonly enter = async (request: FastifyRequest, reply: FastifyReply): Promise<void> => {
    if (Buffer.byteLength(request.url) > limits.urlBytes) {
      throw fail('request.url-too-long', { bytes: limits.urlBytes });
    }
    const kind = kindOf(request);
    if (kind !== null) this.#take(reply, { key: kind, most: limits[kind], what: kind });
  };

  readonly enterAsCaller = async (request: FastifyRequest, reply: FastifyReply): Promise<void> => {
    const [kind, { principal }] = [kindOf(request), request];
    // Without authentication, all clients are one caller.
    if (kind === null || principal === null || principal.by === 'none') return;
    const most = limits[kind] * limits.shareOfOne;
    this.#take(reply, { key: `${kind} ${principal.id}`, most, what: `${kind} per token` });
  };

  #take(
    { raw }: FastifyReply,
    { key, most, what }: { readonly key: string; readonly most: number; readonly what: string },
  ): void {
    // Its client has left while the token was checked, so no event would free the place.
    if (raw.closed) return;
    const taken = this.#counts.get(key) ?? 0;
    if (taken >= most) throw fail('api.overloaded', { most, what });
    this.#counts.set(key, taken + 1);
    raw.once('close', () => {
      const left = (this.#counts.get(key) ?? 1) - 1;
      if (left === 0) this.#counts.delete(key);
      else this.#counts.set(key, left);
    });
  }
}

function kindOf(request: FastifyRequest): 'requests' | 'holds' | null {
  const { stream, always } = request.routeOptions.config;
  if (stream === true || always === true) return null;
  return isForHold(request) ? 'holds' : 'requests';
}
