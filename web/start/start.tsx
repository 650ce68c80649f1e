/** Plan and start: choose from the inventory, read the plan's checks, confirm. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

import { useAnswer } from '../answer.ts';
import { answered, calls, type Schemas } from '../api.ts';
import { NoInventory } from '../parts/no-inventory.tsx';
import { grantsText, mayUse } from '../session.ts';
import { firstDraft, isInInventory, type Draft } from './draft.ts';
import { StartForm } from './form.tsx';
import { useKeptDraft } from './kept-draft.ts';
import type { RefusedFields } from './refused-fields.ts';
import { Review } from './review.tsx';

export function Start({ names }: { readonly names: readonly string[] }) {
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/inventory')), {
    name: 'the inventory',
  });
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
  const { draft, isPlanned, fill, plan } = useKeptDraft(() =>
    firstDraft(
      mayUse('operate') || names[0] === 'replica' ? names : ['cluster', ...names.slice(1)],
      clusters,
    ),
  );
  const [refused, setRefused] = useState<RefusedFields>({});
  const isFirst = useRef(true);
  useLayoutEffect(() => {
    // The button that had the focus is gone.
    if (!isFirst.current) document.querySelector<HTMLElement>('main')?.focus();
    isFirst.current = false;
    scrollTo(0, 0);
  }, [isPlanned]);
  if (clusters.length === 0) {
    return <p class="calm">Your role is {grantsText()}, which allows no plan for any cluster.</p>;
  }
  const back = (fields: RefusedFields = {}): void => {
    setRefused(fields);
    history.back();
  };
  // The inventory may have changed since a draft was kept.
  if (isPlanned && isInInventory(draft, clusters))
    return <Review draft={draft} stored={stored} fill={fill} back={back} />;
  const edit = (part: Partial<Draft>): void => {
    setRefused({});
    fill(part);
  };
  return <StartForm {...{ draft, clusters, refused, plan }} fill={edit} />;
}
