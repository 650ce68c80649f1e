/** Lists are given in pages; a cursor says where the next one begins, and for which filters. */
import { z } from 'zod';

export const limitSchema = z.coerce
  .number()
  .int()
  .min(1)
  .max(200)
  .default(50)
  .describe('maximum number of results');

export const cursorSchema = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,1200}$/, 'is not a cursor')
  .exactOptional()
  .describe('the `next` value of the previous page, with the same filters');

export function pageOf<Item extends z.ZodType>(item: Item) {
  return z.object({
    items: z.array(item),
    /** Null at the end. */
    next: z.string().nullable(),
  });
}

/** `?dryRun=true` reports what would be done, and changes nothing. */
export const dryRunSchema = z.object({
  dryRun: z.enum(['true', 'false']).default('false'),
});
