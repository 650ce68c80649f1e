/**
 * Reads values as templates write them. Helm's `quote` and Terraform's variables turn numbers and
 * booleans into text, and `x-` keys hold anchors, as in Compose files. Only what the schema refuses
 * is converted, so a label such as "1" stays text, and a cluster may be named `x-1`.
 */
import type { z } from 'zod';

import { inPlainWords } from './plain-issue.ts';

/** The most problems that are reported. Nobody fixes more at once. */
export const maxProblems = 20;

/** What zod says about a union that has no message of its own. */
const withoutOwnMessage = 'Invalid input';

type Path = readonly (string | number)[];

export interface ValueProblem {
  readonly path: Path;
  readonly message: string;
  /** The type that the schema wants instead, or `absent` for an unknown key. */
  readonly expected?: string;
}

export type Reading<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly problems: readonly ValueProblem[] };

/** A value of undefined removes the key. */
interface Repair {
  readonly path: Path;
  readonly value: unknown;
}

const exact = new WeakSet<z.ZodType>();

/** The same schema without conversions, for a body that must be as the API documents it. */
export function exactly<Schema extends z.ZodType>(schema: Schema): Schema {
  const copy = schema.clone();
  exact.add(copy);
  return copy;
}

export function readGenerated<Value>(schema: z.ZodType<Value>, content: unknown): Reading<Value> {
  const first = read(schema, content);
  if (first.ok || exact.has(schema)) return first;
  const repairs = first.problems.flatMap((problem) => repairOf(content, problem));
  if (repairs.length === 0) return first;
  const second = read(schema, repaired(content, repairs, 0));
  if (second.ok) return second;
  // A text that is wrong for another reason must not be reported as a number.
  const earlier = new Map(first.problems.map((one) => [one.path.join('\n'), one]));
  const asWritten = (one: ValueProblem): ValueProblem =>
    one.expected === 'string' ? (earlier.get(one.path.join('\n')) ?? one) : one;
  return { ok: false, problems: second.problems.map(asWritten) };
}

function read<Value>(schema: z.ZodType<Value>, content: unknown): Reading<Value> {
  const parsed = schema.safeParse(content, inPlainWords);
  if (parsed.success) return { ok: true, value: parsed.data };
  return { ok: false, problems: parsed.error.issues.flatMap((issue) => flatten(issue)) };
}

function repairOf(content: unknown, { path, expected }: ValueProblem): Repair[] {
  if (expected === 'absent')
    return String(path.at(-1)).startsWith('x-') ? [{ path, value: undefined }] : [];
  const text = valueAt(content, path);
  if (typeof text !== 'string') return [];
  if (expected === 'boolean' && /^(?:true|yes|false|no)$/i.test(text))
    return [{ path, value: /^[ty]/i.test(text) }];
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(text) ? [{ path, value: Number(text) }] : [];
}

/** Applies the repairs. A changed value is copied, because aliases share their values. */
function repaired(content: unknown, repairs: readonly Repair[], depth: number): unknown {
  const own = repairs.find(({ path }) => path.length === depth);
  if (own !== undefined) return own.value;
  if (!isObject(content) || repairs.length === 0) return content;
  const byKey = new Map<string, Repair[]>();
  for (const repair of repairs) {
    const key = String(repair.path[depth]);
    if (byKey.get(key)?.push(repair) === undefined) byKey.set(key, [repair]);
  }
  const entries = Object.entries(content).map(
    ([key, value]) => [key, repaired(value, byKey.get(key) ?? [], depth + 1)] as const,
  );
  if (Array.isArray(content)) return entries.map(([, value]) => value);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

export function valueAt(content: unknown, path: Path): unknown {
  let at = content;
  for (const name of path) at = isObject(at) && Object.hasOwn(at, name) ? at[name] : undefined;
  return at;
}

export function isObject(value: unknown): value is Readonly<Record<string | number, unknown>> {
  return typeof value === 'object' && value !== null;
}

/** For a union, reports the problems of the alternative that matched best. */
function flatten(issue: z.core.$ZodIssue, above: Path = []): ValueProblem[] {
  const path = [
    ...above,
    ...issue.path.map((part) => (typeof part === 'number' ? part : String(part))),
  ];
  const { message } = issue;
  if (issue.code === 'unrecognized_keys') {
    return issue.keys.map((key) => ({
      path: [...path, key],
      message: `"${key}" is not a known key`,
      expected: 'absent',
    }));
  }
  if (issue.code === 'invalid_key')
    return issue.issues.map((one) => ({ path, message: one.message }));
  if (issue.code === 'invalid_type') return [{ path, message, expected: issue.expected }];
  if (issue.code !== 'invalid_union' || issue.errors.length === 0) return [{ path, message }];
  const ways = issue.errors.map((errors) => errors.flatMap((error) => flatten(error, path)));
  const deeper = ways.filter((way) => way.every((one) => one.path.length > path.length));
  const knowing = deeper.filter((way) =>
    way.every((one) => one.expected !== 'absent' || one.path.length > path.length + 1),
  );
  const [meant] = [deeper, knowing].find((some) => some.length === 1) ?? [];
  if (meant !== undefined) return meant;
  if (message !== withoutOwnMessage) return [{ path, message }];
  const messages = new Set(ways.flat().map((one) => one.message));
  return [{ path, message: [...messages].join('; or: ') }];
}
