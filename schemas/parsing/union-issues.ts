/** Chooses which alternative of a union a wrong value was meant to be. */
import type { z } from 'zod';

type Issues = readonly z.core.$ZodIssue[];

/** The issues of the alternative that has the value's type, and knows most of its keys. */
export function meantIssues(alternatives: readonly Issues[]): Issues {
  return alternatives.toSorted((a, b) => distanceOf(a) - distanceOf(b))[0] ?? [];
}

function distanceOf(issues: Issues): number {
  const own = issues.filter(({ path }) => path.length === 0);
  if (own.some(({ code }) => code !== 'unrecognized_keys')) return Number.MAX_SAFE_INTEGER;
  return own.flatMap((issue) => (issue.code === 'unrecognized_keys' ? issue.keys : [])).length;
}
