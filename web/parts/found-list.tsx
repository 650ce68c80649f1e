/** Items that are too large for a virtual list: the first of those that match a search. */
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';

import { TextField } from './field.tsx';

/** A shorter list needs no search. */
const leastSearched = 7;

export function FoundList<Item>({
  items,
  label,
  textOf,
  atOnce,
  children,
}: {
  readonly items: readonly Item[];
  /** Of the search field. */
  readonly label: string;
  readonly textOf: (item: Item) => string;
  readonly atOnce: number;
  readonly children: (shown: readonly Item[]) => ComponentChildren;
}) {
  const [sought, setSought] = useState('');
  const [most, setMost] = useState(atOnce);
  const wanted = sought.trim().toLowerCase();
  const found = items.filter((item) => textOf(item).toLowerCase().includes(wanted));
  return (
    <>
      {items.length >= leastSearched && (
        <div class="search">
          <TextField type="search" label={label} value={sought} set={setSought} />
        </div>
      )}
      {found.length === 0 && wanted !== '' && <p class="calm">Nothing matches the search.</p>}
      {children(found.slice(0, most))}
      {found.length > most && (
        <button type="button" onClick={() => setMost(most + atOnce)}>
          Show more ({found.length - most} left)
        </button>
      )}
    </>
  );
}
