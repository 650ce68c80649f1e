/** The state of every cluster, and how the inventory differs from what the machines report. */
import { countText } from '../../core/text/amount-text.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import { useAnswer, useTask } from '../answer.ts';
import { answered, calls, change, newKey, type Schemas } from '../api.ts';
import { FoundList } from '../parts/found-list.tsx';
import { Uri } from '../parts/goal.tsx';
import { Mark } from '../parts/mark.tsx';
import { NoInventory } from '../parts/no-inventory.tsx';
import { Refused } from '../parts/refused.tsx';
import { Time } from '../parts/time.tsx';
import { announce } from '../parts/toast.tsx';
import { mayUse } from '../session.ts';
import { labelsOf, type Cluster } from '../start/draft.ts';
import { StartLink } from '../start/start-link.tsx';
import { personOf } from '../wording.ts';
import { HealthTable } from '../health/health-table.tsx';

type Comparison = NonNullable<Schemas['CompareInventoryOperation']['result']>;
type Update = NonNullable<Schemas['UpdateInventoryOperation']['result']>;

const shownAtOnce = 30;
const everyMs = 10_000;

export function Inventory() {
  // An inventory may have megabytes, so only its revision is asked for again and again.
  const params = { query: { limit: 1 } };
  const newest = useAnswer(() => answered(calls.GET('/v1/inventory/revisions', { params })), {
    name: 'the inventory',
    everyMs,
  });
  const revision = newest.data?.items[0]?.digest ?? '';
  const { data, refusal, again } = useAnswer(() => answered(calls.GET('/v1/inventory')), {
    name: 'the inventory',
    about: revision,
  });
  const comparing = useTask<Comparison>();
  const compare = async () => {
    const { result } = await change('/v1/inventory/comparisons', { key: newKey(), body: {} });
    return result as Comparison;
  };
  const update = async () => {
    const { result } = await change('/v1/inventory/updates', { key: newKey(), body: {} });
    announce(`Updated ${countText((result as Update).moved.length, 'member')}`);
    again();
    return compare();
  };
  const clusters = data?.inventory.clusters ?? [];
  const byName = new Map(clusters.map((one) => [one.cluster, one]));
  const health = useAnswer(() => answered(calls.GET('/v1/cluster-health')), {
    name: 'the inventory',
    everyMs,
  });
  const rows = health.data?.clusters ?? [];
  return (
    <>
      <div class="page-head">
        <div>
          <h1>Inventory</h1>
          {data !== null && (
            <p class="meta">
              <span>{countText(clusters.length, 'cluster')}</span>
              <span>revision {data.revision}</span>
              <span>
                stored <Time at={data.at} /> by {personOf(data.by)}
              </span>
            </p>
          )}
        </div>
        {data !== null && (
          <div class="buttons">
            <StartLink to="fleet">Plan a fleet rollout</StartLink>
            <button
              type="button"
              disabled={comparing.isRunning || !mayUse('operate')}
              onClick={() => comparing.run(compare)}
            >
              {comparing.isRunning ? 'Asking the machines …' : 'Compare with the machines'}
            </button>
          </div>
        )}
      </div>
      {data === null && <NoInventory refusal={refusal} />}
      <div aria-live="polite">
        {comparing.refusal !== null && <Refused refusal={comparing.refusal} />}
        {comparing.data !== null && (
          <Found comparison={comparing.data} update={() => comparing.run(update)} />
        )}
      </div>
      {health.refusal !== null && <Refused refusal={health.refusal} />}
      {rows.length > 0 && (
        <HealthTable
          rows={rows}
          textOf={(name) => {
            const one = byName.get(name);
            return one ? searchText(one) : name;
          }}
          detailsOf={(name) => {
            const one = byName.get(name);
            return one && <ClusterPanel declared={one} />;
          }}
        />
      )}
    </>
  );
}

function searchText(declared: Cluster): string {
  const members = declared.members.map(
    ({ member, host }) => `${declared.cluster}/${member} ${host}`,
  );
  return [...members, ...labelsOf(declared)].join(' ');
}

function ClusterPanel({ declared }: { readonly declared: Cluster }) {
  const { cluster, members } = declared;
  return (
    <section class="panel">
      <div class="panel-head">
        <div class="title">
          <h2>{cluster}</h2>
          {labelsOf(declared).map((text) => (
            <small key={text} class="tag">
              {text}
            </small>
          ))}
        </div>
        <StartLink to={`cluster/${cluster}`} about={cluster} within={declared.labels} isQuiet>
          Plan a rollout
        </StartLink>
      </div>
      <ul class="declared">
        {members.map(({ member, host, source }) => (
          <li key={member}>
            <span>
              {member} <small>on {host}</small>
            </span>
            <Uri text={instanceText(source)} />
            <StartLink
              to={`replica/${cluster}/${member}`}
              about={`${cluster}/${member}`}
              within={declared.labels}
              isQuiet
            >
              Plan
            </StartLink>
          </li>
        ))}
      </ul>
    </section>
  );
}

function Found({
  comparison: { away, contradictions, differences },
  update,
}: {
  readonly comparison: Comparison;
  readonly update: () => void;
}) {
  const tone = contradictions === 0 && away.length === 0 ? 'done' : 'asks';
  const text =
    contradictions === 0
      ? 'No machine contradicts the inventory.'
      : `${countText(contradictions, 'replica contradicts', 'replicas contradict')} the inventory.`;
  return (
    <section class="panel" aria-label="Differences">
      <div class="panel-head">
        <Mark tone={tone} text={text} />
        {contradictions > 0 && mayUse('admin') && (
          <button type="button" onClick={update}>
            Store the reported locations
          </button>
        )}
      </div>
      {away.length > 0 && <p>These machines do not answer: {away.join(', ')}.</p>}
      <FoundList
        items={differences}
        label="Search the differences"
        textOf={({ replica, host, note }) => `${replica} ${host} ${note}`}
        atOnce={shownAtOnce}
      >
        {(shown) => (
          <ul class="declared">
            {shown.map(({ replica, host, kind, note, reported }) => (
              <li key={`${replica} ${host} ${kind}`}>
                <span>
                  {replica} <small>on {host}</small>
                </span>
                <span>
                  {note} {reported !== null && <Uri text={reported} />}
                </span>
              </li>
            ))}
          </ul>
        )}
      </FoundList>
    </section>
  );
}
