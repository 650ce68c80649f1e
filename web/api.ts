/** Calls of the HTTP API, typed by its document. */
import createClient from 'openapi-fetch';

import type { components, paths } from '../client/http/gen/paths.ts';
import { isProblem } from '../client/http/own-responses.ts';
import { sessionToken, signOut } from './session.ts';
import { capitalized } from './wording.ts';

export type Schemas = components['schemas'];
export type Problem = Schemas['Problem'];

/** Where this page lies; a proxy may serve it below a path. */
const place = new URL('.', location.href).href.replace(/\/$/, '');

/** What the server says instead of an answer, or that it says nothing. */
export class Refusal extends Error {
  readonly problem: Problem | null;
  readonly remedy: string;

  constructor(problem: Problem | null) {
    super(problem === null ? 'The server does not answer' : detailOf(problem));
    this.problem = problem;
    this.remedy = isOfInput(problem)
      ? 'Correct that, and try again.'
      : (problem?.remedy ?? 'Check the connection, and that "quorumshift api" is running.');
  }

  /** What is wrong with this field of the request's body, or with a part of it; null if nothing. */
  at(...pointers: readonly string[]): string | null {
    const found = this.problem?.errors?.find(({ pointer }) =>
      pointers.some((one) => `${pointer}/`.startsWith(`${one}/`)),
    );
    return found?.detail ?? null;
  }

  /** The same may be answered in a moment. */
  get mayPass(): boolean {
    const { status } = this.problem ?? { status: 503 };
    return status >= 500 || status === 429;
  }
}

/** The texts of these errors speak to the caller of a command or of the API. */
function isOfInput(problem: Problem | null): boolean {
  return problem?.code === 'usage.invalid' || problem?.code === 'request.invalid';
}

function detailOf(problem: Problem): string {
  const { errors = [], details, detail } = problem;
  if (!isOfInput(problem)) return detail;
  const fields = errors.map((one) => `${fieldText(one.pointer)} ${one.detail}`.trim());
  return capitalized(fields.join('; ') || (details['reason'] ?? detail));
}

/** `soak seconds` for `/policy/soakSeconds`. */
function fieldText(pointer: string): string {
  const name = pointer.split('/').findLast((part) => /\D/.test(part)) ?? '';
  return name.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** Any other error means that no answer came. */
export function refusalOf(error: unknown): Refusal {
  return error instanceof Refusal ? error : new Refusal(null);
}

/** A request that hangs must not keep the next one from being sent. */
const answerWithinMs = 30_000;

export const calls = createClient<paths>({
  baseUrl: place,
  fetch: (asked) => authorized(new Request(asked, { signal: AbortSignal.timeout(answerWithinMs) })),
});

/** The answer of a call. @throws {Refusal} */
export async function answered<Data>(
  call: Promise<{ readonly data?: Data; readonly error?: unknown; readonly response: Response }>,
): Promise<Data> {
  const { data, error, response } = await call.catch(() => {
    throw new Refusal(null);
  });
  if (data !== undefined && response.ok) return data;
  throw new Refusal(isProblem(error) ? error : null);
}

/** A path of the API, with this tab's token. */
export function request(path: string, init: RequestInit = {}): Promise<Response> {
  const signal = init.signal ?? AbortSignal.timeout(answerWithinMs);
  return authorized(new Request(`${place}${path}`, { ...init, signal }));
}

async function authorized(asked: Request): Promise<Response> {
  const token = sessionToken();
  if (token !== null) asked.headers.set('authorization', `Bearer ${token}`);
  const response = await fetch(asked);
  if (response.status === 401) signOut('The token is invalid, expired or revoked.');
  return response;
}

/** A change of any kind, once it has ended; with the same key it counts once. @throws {Refusal} */
export async function change(
  path: string,
  given: { readonly key: string; readonly body?: unknown; readonly method?: string },
): Promise<Schemas['Operation']> {
  const { key, body, method = 'POST' } = given;
  const type = body === undefined ? {} : { 'content-type': 'application/json' };
  const headers = { ...type, 'idempotency-key': key };
  const init = { method, headers, body: body === undefined ? null : JSON.stringify(body) };
  let operation = await operationOf(request(path, init));
  while (operation.state === 'running') {
    await new Promise((resolve) => setTimeout(resolve, 500));
    operation = await operationOf(request(`/v1/operations/${operation.id}`));
  }
  if (operation.problem !== null) throw new Refusal(operation.problem);
  return operation;
}

async function operationOf(asked: Promise<Response>): Promise<Schemas['Operation']> {
  const response = await asked.catch(() => {
    throw new Refusal(null);
  });
  const body: unknown = await response.json().catch(() => null);
  if (response.ok && body !== null) return body as Schemas['Operation'];
  throw new Refusal(isProblem(body) ? body : null);
}

/** For `Idempotency-Key`. Only pages by HTTPS have `crypto.randomUUID`. */
export function newKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}
