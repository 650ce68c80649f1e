/** Everything under way; what waits for a person comes first. */
import { useState } from 'preact/hooks';

import type { Schemas } from '../api.ts';
import { sinceText, timeText } from '../clock.ts';
import { useLive } from '../live.ts';
import { Mark } from '../parts/mark.tsx';
import { Refused } from '../parts/refused.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';
import { linkTo } from '../route.ts';
import { stateShown, waitShown } from '../state-text.ts';

type OverviewState = Schemas['Overview'];
type Run = OverviewState['runs'][number];

const kinds = [
  { kind: 'fleet', title: 'Fleets', one: 'Fleet' },
  { kind: 'cluster', title: 'Clusters', one: 'Cluster' },
  { kind: 'replica', title: 'Single replicas', one: 'Replica' },
] as const;

/** Waits that are listed with what to do; the others are rows of a list. */
const shownWaiting = 12;

/** More runs than are seen at once can be searched. */
const mostSeen = 8;

export function Overview() {
  const { state, refusal } = useLive<OverviewState>('/v1/overview/events');
  const [sought, setSought] = useState('');
  if (refusal !== null) return <Refused refusal={refusal} />;
  if (state === null) {
    return (
      <>
        <h1>Overview</h1>
        <p role="status">Loading …</p>
      </>
    );
  }
  const isEmpty = state.runs.length === 0;
  const wanted = sought.trim().toLowerCase();
  const found = wanted === '' ? state.runs : state.runs.filter((run) => isFound(run, wanted));
  return (
    <>
      <h1>Overview</h1>
      <Waiting waiting={state.waiting} isIdle={isEmpty} />
      {state.runs.length > mostSeen && (
        <label class="search">
          Search by name or state
          <input
            type="search"
            value={sought}
            onInput={({ currentTarget }) => setSought(currentTarget.value)}
          />
        </label>
      )}
      {found.length === 0 && !isEmpty && (
        <p class="calm">Nothing in progress matches the search.</p>
      )}
      {kinds.map(({ kind, title }) => {
        const runs = found.filter((run) => run.kind === kind);
        return runs.length === 0 ? null : <Runs key={kind} title={title} runs={runs} />;
      })}
      {!state.isWhole && (
        <p class="soft">
          The newest 1,000 of each kind are listed; <code>quorumshift list</code> lists them all.
        </p>
      )}
      {state.ended.length > 0 && <Ended ended={state.ended} />}
    </>
  );
}

function isFound({ name, id, fleet, state }: Run, wanted: string): boolean {
  const { text } = stateShown(state);
  return [name, id, fleet, text].some((part) => part?.toLowerCase().includes(wanted));
}

function Waiting({
  waiting,
  isIdle,
}: {
  readonly waiting: OverviewState['waiting'];
  readonly isIdle: boolean;
}) {
  if (waiting.length === 0) {
    return (
      <p class="calm">
        <Mark
          shape="done"
          text={isIdle ? 'Nothing is in progress.' : 'Nothing is waiting for you.'}
        />
      </p>
    );
  }
  const rest = waiting.slice(shownWaiting);
  return (
    <section aria-labelledby="waiting">
      <h2 id="waiting">
        Waiting for you <span class="count">{waiting.length}</span>
      </h2>
      <ul class="waiting">{waiting.slice(0, shownWaiting).map(waitingItem)}</ul>
      {rest.length > 0 && (
        <details>
          <summary>{rest.length} more</summary>
          <VirtualList
            items={rest}
            label="More runs waiting for you"
            keyOf={({ kind, name }) => `${kind}/${name}`}
          >
            {waitingRow}
          </VirtualList>
        </details>
      )}
    </section>
  );
}

function waitingItem({ kind, name, waits, reason, remedy, sinceMs }: OverviewState['waiting'][0]) {
  return (
    <li key={`${kind}/${name}`}>
      <div>
        <a href={linkTo(kind, name)}>{name}</a> <small>{kind}</small>
      </div>
      <Mark {...waitShown(waits)} />
      <p>
        {reason}
        {remedy !== null && <small>What to do: {remedy}</small>}
      </p>
      {sinceMs !== null && <small class="since">for {sinceText(sinceMs)}</small>}
    </li>
  );
}

function waitingRow({ kind, name, waits, reason }: OverviewState['waiting'][0]) {
  return (
    <a class="row" href={linkTo(kind, name)}>
      <span class="name">
        {name}
        <small>{kind}</small>
      </span>
      <Mark {...waitShown(waits)} />
      <small class="more">{reason}</small>
    </a>
  );
}

function Runs({ title, runs }: { readonly title: string; readonly runs: readonly Run[] }) {
  return (
    <section>
      <h2>
        {title} <span class="count">{runs.length}</span>
      </h2>
      <VirtualList items={runs} label={title} keyOf={({ name }) => name}>
        {({ kind, name, id, state, phase, startedAt, fleet }) => (
          <a class="row" href={linkTo(kind, name)}>
            <span class="name">
              {name}
              <small>{fleet === null ? id : `${id ?? ''} · fleet ${fleet}`}</small>
            </span>
            <Mark {...stateShown(state)} />
            <small class="more">
              {phase !== null && `${phase} · `}began {timeText(startedAt)}
            </small>
          </a>
        )}
      </VirtualList>
    </section>
  );
}

function Ended({ ended }: { readonly ended: OverviewState['ended'] }) {
  return (
    <section>
      <h2>Recently ended</h2>
      <ul class="rows">
        {ended.map(({ kind, name, id, run, closedAt, outcome }) => (
          <li key={`${kind}/${name}/${closedAt}`}>
            <a class="row" href={linkTo(kind, name)}>
              <span class="name">
                {name}
                <small>{id}</small>
              </span>
              <Mark {...stateShown(outcome ?? run)} />
              <small class="more">
                {kind} · {closedAt !== null && timeText(closedAt)}
              </small>
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}
