/**
 * Describes what is wrong with a user's value, in words that follow its name: "members is missing:
 * it must be an object". A schema's own message takes precedence.
 */
import type { z } from 'zod';

const kinds: Readonly<Record<string, string>> = {
  string: 'text',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
  object: 'an object',
  record: 'an object',
  null: 'null',
};

const formats: Readonly<Record<string, string>> = {
  datetime: 'a time such as "2026-01-31T22:00:00Z"',
  url: 'a URL',
  uuid: 'a UUID',
};

/** For `schema.safeParse(value, inPlainWords)`. */
export const inPlainWords = { error: plainIssue };

/** Returns undefined if the package's own message is good enough. */
function plainIssue(issue: z.core.$ZodRawIssue): string | undefined {
  const must = requirementOf(issue);
  if (must === undefined) return undefined;
  if (issue.input === undefined) return `is missing: it must ${must}`;
  return isOfOtherKind(issue) ? `must ${must}, not ${kindOf(issue.input)}` : `must ${must}`;
}

function isOfOtherKind(issue: z.core.$ZodRawIssue): boolean {
  if (issue.code === 'invalid_type') return issue.expected !== 'int';
  // Such as "1" for 1.
  return issue.code === 'invalid_value' && typeof issue.values[0] !== typeof issue.input;
}

function requirementOf(issue: z.core.$ZodRawIssue): string | undefined {
  switch (issue.code) {
    case 'invalid_type': {
      const kind = kinds[issue.expected];
      return kind === undefined ? undefined : `be ${kind}`;
    }
    case 'invalid_value': {
      const values = issue.values.map((value) => JSON.stringify(value));
      return values.length === 1 ? `be ${values.join()}` : `be one of ${values.join(', ')}`;
    }
    case 'too_small': {
      const { minimum, inclusive = true, origin } = issue;
      if (origin === 'string' && Number(minimum) === 1) return 'not be empty';
      return amount(origin, inclusive ? 'at least' : 'more than', minimum);
    }
    case 'too_big':
      return amount(
        issue.origin,
        issue.inclusive === false ? 'less than' : 'at most',
        issue.maximum,
      );
    case 'invalid_format': {
      if (issue.format === 'starts_with') return `begin with ${JSON.stringify(issue['prefix'])}`;
      const format = formats[issue.format];
      return format === undefined ? undefined : `be ${format}`;
    }
    case 'invalid_union': {
      // For a union that a key discriminates. Without such a key, each alternative's problem is
      // reported.
      const { options } = issue;
      if (!Array.isArray(options)) return undefined;
      return `be one of ${options.map((value) => JSON.stringify(value)).join(', ')}`;
    }
    case 'invalid_element':
    case 'invalid_key':
    case 'not_multiple_of':
    case 'unrecognized_keys':
    case 'custom':
    default:
      return undefined;
  }
}

function amount(origin: string, than: string, limit: number | bigint): string {
  const of = { string: 'character', array: 'item', set: 'item' }[origin];
  if (of === undefined) return `be ${than} ${limit}`;
  return `have ${than} ${limit} ${of}${Number(limit) === 1 ? '' : 's'}`;
}

function kindOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'a list';
  return kinds[typeof value] ?? typeof value;
}
