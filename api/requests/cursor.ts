/** Cursors of lists: opaque to clients, and valid only with the filters they were made for. */
import { createHash } from 'node:crypto';

import { z } from 'zod';

import { fail } from '../../core/errors.ts';
import { canonicalJson } from '../../core/text/canonical-json.ts';

const contentSchema = z.strictObject({ of: z.string(), at: z.string() });

export function cursorOf(filters: unknown, at: string): string {
  const content = JSON.stringify({ of: digestOf(filters), at });
  return Buffer.from(content).toString('base64url');
}

/** Where the page begins; null for the first page. @throws `request.invalid` */
export function placeOf(filters: unknown, cursor: string | undefined): string | null {
  if (cursor === undefined) return null;
  const content = contentSchema.safeParse(jsonOf(cursor));
  if (content.success && content.data.of === digestOf(filters)) return content.data.at;
  const reason = 'the cursor must be the "next" value of the previous page, with the same filters';
  throw fail('request.invalid', { reason });
}

function jsonOf(cursor: string): unknown {
  try {
    return JSON.parse(Buffer.from(cursor, 'base64url').toString('utf8'));
  } catch {
    return null;
  }
}

function digestOf(filters: unknown): string {
  return createHash('sha256').update(canonicalJson(filters)).digest('base64url').slice(0, 16);
}
