/** The present inventory, and how it differs from what the machines report. */
import { useMemo, useState } from 'preact/hooks';

import { instanceText } from '../../core/text/instance-text.ts';
import { useAnswer } from '../answer.ts';
import { answered, calls, change, newKey, Refusal, type Schemas } from '../api.ts';
import { timeText } from '../clock.ts';
import { Refused } from '../parts/refused.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';

type Comparison = NonNullable<Schemas['CompareInventoryOperation']['result']>;

export function Inventory() {
  const { data, refusal } = useAnswer(() => answered(calls.GET('/v1/inventory')), '');
  const [sought, setSought] = useState('');
  const members = useMemo(
    () =>
      (data?.inventory.clusters ?? []).flatMap(({ cluster, members: all }) =>
        all.map((member) => ({ ...member, name: `${cluster}/${member.member}` })),
      ),
    [data],
  );
  const found = members.filter(({ name, host }) => `${name} ${host}`.includes(sought));
  if (refusal?.problem?.status === 404) {
    return (
      <>
        <h1>Inventory</h1>
        <p class="calm">
          No inventory is stored. <code>quorumshift inventory put</code> sets it.
        </p>
      </>
    );
  }
  return (
    <>
      <h1>Inventory</h1>
      {refusal !== null && <Refused refusal={refusal} />}
      {data !== null && (
        <>
          <p class="soft">
            Revision {data.revision}, {timeText(data.at)}, by {data.by}
          </p>
          <Difference />
          <h2>
            Members <span class="count">{found.length}</span>
          </h2>
          <label class="search">
            Search by name or machine
            <input
              type="search"
              value={sought}
              onInput={({ currentTarget }) => setSought(currentTarget.value.trim())}
            />
          </label>
          <VirtualList items={found} label="Members" keyOf={({ name }) => name}>
            {({ name, host, source }) => (
              <div class="row">
                <span class="name">{name}</span>
                <span>{host}</span>
                <small class="more">{instanceText(source)}</small>
              </div>
            )}
          </VirtualList>
        </>
      )}
    </>
  );
}

function Difference() {
  const [state, setState] = useState<Comparison | Refusal | 'asking' | null>(null);
  const compare = async (): Promise<void> => {
    setState('asking');
    try {
      const given = { key: newKey(), body: {} };
      const { result } = await change('/v1/inventory/comparisons', given);
      setState(result as Comparison);
    } catch (error) {
      setState(error instanceof Refusal ? error : new Refusal(null));
    }
  };
  return (
    <section>
      <h2>What the machines report</h2>
      <p>
        <button type="button" disabled={state === 'asking'} onClick={() => void compare()}>
          {state === 'asking' ? 'Asking the machines …' : 'Compare with the machines'}
        </button>{' '}
        <small>
          Equivalent command: <code>quorumshift inventory diff</code>
        </small>
      </p>
      <div aria-live="polite">
        {state instanceof Refusal && <Refused refusal={state} />}
        {state !== null && state !== 'asking' && !(state instanceof Refusal) && (
          <Found comparison={state} />
        )}
      </div>
    </section>
  );
}

function Found({ comparison }: { readonly comparison: Comparison }) {
  const { away, contradictions, differences } = comparison;
  return (
    <>
      <p>
        {contradictions === 0
          ? 'No machine contradicts the inventory.'
          : `${contradictions} replicas contradict the inventory.`}
        {away.length > 0 && ` These machines do not answer: ${away.join(', ')}.`}
      </p>
      {differences.length > 0 && (
        <VirtualList
          items={differences}
          label="Differences"
          keyOf={({ replica, host, kind }) => `${replica} ${host} ${kind}`}
        >
          {({ replica, host, note, declared, reported }) => (
            <div class="row">
              <span class="name">{replica}</span>
              <span>
                {host}: {note}
              </span>
              <small class="more">{reported ?? declared}</small>
            </div>
          )}
        </VirtualList>
      )}
    </>
  );
}
