/** Completes requests before their schema reads them. */
import { randomUUID } from 'node:crypto';

import { fail } from '../core/errors.ts';
import { meantIssues } from '../schemas/parsing/union-issues.ts';

/** The length of a generated id. */
const idLetters = 8;

/** Generates the id of a migration or rollout that has none. */
export function newId(kind: 'm' | 'r'): string {
  return `${kind}-${randomUUID().slice(0, idLetters)}`;
}

/** The value as Temporal would send it, without undefined fields. */
export function asSent(value: object): unknown {
  return JSON.parse(JSON.stringify(value));
}

interface SchemaError {
  readonly issues: readonly {
    readonly path: readonly PropertyKey[];
    readonly message: string;
    readonly errors?: Parameters<typeof meantIssues>[0];
  }[];
}

/** `usage.invalid` for the first field that does not fit. */
export function unfit(subject: string, { issues: [issue] }: SchemaError): Error {
  const [meant] = meantIssues(issue?.errors ?? []);
  if (issue && meant)
    return unfit(subject, { issues: [{ ...meant, path: [...issue.path, ...meant.path] }] });
  const field = issue?.path.join('.') ?? '';
  const where = field === '' ? `the ${subject}` : `"${field}" of the ${subject}`;
  return fail('usage.invalid', { reason: `${where}: ${issue?.message ?? 'it is invalid'}` });
}
