/** JSON as Go writes it, with bare numbers of 64 bits, whose digits `JSON.parse` would lose. */

/** A string or a whole number. */
const token = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

class WrongShape extends Error {}

/** The fields of a JSON object. One that is missing or of another type ends the parse. */
export class JsonFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(value: unknown) {
    if (typeof value !== 'object' || value === null) throw new WrongShape();
    this.#fields = value as Record<string, unknown>;
  }

  /** An unsigned number of 64 bits. */
  number(name: string): bigint {
    const { digits } = (this.#fields[name] ?? {}) as { digits?: unknown };
    if (typeof digits !== 'string' || !/^\d{1,20}$/.test(digits)) throw new WrongShape();
    if (BigInt(digits) >= 2n ** 64n) throw new WrongShape();
    return BigInt(digits);
  }

  text(name: string): string {
    const value = this.#fields[name];
    if (typeof value !== 'string') throw new WrongShape();
    return value;
  }

  object(name: string): JsonFields {
    return new JsonFields(this.#fields[name]);
  }

  /** Go writes null for a nil slice. */
  list(name: string): JsonFields[] | null {
    const value = this.#fields[name];
    if (value === null) return null;
    if (!Array.isArray(value)) throw new WrongShape();
    return value.map((element) => new JsonFields(element));
  }
}

/** Null if the bytes are not a JSON object, or it lacks something that `read` asks for. */
export function parseExactJson<Result>(
  bytes: Buffer,
  read: (fields: JsonFields) => Result,
): Result | null {
  const wrap = (found: string) => (found.startsWith('"') ? found : `{"digits":"${found}"}`);
  try {
    return read(new JsonFields(JSON.parse(bytes.toString('utf8').replaceAll(token, wrap))));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof WrongShape) return null;
    throw error;
  }
}

/** As `JSON.stringify`, but it also takes bigints. */
export function stringifyExact(value: unknown): string {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(stringifyExact).join(',')}]`;
  const fields = Object.entries(value).map(([name, of]) => `"${name}":${stringifyExact(of)}`);
  return `{${fields.join(',')}}`;
}
