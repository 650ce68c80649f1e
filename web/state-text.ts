/** The states that the API names, in words and shapes. */
import { headlineOf, type Headline } from '../core/view/headlines.ts';
import type { Shape } from './parts/mark.tsx';

export interface Shown {
  readonly shape: Shape;
  readonly text: string;
}

export function headlineShown({ tone, text }: Headline): Shown {
  return { shape: tone, text };
}

export function waitShown(kind: string): Shown {
  return stateShown(`waiting-${kind}`);
}

/** Of a stage, an outcome, or `waiting-<kind>`. */
export function stateShown(state: string | null): Shown {
  return headlineShown(headlineOf(state ?? 'running'));
}
