/** Rebuilds the server's errors from its responses. */
import { fail, isErrorCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import type { components } from './gen/paths.ts';
import { isProblem } from './own-responses.ts';
import { FailedResponse } from './retries.ts';

export type Problem = components['schemas']['Problem'];

/** @param body a problem, unless a proxy has answered */
export function responseError(
  url: string,
  body: unknown,
  response: { readonly status: number; readonly headers?: Headers },
): Error {
  const cause = new FailedResponse(response);
  if (!isProblem(body)) {
    const reason = `${cause.message}, but the response is not from the API`;
    return fail('api.unreachable', { url, reason }, { cause });
  }
  const { code, detail, details, errors = [], instance } = body;
  // The request did not arrive in one piece.
  if (instance === 'connection' && code === 'request.invalid')
    return fail('api.unreachable', { url, reason: detail }, { cause });
  // An internal error has no code of the registry, nor has an error of a later release.
  if (!isErrorCode(code)) {
    const reason = `${detail} (${code})`;
    return response.status >= 500
      ? fail('api.failed', { url, reason, instance }, { cause })
      : fail('request.invalid', { reason }, { cause });
  }
  const reason = errors.map((field) => `${field.pointer} ${field.detail}`).join('; ');
  const hasFields = code === 'request.invalid' && reason !== '';
  return new QuorumshiftError(code, hasFields ? { reason } : details, { cause });
}

export function unreachableError(url: string, cause: unknown): Error {
  const of = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause;
  const [first = of] = of instanceof AggregateError ? (of.errors as unknown[]) : [];
  return fail('api.unreachable', { url, reason: messageOf(first) }, { cause });
}
