/** The rollout of a fleet: waves, budget, slots, windows, and the clusters under way. */
import { bytesText, durationText } from '../../core/text/amount-text.ts';
import { Actions } from '../actions/actions.tsx';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Facts } from '../parts/facts.tsx';
import { Mark } from '../parts/mark.tsx';
import { NotYet } from '../parts/not-yet.tsx';
import { RunHead, Silent } from '../parts/run-head.tsx';
import { VirtualList } from '../parts/virtual-list.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { stateShown, waitShown } from '../state-text.ts';

type FleetRollout = Schemas['FleetRollout'];
type FleetStatus = Schemas['FleetStatus'];

export function Fleet({ name }: { readonly name: string }) {
  const path = `/v1/fleets/${encodeURIComponent(name)}/events`;
  const { state, refusal } = useLive<FleetRollout>(path);
  if (state === null) return <NotYet name={`Fleet ${name}`} refusal={refusal} />;
  const { status, run, rolloutId } = state;
  const stage = run === 'running' ? (status?.stage ?? null) : (status?.outcome ?? run);
  return (
    <>
      <RunHead
        name={`Fleet ${name}`}
        state={stage}
        isWaiting={run === 'running' && status?.waiting != null}
        report={state}
      />
      {status === null ? <Silent run={run} /> : <Status run={run} status={status} />}
      <p class="soft">Rollout {rolloutId}</p>
    </>
  );
}

function Status({ run, status }: { readonly run: string; readonly status: FleetStatus }) {
  const { fleet, waiting, actions, counts, waves, clusters } = status;
  const isRunning = run === 'running';
  return (
    <>
      {isRunning && <Waiting waiting={waiting} />}
      {isRunning && (
        <Actions
          subject={{ kind: 'fleet', name: fleet }}
          allowed={actions}
          loses={`The old storage of ${counts.soaking} soaking clusters will no longer be usable.`}
        />
      )}
      <h2>Clusters</h2>
      <Counts counts={counts} />
      <Facts facts={limitsOf(status)} />
      <h2>Waves</h2>
      <ol class="waves">
        {waves.map(({ name, upTo, state }, i) => (
          <li key={name} aria-current={isRunning && i === status.wave && 'step'}>
            <strong>{name}</strong>
            <small>
              clusters {(waves[i - 1]?.upTo ?? 0) + 1} to {upTo}
            </small>
            <Mark {...stateShown(state)} />
          </li>
        ))}
      </ol>
      {clusters.length > 0 && (
        <>
          <h2>
            Open clusters <span class="count">{clusters.length}</span>
          </h2>
          <VirtualList items={clusters} label="Open clusters" keyOf={({ cluster }) => cluster}>
            {(cluster) => <ClusterRow {...cluster} />}
          </VirtualList>
        </>
      )}
    </>
  );
}

function ClusterRow({
  cluster,
  stage,
  waiting,
  moved,
  total,
  reason,
}: FleetStatus['clusters'][number]) {
  return (
    <a class="row" href={linkTo('cluster', cluster)}>
      <span class="name">
        {cluster}
        <small>
          {moved} of {total} members moved
        </small>
      </span>
      <Mark {...(waiting === null ? stateShown(stage) : waitShown(waiting.kind))} />
      <small class="more">{reason ?? waiting?.reason}</small>
    </a>
  );
}

const countNames = {
  begun: 'begun',
  moving: 'in progress',
  soaking: 'soaking',
  finalized: 'finalized',
  failed: 'failed',
  rolledBack: 'rolled back',
  skipped: 'skipped',
} as const;

function Counts({ counts }: { readonly counts: FleetStatus['counts'] }) {
  const done = counts.finalized + counts.soaking;
  return (
    <>
      <progress
        class="wide"
        max={counts.total}
        value={done}
        aria-label="Clusters that have moved"
      />
      <p class="counts">
        {done} of {counts.total} have moved
        {Object.entries(countNames).map(([key, text]) => {
          const count = counts[key as keyof typeof countNames];
          return count === 0 ? null : (
            <span key={key}>
              <strong>{count}</strong> {text}
            </span>
          );
        })}
      </p>
    </>
  );
}

/** What the policy allows, and how much of it is used. */
function limitsOf({ policy, counts, bytesPerSecond, startedMs }: FleetStatus) {
  const { concurrency, failureBudget, windows, deadlineSeconds } = policy;
  const soaking = concurrency.soaking === null ? '' : ` of ${concurrency.soaking}`;
  const open = windows.map(({ days, from, to, timeZone }) => {
    const when = days === undefined ? 'every day' : days.join(', ');
    return `${when}, ${from} to ${to} (${timeZone})`;
  });
  return {
    'Failure budget': `${counts.failed} clusters failed, ${failureBudget} allowed`,
    Slots: `${counts.moving} of ${concurrency.clusters} in progress, ${counts.soaking}${soaking} soaking; ${concurrency.perMachine} per machine`,
    Windows: open.length === 0 ? 'always open' : open.join('; '),
    Speed: bytesPerSecond === null ? null : `at most ${bytesText(bytesPerSecond)}/s each`,
    Deadline:
      deadlineSeconds === null
        ? null
        : `${durationText(deadlineSeconds * 1000)} after ${new Date(startedMs).toLocaleString()}`,
  };
}
