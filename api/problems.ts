/** The only place that turns errors into responses (RFC 9457). */
import { STATUS_CODES } from 'node:http';

import { status } from '@grpc/grpc-js';
import { isGrpcServiceError } from '@temporalio/client';
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify';
import type { z } from 'zod';

import { fail, QuorumshiftError } from '../core/errors.ts';
import type { FieldProblem, Problem } from '../schemas/http/problem.ts';
import { meantIssues } from '../schemas/parsing/union-issues.ts';
import { systemFailure } from '../storage/files/system-errors.ts';
import { temporalFailure } from '../worker/temporal/temporal-connection.ts';
import { limits } from './limits.ts';

export const problemType = 'application/problem+json';

/** An internal error, whose details are only in the log. */
const unexpected = {
  code: 'unexpected',
  detail: 'The server hit an internal error',
  remedy: 'Report it, and include the log lines with the id in "instance".',
} as const;

/** A request that fails its schema. The validator creates this error, and it is mapped below. */
export class UnfitRequest extends Error {
  readonly issues: readonly z.core.$ZodIssue[];

  constructor(issues: readonly z.core.$ZodIssue[]) {
    super('the request does not match its schema');
    this.issues = issues;
  }
}

/** Fields that are invalid although the body matches its schema. */
export class UnfitFields extends Error {
  readonly errors: readonly FieldProblem[];
  /** Defaults to `request.invalid`. */
  override readonly cause: QuorumshiftError;

  constructor(errors: readonly FieldProblem[], cause?: QuorumshiftError) {
    const reason = errors.map(({ pointer, detail }) => `${pointer} ${detail}`.trim()).join('; ');
    super(reason);
    this.errors = errors;
    this.cause = cause ?? fail('request.invalid', { reason });
  }
}

/** Maps any thrown value to a problem. `address` is Temporal's, for errors that come from it. */
export function problemOf(
  thrown: unknown,
  context: { instance: string; address: string },
): Problem {
  const { instance, address } = context;
  if (thrown instanceof UnfitFields) {
    return { ...known(thrown.cause, instance), errors: [...thrown.errors] };
  }
  const error = systemFailure(thrown) ?? ofTemporal(thrown, address);
  if (error instanceof QuorumshiftError) return known(error, instance);
  return {
    type: 'about:blank',
    title: STATUS_CODES[500] ?? '',
    status: 500,
    ...unexpected,
    retryable: false,
    instance,
    details: {},
  };
}

function known(error: QuorumshiftError, instance: string): Problem {
  const { code, message, definition, details } = error;
  return {
    type: `urn:quorumshift:error:${code}`,
    title: code.replaceAll(/[.-]/g, ' '),
    status: definition.httpStatus,
    detail: message,
    code,
    remedy: definition.remedy,
    retryable: definition.retryable,
    instance,
    details,
  };
}

/** A cursor is the only input that is passed to Temporal unchecked. */
function ofTemporal(thrown: unknown, address: string): unknown {
  if (isGrpcServiceError(thrown) && thrown.code === status.INVALID_ARGUMENT) {
    return fail('request.invalid', { reason: `Temporal refused it: ${thrown.details}` });
  }
  return temporalFailure({ address, namespace: '' }, thrown);
}

type FrameworkError = Pick<FastifyError, 'code' | 'statusCode' | 'message' | 'validationContext'>;

/** Maps the errors of the HTTP framework, its parsers and the schemas. */
export function requestProblem(
  error: FrameworkError & Partial<Pick<FastifyError, 'cause'>>,
  request: FastifyRequest,
): { readonly error: unknown; readonly errors?: FieldProblem[] } {
  if (error instanceof UnfitRequest) {
    const errors = fieldProblems(error.issues, placeOf(error.validationContext));
    const reason = errors.map(({ pointer, detail }) => `${pointer} ${detail}`).join('; ');
    return { error: fail('request.invalid', { reason }), errors };
  }
  switch (error.code) {
    case 'FST_ERR_CTP_BODY_TOO_LARGE': {
      const bytes = request.routeOptions.bodyLimit ?? limits.bodyBytes;
      return { error: fail('request.body-too-large', { bytes }) };
    }
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return {
        error: fail('request.media-type', {
          actual: request.headers['content-type'] ?? 'sent without a content type',
        }),
      };
    case 'FST_ERR_MAX_PARAM_LENGTH':
      return { error: fail('request.url-too-long', { bytes: limits.urlBytes }) };
    default:
      break;
  }
  const { statusCode } = error;
  if (statusCode !== undefined && statusCode >= 400 && statusCode < 500) {
    return { error: fail('request.invalid', { reason: error.message }) };
  }
  return { error };
}

function placeOf(context: string | undefined): FieldProblem['in'] {
  if (context === 'params') return 'path';
  if (context === 'querystring') return 'query';
  return context === 'headers' ? 'header' : 'body';
}

/** For a union, reports the problems of the alternative that matched best. */
export function fieldProblems(
  issues: readonly z.core.$ZodIssue[],
  place: FieldProblem['in'],
  above: readonly PropertyKey[] = [],
): FieldProblem[] {
  return issues.flatMap((issue) => {
    const path = [...above, ...issue.path];
    if (issue.code === 'unrecognized_keys') {
      const detail = 'is not a known field';
      return issue.keys.map((key) => ({ in: place, pointer: pointerOf([...path, key]), detail }));
    }
    if (issue.code === 'invalid_union' && issue.errors.length > 0) {
      return fieldProblems(meantIssues(issue.errors), place, path);
    }
    return [{ in: place, pointer: pointerOf(path), detail: issue.message }];
  });
}

/** RFC 6901. */
export function pointerOf(path: readonly PropertyKey[]): string {
  return path
    .map((part) => `/${String(part).replaceAll('~', '~0').replaceAll('/', '~1')}`)
    .join('');
}

export function sendProblem(reply: FastifyReply, problem: Problem): FastifyReply {
  if (problem.status === 401) void reply.header('www-authenticate', 'Bearer');
  return reply
    .code(problem.status)
    .type(problemType)
    .serializer((value: unknown) => JSON.stringify(value))
    .send(problem);
}
