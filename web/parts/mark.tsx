/** A state by its shape, its text and, last, its colour. */
import { headlineOf, type Headline, type Tone } from '../../core/view/headlines.ts';

const shapes: Readonly<Record<Tone, string>> = {
  moving: 'M3 2.5v9L11 7z',
  soaking: 'M7 1.5a5.5 5.5 0 1 0 .01 0z M7 3.2a3.8 3.8 0 0 1 0 7.6z',
  asks: 'M7 1 13 7 7 13 1 7z',
  held: 'M3 2h3v10H3z M8 2h3v10H8z',
  failed: 'M2 3.4 3.4 2 7 5.6 10.6 2 12 3.4 8.4 7 12 10.6 10.6 12 7 8.4 3.4 12 2 10.6 5.6 7z',
  done: 'M5.4 11.4 1.4 7.4l1.4-1.4 2.6 2.6L11.2 2.8l1.4 1.4z',
  back: 'M6 2v3h3a4 4 0 0 1 0 8H4v-2h5a2 2 0 0 0 0-4H6v3L1.5 6z',
  waits: 'M7 1.5a5.5 5.5 0 1 0 .01 0z M7 3.2a3.8 3.8 0 1 1-.01 0z',
};

interface Shown {
  readonly tone: Tone;
  readonly text: string;
}

export function Shape({ tone }: { readonly tone: Tone }) {
  return (
    <svg class={`shape tone-${tone}`} viewBox="0 0 14 14" aria-hidden="true">
      <path d={shapes[tone]} fill-rule="evenodd" />
    </svg>
  );
}

export function Mark({ tone, text }: Shown) {
  return (
    <span class="mark">
      <Shape tone={tone} />
      {text}
    </span>
  );
}

/** The state of a page's subject. */
export function Badge({ tone, text }: Shown) {
  return (
    <span class={`mark badge tone-${tone}`}>
      <Shape tone={tone} />
      {text}
    </span>
  );
}

export function waitHeadline(kind: string): Headline {
  return headlineOf(`waiting-${kind}`);
}
