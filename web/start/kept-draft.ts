/**
 * The form and its plan are two entries of the browser's history, which share one draft in the
 * tab's storage. Back, Forward and a reload therefore keep it, and a link begins a new one.
 */
import { useEffect, useMemo, useState } from 'preact/hooks';

import { newKey } from '../api.ts';
import type { Draft } from './draft.ts';

interface Entry {
  readonly draftKey: string;
  readonly isPlanned?: true;
}

interface KeptDraft {
  readonly draft: Draft;
  readonly isPlanned: boolean;
  readonly fill: (part: Partial<Draft>) => void;
  readonly plan: () => void;
}

function presentEntry(): Entry {
  if (history.state === null) history.replaceState({ draftKey: `draft-${newKey()}` }, '');
  return history.state as Entry;
}

export function useKeptDraft(first: () => Draft): KeptDraft {
  const [{ draftKey, isPlanned }, setEntry] = useState(presentEntry);
  const [edits, setEdits] = useState(0);
  const stored = (): Draft => ({
    ...first(),
    ...(JSON.parse(sessionStorage.getItem(draftKey) ?? '{}') as Partial<Draft>),
  });
  useEffect(() => {
    const { hash } = location;
    const look = (): void => void (location.hash === hash && setEntry(presentEntry()));
    addEventListener('popstate', look);
    return () => removeEventListener('popstate', look);
  }, []);
  return {
    draft: useMemo(stored, [draftKey, edits]),
    // The draft is gone after a sign-out.
    isPlanned: isPlanned === true && sessionStorage.getItem(draftKey) !== null,
    fill: (part) => {
      sessionStorage.setItem(draftKey, JSON.stringify({ ...stored(), ...part }));
      setEdits((before) => before + 1);
    },
    plan: () => {
      sessionStorage.setItem(draftKey, JSON.stringify(stored()));
      history.pushState({ draftKey, isPlanned: true }, '');
      setEntry(presentEntry());
    },
  };
}
