/** Compares two JSON values field by field, for a preview of a change. Pure. */
import { canonicalJson } from './canonical-json.ts';

export interface FieldDifference {
  /** Such as `policy.replica.deleteSource`. */
  readonly field: string;
  /** A text as it is, and any other value as JSON. Null if the field is absent. */
  readonly from: string | null;
  readonly to: string | null;
}

export function fieldDifferences(before: object, after: object): FieldDifference[] {
  const [old, young] = [new Map(fieldsOf(before)), new Map(fieldsOf(after))];
  return [...new Set([...old.keys(), ...young.keys()])]
    .map((field) => ({ field, from: old.get(field) ?? null, to: young.get(field) ?? null }))
    .filter(({ from, to }) => from !== to);
}

function fieldsOf(value: object, above = ''): [string, string][] {
  return Object.entries(value).flatMap(([name, inner]: [string, unknown]): [string, string][] => {
    const field = `${above}${name}`;
    if (inner == null) return [];
    if (typeof inner === 'object' && !Array.isArray(inner)) return fieldsOf(inner, `${field}.`);
    return [[field, typeof inner === 'string' ? inner : canonicalJson(inner)]];
  });
}
