/**
 * Reads bodies, which must be JSON of limited depth, without `__proto__` and without repeated keys.
 * Of two equal keys the last would count, and the client would not notice.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify';

import { fail, messageOf } from '../../core/errors.ts';
import { repeatedKey } from '../../schemas/parsing/repeated-key.ts';
import { decodeText } from '../../schemas/parsing/text-file.ts';
import { limits } from '../limits.ts';
import { pointerOf, UnfitFields } from '../problems.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Parses and validates the body itself, off the main thread. */
    readonly readBody?: (bytes: Buffer) => Promise<unknown>;
  }
}

/** The result of a route's own `readBody`. It is not validated against a schema again. */
export class ReadBody<Value> {
  readonly value: Value;

  constructor(value: Value) {
    this.value = value;
  }
}

export function takeJsonAlone(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.removeAllContentTypeParsers();
  app.addContentTypeParser<Buffer>(
    'application/json',
    { parseAs: 'buffer' },
    async (request: FastifyRequest, body: Buffer) => {
      // Many clients send this content type with every request.
      if (body.length === 0 && request.method === 'DELETE') return undefined;
      const { readBody } = request.routeOptions.config;
      if (readBody !== undefined) return new ReadBody(await readBody(body));
      const text = textOf(body);
      const value = await new Promise<unknown>((resolve, reject) => {
        void parse(request, text, (error, parsed) => (error ? reject(error) : resolve(parsed)));
      });
      const repeated = repeatedKey(text);
      if (repeated === null) return value;
      const pointer = pointerOf(repeated);
      throw new UnfitFields([{ in: 'body', pointer, detail: 'is given twice' }]);
    },
  );
}

/** @throws `request.invalid` */
function textOf(body: Buffer): string {
  try {
    return bodyText(body);
  } catch (cause) {
    throw fail('request.invalid', { reason: messageOf(cause) }, { cause });
  }
}

/** @throws Error saying why the bytes are not acceptable JSON */
export function bodyText(body: Buffer): string {
  const { text } = decodeText(body);
  if (!isDeeper(text, limits.jsonDepth)) return text;
  throw new Error(`the body is nested deeper than ${limits.jsonDepth} objects and arrays`);
}

/** Checked before parsing, because the parser uses the process's stack. */
function isDeeper(json: string, most: number): boolean {
  let depth = 0;
  let inText = false;
  for (let i = 0; i < json.length; i += 1) {
    const letter = json[i];
    if (inText) {
      if (letter === '\\') i += 1;
      else if (letter === '"') inText = false;
    } else if (letter === '"') {
      inText = true;
    } else if (letter === '{' || letter === '[') {
      depth += 1;
      if (depth > most) return true;
    } else if (letter === '}' || letter === ']') {
      depth -= 1;
    }
  }
  return false;
}
