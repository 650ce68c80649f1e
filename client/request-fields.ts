/** Completes requests before their schema reads them. */
import { randomUUID } from 'node:crypto';

import { fail } from '../core/errors.ts';

/** Letters of an id that is made here. */
const idLetters = 8;

/** Of a migration or a rollout that was given none. */
export function newId(kind: 'm' | 'r'): string {
  return `${kind}-${randomUUID().slice(0, idLetters)}`;
}

/** As Temporal would send it: a field that is undefined is absent. */
export function asSent(value: object): unknown {
  return JSON.parse(JSON.stringify(value));
}

interface SchemaError {
  readonly issues: readonly { readonly path: readonly PropertyKey[]; readonly message: string }[];
}

/** `usage.invalid` for the first field that does not fit. */
export function unfit(subject: string, { issues: [issue] }: SchemaError): Error {
  const field = issue?.path.join('.') ?? '';
  const where = field === '' ? `the ${subject}` : `"${field}" of the ${subject}`;
  return fail('usage.invalid', { reason: `${where}: ${issue?.message ?? 'it is invalid'}` });
}
