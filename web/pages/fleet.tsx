/** The rollout of a fleet: waves, budget, slots, windows, and the clusters under way. */
import { countText } from '../../core/text/amount-text.ts';
import { tallyText } from '../../core/view/wave-view.ts';
import { Actions } from '../actions/actions.tsx';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Aim } from '../parts/aim.tsx';
import { Facts } from '../parts/facts.tsx';
import { Mark } from '../parts/mark.tsx';
import { NotYet } from '../parts/not-yet.tsx';
import { RunHead, Silent } from '../parts/run-head.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { headlineShown } from '../state-text.ts';

type FleetRollout = Schemas['FleetRollout'];
type FleetStatus = Schemas['FleetStatus'];
type Summary = Schemas['FleetSummary'];

export function Fleet({ name }: { readonly name: string }) {
  const path = `/v1/fleets/${encodeURIComponent(name)}/events`;
  const { state, refusal } = useLive<FleetRollout>(path);
  if (state === null) return <NotYet name={`Fleet ${name}`} refusal={refusal} />;
  const { status, summary, rolloutId } = state;
  return (
    <>
      <RunHead name={`Fleet ${name}`} summary={summary} report={state} />
      {status === null ? (
        <Silent summary={summary} />
      ) : (
        <Status summary={summary} status={status} />
      )}
      <p class="soft">Rollout {rolloutId}</p>
    </>
  );
}

function Status({ summary, status }: { readonly summary: Summary; readonly status: FleetStatus }) {
  const { waiting, actions, waves } = summary;
  const clusters = waves.flatMap((wave) => wave.clusters);
  const soaking = countText(status.counts.soaking, 'soaking cluster');
  return (
    <>
      <Waiting waiting={waiting} />
      {actions.length > 0 && (
        <Actions
          subject={{ kind: 'fleet', name: status.fleet }}
          allowed={actions}
          loses={`The old storage of ${soaking} will no longer be usable.`}
        />
      )}
      <Aim summary={summary} />
      <h2>Progress</h2>
      <Counts summary={summary} />
      <Facts facts={limitsOf(status)} />
      <h2>Waves</h2>
      <ol class="waves">
        {waves.map(({ name, first, last, headline, isCurrent }) => (
          <li key={name} aria-current={isCurrent && 'step'}>
            <strong>{name}</strong>
            <small>{countText(last - first + 1, 'cluster')}</small>
            <Mark {...headlineShown(headline)} />
          </li>
        ))}
      </ol>
      {clusters.length > 0 && (
        <>
          <h2>Clusters</h2>
          <VirtualList items={clusters} label="Clusters" keyOf={({ cluster }) => cluster}>
            {(cluster) => <ClusterRow {...cluster} />}
          </VirtualList>
        </>
      )}
    </>
  );
}

function ClusterRow({ cluster, headline, moved, reason }: Summary['waves'][0]['clusters'][0]) {
  return (
    <a class="row" href={linkTo('cluster', cluster)}>
      <span class="name">
        {cluster}
        <small>{moved && `${moved.members} of ${countText(moved.of, 'member')} moved`}</small>
      </span>
      <Mark {...headlineShown(headline)} />
      <small class="more">{reason}</small>
    </a>
  );
}

function Counts({ summary: { total, counts } }: { readonly summary: Summary }) {
  if (counts === null) return null;
  const done = counts.finalized + counts.soaking;
  return (
    <>
      <progress class="wide" max={total} value={done} aria-label="Clusters that have moved" />
      <p class="counts">{tallyText(total, counts)}</p>
    </>
  );
}

/** What the policy allows, and how much of it is used. */
function limitsOf({ policy: { concurrency, failureBudget }, counts }: FleetStatus) {
  const soaking = concurrency.soaking === null ? '' : ` of ${concurrency.soaking}`;
  return {
    'Failure budget': `${countText(counts.failed, 'cluster')} failed, ${failureBudget} allowed`,
    Slots: `${counts.moving} of ${concurrency.clusters} in progress, ${counts.soaking}${soaking} soaking; ${concurrency.perMachine} per machine`,
  };
}
