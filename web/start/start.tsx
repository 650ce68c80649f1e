/** Plan and start: choose from the inventory, read the plan's checks, confirm. */
import { useState } from 'preact/hooks';

import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { NoInventory } from '../parts/no-inventory.tsx';
import { grantsText, mayUse } from '../session.ts';
import { firstDraft } from './draft.ts';
import { StartForm } from './form.tsx';
import { Review } from './review.tsx';

export function Start({ names }: { readonly names: readonly string[] }) {
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/inventory')), '');
  const isEmpty = data?.inventory.clusters.length === 0;
  return (
    <>
      <nav class="way" aria-label="Breadcrumb">
        <a href="#/">Overview</a>
      </nav>
      <div class="page-head">
        <div>
          <h1>Plan and start</h1>
          <p class="meta">Nothing changes until you have read the plan and confirmed it.</p>
        </div>
      </div>
      {data === null || isEmpty ? (
        <NoInventory refusal={isEmpty ? 'missing' : refusal} />
      ) : (
        <Steps names={names} stored={data} />
      )}
    </>
  );
}

function Steps({
  names,
  stored,
}: {
  readonly names: readonly string[];
  readonly stored: Schemas['StoredInventory'];
}) {
  const clusters = stored.inventory.clusters.filter(({ labels }) => mayUse('operate', labels));
  const [draft, setDraft] = useState(() =>
    firstDraft(
      mayUse('operate') || names[0] === 'replica' ? names : ['cluster', ...names.slice(1)],
      clusters,
    ),
  );
  const [isPlanned, setPlanned] = useState(false);
  const show = (planned: boolean) => {
    setPlanned(planned);
    // The button that had the focus is gone.
    document.querySelector<HTMLElement>('main')?.focus();
    scrollTo(0, 0);
  };
  if (clusters.length === 0) {
    return <p class="calm">Your role is {grantsText()}, which allows no plan for any cluster.</p>;
  }
  if (isPlanned) return <Review draft={draft} stored={stored} back={() => show(false)} />;
  return (
    <StartForm
      draft={draft}
      clusters={clusters}
      fill={(part) => setDraft((before) => ({ ...before, ...part }))}
      plan={() => show(true)}
    />
  );
}
