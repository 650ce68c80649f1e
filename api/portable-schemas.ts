/**
 * Rewrites the OpenAPI document's schemas into forms that client generators handle. Each schema
 * still accepts the same values.
 */

interface Schema {
  readonly type?: unknown;
  readonly anyOf?: readonly Schema[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly minimum?: number;
  readonly format?: string;
  readonly default?: unknown;
  readonly description?: string;
}

export function withPortableSchemas<Document extends object>(document: Document): Document {
  // A reviver visits the innermost values first.
  return JSON.parse(JSON.stringify(document), (_key, value: Schema | null) => {
    if (Array.isArray(value?.anyOf)) return flatUnion(value);
    const isSchema = typeof value?.type === 'string' || Array.isArray(value?.type);
    return value !== null && isSchema ? withWidth(withPlainDefault(value)) : value;
  }) as Document;
}

/** Gives a number 64 bits. Generators otherwise use 32, which hold neither sizes nor times. */
function withWidth(schema: Schema): Schema {
  const types = [schema.type].flat();
  if (valuesOf(schema)?.every(Number.isInteger))
    return { ...schema, type: 'integer', format: 'int64' };
  if (types.includes('integer')) return { ...schema, format: 'int64' };
  return types.includes('number') ? { ...schema, format: 'double' } : schema;
}

function withPlainDefault(schema: Schema): Schema {
  return schema.type === 'object' || schema.type === 'array'
    ? withDescribedDefault(schema)
    : schema;
}

/** Moves a default into the description, because generators paste it into their code as JSON. */
function withDescribedDefault({ default: value, ...schema }: Schema): Schema {
  const text = JSON.stringify(value);
  if (value === undefined || text === '{}' || text === '[]') return schema;
  const description = [schema.description, `default: ${text}`].filter(Boolean).join('; ');
  return { ...schema, description };
}

/** Flattens a union, and merges the alternatives that have the same type in generated code. */
function flatUnion({ anyOf = [], ...union }: Schema): Schema {
  const all = anyOf.flatMap((one) => one.anyOf ?? one);
  if (all.filter(({ type }) => type !== 'null').length === 1) return { ...union, anyOf };
  const kept: Schema[] = [];
  for (const { default: _default, ...one } of all) {
    const at = kept.findIndex(({ type }) => type === one.type);
    const both = kept[at] && merged(kept[at], one);
    if (both) kept[at] = both;
    else kept.push(one);
  }
  return withDescribedDefault({
    default: anyOf.find((one) => 'default' in one)?.default,
    ...union,
    ...(kept.length === 1 ? kept[0] : { anyOf: kept }),
  });
}

/** Returns one schema for two of the same type; null if there is none. */
function merged(first: Schema, second: Schema): Schema | null {
  if (first.type === 'integer' && first.minimum === 1 && second.const === 0)
    return { ...first, minimum: 0 };
  if (first.type !== 'string') return null;
  const [words, more] = [valuesOf(first), valuesOf(second)];
  if (words && more) return { type: 'string', enum: [...words, ...more] };
  const pattern = second.pattern ?? (more && `^(${more.join('|')})$`);
  return first.pattern && pattern
    ? { type: 'string', pattern: `${first.pattern}|${pattern}` }
    : null;
}

function valuesOf(schema: Schema): readonly unknown[] | undefined {
  return 'const' in schema ? [schema.const] : schema.enum;
}
