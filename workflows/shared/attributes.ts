/**
 * Search attributes as workflows set them: only those that the namespace has, since the server
 * would refuse a whole workflow task for another one. Nothing depends on them.
 */
import { defineSearchAttributeKey, type SearchAttributePair } from '@temporalio/common';
import { upsertSearchAttributes } from '@temporalio/workflow';

import type { SearchAttributeName } from '../../core/temporal/search-attributes.ts';
import { keepSent } from './send-latest-value.ts';

/** Shorter states are skipped, because each change is a write to the server's own database. */
const showAfterMs = 5_000;

export type AttributeValues = Partial<Record<SearchAttributeName, string>>;

/** The registered attributes among `values`, in the form that `startChild` takes. */
export function attributePairs(
  registered: readonly string[],
  values: AttributeValues,
): SearchAttributePair[] {
  return Object.entries(values)
    .filter(([name]) => registered.includes(name))
    .map(([name, value]) => ({ key: defineSearchAttributeKey(name, 'KEYWORD'), value }));
}

/** Publishes the attributes as they change. @returns whether the newest are published */
export function keepShown(
  registered: readonly string[],
  { values, isOver }: { readonly values: () => AttributeValues; readonly isOver: () => boolean },
): () => boolean {
  if (registered.length === 0) return () => true;
  return keepSent({
    value: () => JSON.stringify(values()),
    send: async () => upsertSearchAttributes(attributePairs(registered, values())),
    delayMs: () => (isOver() ? 0 : showAfterMs),
  });
}
