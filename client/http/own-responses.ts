/**
 * Tells the API's responses from those of a proxy, by the fields that every release has sent.
 * Browsers also run this code.
 */
import type { components } from './gen/paths.ts';

export function hasFields(body: unknown, ...names: readonly string[]): boolean {
  return typeof body === 'object' && body !== null && names.every((name) => name in body);
}

export function isProblem(body: unknown): body is components['schemas']['Problem'] {
  return hasFields(body, 'code', 'detail', 'remedy', 'retryable');
}

export function isRunReport(body: unknown): boolean {
  return hasFields(body, 'run', 'startedAt', 'status');
}

export function isRunResult(body: unknown): boolean {
  if (!hasFields(body, 'result')) return false;
  const { result } = body as { readonly result: unknown };
  return result === null || hasFields(result, 'outcome');
}

export function isEventStream({ status, headers }: Response): boolean {
  return status === 200 && headers.get('content-type')?.startsWith('text/event-stream') === true;
}
