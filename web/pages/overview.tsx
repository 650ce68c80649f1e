/** Everything in progress; what waits for a person comes first. */
import { useState } from 'preact/hooks';

import { headlineOf } from '../../core/view/headlines.ts';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { TextField } from '../parts/field.tsx';
import { Mark, waitHeadline } from '../parts/mark.tsx';
import { Loading } from '../parts/panel.tsx';
import { Bar } from '../parts/progress.tsx';
import { Refused } from '../parts/refused.tsx';
import { Since, Time } from '../parts/time.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';
import { linkTo, reportLink } from '../route.ts';
import { StartLink } from '../start/start-link.tsx';
import { Interrupted } from './interrupted.tsx';
import { familyOf, withShortDigests } from '../wording.ts';
import { sameStorage } from '../../core/view/rollout-policy.ts';

type OverviewState = Schemas['Overview'];
type Run = OverviewState['runs'][number];
type Wait = OverviewState['waiting'][number] & Pick<Run, 'headline'>;

const kinds = [
  { kind: 'fleet', title: 'Fleets' },
  { kind: 'cluster', title: 'Clusters' },
  { kind: 'replica', title: 'Single replicas' },
] as const;

/** Waits that are listed with what to do; the others are rows of a list. */
const shownWaiting = 12;

/** More runs than are seen at once can be searched. */
const mostSeen = 8;

export function Overview() {
  const { state, refusal } = useLive<OverviewState>('/v1/overview/events', 'the runs');
  return (
    <>
      <div class="page-head">
        <h1>Overview</h1>
        <StartLink within="any">Plan a migration</StartLink>
      </div>
      {refusal !== null && <Refused refusal={refusal} />}
      <Interrupted />
      {state === null ? refusal === null && <Loading /> : <Lists state={state} />}
    </>
  );
}

function Lists({ state }: { readonly state: OverviewState }) {
  const [sought, setSought] = useState('');
  const isEmpty = state.runs.length === 0;
  const waits = ownWaits(state);
  const wanted = sought.trim().toLowerCase();
  const found = wanted === '' ? state.runs : state.runs.filter((run) => isFound(run, wanted));
  return (
    <>
      {state.unanswered !== null && (
        <p class="callout tone-failed" role="alert">
          <strong>No run can make progress or ask for you,</strong> because {state.unanswered}. What
          to do: check that "quorumshift control" is running.
        </p>
      )}
      {(state.unanswered === null || waits.length > 0) && (
        <Waiting waiting={waits} isIdle={isEmpty} />
      )}
      {state.runs.length > mostSeen && (
        <div class="search">
          <TextField type="search" label="Search by name or state" value={sought} set={setSought} />
        </div>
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
      <p class="soft">
        <a href="#/reports">Reports of earlier runs</a>
      </p>
    </>
  );
}

/** A running fleet asks once to finalize all its clusters. */
function ownWaits({ waiting, runs }: OverviewState): Wait[] {
  const fleets = new Set(runs.flatMap(({ kind, name }) => (kind === 'fleet' ? name : [])));
  const theirs = new Set(runs.flatMap(({ name, fleet }) => (fleets.has(fleet ?? '') ? name : [])));
  const headlines = new Map(runs.map(({ kind, name, headline }) => [`${kind}/${name}`, headline]));
  return waiting
    .filter(
      ({ kind, name, waits }) => !(kind === 'cluster' && waits === 'finalize' && theirs.has(name)),
    )
    .map((one) => ({
      ...one,
      headline: headlines.get(`${one.kind}/${one.name}`) ?? waitHeadline(one.waits),
    }));
}

function isFound({ name, id, fleet, headline }: Run, wanted: string): boolean {
  return [name, id, fleet, headline.text].some((part) => part?.toLowerCase().includes(wanted));
}

function Waiting({
  waiting,
  isIdle,
}: {
  readonly waiting: readonly Wait[];
  readonly isIdle: boolean;
}) {
  if (waiting.length === 0) {
    const text = isIdle ? 'Nothing is in progress.' : 'Nothing is waiting for you.';
    return (
      <p class="calm">
        <Mark tone="done" text={text} />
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

function waitingItem({ kind, name, headline, reason, remedy, sinceMs }: Wait) {
  return (
    <li key={`${kind}/${name}`} class={`tone-${headline.tone}`}>
      <div class="name">
        <a href={linkTo(kind, name)}>{name}</a> <small>{kind}</small>
      </div>
      <Mark {...headline} />
      <p>
        {reason !== null && withShortDigests(reason)}
        {remedy !== null && <small>What to do: {remedy}</small>}
      </p>
      <small class="more">{sinceMs !== null && <Since ms={sinceMs} />}</small>
    </li>
  );
}

function waitingRow({ kind, name, headline, reason }: Wait) {
  return (
    <a class="row" href={linkTo(kind, name)}>
      <span class="name">
        {name}
        <small>{kind}</small>
      </span>
      <Mark {...headline} />
      <small>{reason}</small>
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
        {runRow}
      </VirtualList>
    </section>
  );
}

function runRow({ kind, name, id, headline, phase, startedAt, fleet, progress }: Run) {
  const to =
    progress?.to == null || progress.to === sameStorage
      ? ''
      : `${kind === 'replica' ? ',' : ''} to ${familyOf(progress.to)}`;
  return (
    <a class="row" href={linkTo(kind, name)}>
      <span class="name">
        {name}
        <small>{fleet === null ? id : `in fleet ${fleet}`}</small>
      </span>
      <Mark {...headline} />
      <span class="advance">
        {progress !== null && <Bar parts={progress.parts} />}
        <small>{progress === null ? phase : `${progress.text}${to}`}</small>
      </span>
      <small class="more">
        started <Time at={startedAt} />
      </small>
    </a>
  );
}

/** The screen of a name shows its newest run, so a row links to its own run's report. */
function Ended({ ended }: { readonly ended: OverviewState['ended'] }) {
  return (
    <section>
      <h2>Recently ended</h2>
      <ul class="rows">
        {ended.map(({ kind, name, id, run, closedAt, outcome }) => (
          <li key={`${kind}/${name}/${closedAt}`}>
            <a
              class="row"
              href={outcome === null ? linkTo(kind, name) : reportLink(kind, name, id)}
            >
              <span class="name">
                {name}
                <small>{kind}</small>
              </span>
              <Mark {...headlineOf(outcome ?? run)} />
              <small>{id}</small>
              <small class="more">ended {closedAt !== null && <Time at={closedAt} />}</small>
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}
