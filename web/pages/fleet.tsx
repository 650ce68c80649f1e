/** The rollout of a fleet: its clusters by wave, with each member's state. */
import { countText } from '../../core/text/amount-text.ts';
import type { FleetClusterView, FleetView, WaveView } from '../../core/view/fleet-view.ts';
import { doneText, fleetProgress, tallyTones } from '../../core/view/run-progress.ts';
import { isOpen } from '../../core/view/run-view.ts';
import { tallyTexts, type Tally } from '../../core/view/wave-view.ts';
import { Actions } from '../actions/actions.tsx';
import { Concerned } from '../actions/concerned.tsx';
import type { ActionContext } from '../actions/definitions.ts';
import { runContext } from '../actions/run-context.ts';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Goal } from '../parts/goal.tsx';
import { Mark, Shape } from '../parts/mark.tsx';
import { Panel } from '../parts/panel.tsx';
import { Bar } from '../parts/progress.tsx';
import { RunHead } from '../parts/run-head.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';

type FleetRollout = Schemas['FleetRollout'];
type FleetStatus = Schemas['FleetStatus'];

export function Fleet({ name }: { readonly name: string }) {
  const path = `/v1/fleets/${encodeURIComponent(name)}/events`;
  const live = useLive<FleetRollout>(path, 'this rollout');
  const { state, refusal } = live;
  const { status = null, rolloutId: id } = state ?? {};
  return (
    <>
      <RunHead of="fleet" name={name} id={id} report={state} refusal={refusal}>
        <Actions
          {...runContext({ kind: 'fleet', name, id }, live)}
          {...(state && status && clustersContext(state.summary, status))}
        />
      </RunHead>
      {state && status && (
        <Status summary={state.summary} status={status} hasEnded={!isOpen(state)} />
      )}
    </>
  );
}

function clustersContext(summary: FleetView, status: FleetStatus): Partial<ActionContext> {
  const { waves, counts, total } = summary;
  const clusters = waves.flatMap((wave) => wave.clusters);
  const namesOf = (some: readonly { cluster: string }[]) => some.map(({ cluster }) => cluster);
  const { soaking = 0, moving = 0, failed = 0 } = counts ?? {};
  const open = clusters.filter(({ headline }) => !isSettled(headline.state));
  const soaked = namesOf(status.clusters.filter(({ stage }) => stage === 'soaking'));
  const wave = waves.find(({ headline }) => headline.state === 'waiting-approval');
  const begun = (title: string) => (
    <Concerned title={title} names={namesOf(open)} count={soaking + moving + failed} />
  );
  return {
    parts: { skip: namesOf(clusters.filter(({ canSkip }) => canSkip)) },
    hasMoreParts: clusters.length < (waves.at(-1)?.last ?? total),
    loses: `The old storage of ${countText(soaked.length, 'soaking cluster')} will no longer be usable.`,
    named: { complete: { only: soaked }, ...(wave && { approve: { wave: wave.name } }) },
    concerns: {
      approve: wave && (
        <Concerned
          title={`Wave ${wave.name} starts these clusters`}
          names={namesOf(wave.clusters.filter(({ headline }) => headline.state !== 'skipped'))}
          count={sizeOf(wave) - wave.clusters.filter(isSkipped).length}
        />
      ),
      complete: (
        <>
          <Concerned title="Clusters that are finalized" names={soaked} />
          {soaking > soaked.length && (
            <p class="soft">
              The status does not name the other {soaking - soaked.length} soaking clusters, so they
              stay. Finalize again, or run the command without <code>--only</code>.
            </p>
          )}
        </>
      ),
      rollback: begun('Clusters that roll back'),
      abandon: begun('Clusters that continue independently'),
    },
  };
}

/** It has not begun, or it has ended. */
function isSettled(state: string): boolean {
  const ended = ['finalized', 'rolled-back', 'partly', 'abandoned', 'skipped'];
  return ['pending', 'unknown', ...ended].includes(state);
}

function isSkipped({ headline }: FleetClusterView): boolean {
  return headline.state === 'skipped';
}

function sizeOf({ first, last }: WaveView): number {
  return last - first + 1;
}

function Status({
  summary,
  status,
  hasEnded,
}: {
  readonly summary: FleetView;
  readonly hasEnded: boolean;
  readonly status: FleetStatus;
}) {
  const { waiting, waves, counts } = summary;
  const progress = fleetProgress(summary);
  return (
    <>
      <Waiting waiting={waiting} />
      <div class="columns">
        <Panel title="Waves" note={progress?.text}>
          {progress !== null && <Bar parts={progress.parts} />}
          {counts !== null && <Counts counts={counts} hasEnded={hasEnded} />}
          <ol class="waves">
            {waves.map((wave) => (
              <Wave key={wave.name} wave={wave} done={doneText(summary.to)} />
            ))}
          </ol>
        </Panel>
        <Panel title="Rollout">
          <Goal summary={summary} more={limitsOf(status)} />
        </Panel>
      </div>
    </>
  );
}

function Counts({ counts, hasEnded }: { readonly counts: Tally; readonly hasEnded: boolean }) {
  const names = (Object.keys(tallyTones) as (keyof Tally)[]).filter((name) => counts[name] > 0);
  return (
    <p class="counts">
      {hasEnded && <span>When it ended:</span>}
      {names.map((name) => (
        <Mark key={name} tone={tallyTones[name]} text={`${counts[name]} ${tallyTexts[name]}`} />
      ))}
    </p>
  );
}

function Wave({ wave, done }: { readonly wave: WaveView; readonly done: string }) {
  const { name, headline, isCurrent, clusters } = wave;
  const unnamed = sizeOf(wave) - clusters.length;
  return (
    <li aria-current={isCurrent && 'step'}>
      <div class="wave-head">
        <h3>{name}</h3>
        <small>{countText(sizeOf(wave), 'cluster')}</small>
        <Mark {...headline} />
      </div>
      <ul class="tiles">
        {clusters.map((cluster) => (
          <Tile key={cluster.cluster} view={cluster} done={done} />
        ))}
      </ul>
      {unnamed > 0 && <small>{countText(unnamed, 'cluster is', 'clusters are')} not shown.</small>}
    </li>
  );
}

function Tile({ view, done }: { readonly view: FleetClusterView; readonly done: string }) {
  const { cluster, headline, reason, members, moved } = view;
  // Such a cluster has no page, or that of an earlier rollout.
  const hasPage = !['pending', 'skipped'].includes(headline.state);
  const isCounted = moved !== null && members.every((one) => one.headline === null);
  return (
    <li class={`tile tone-${headline.tone}`}>
      <div class="tile-head">
        {hasPage ? <a href={linkTo('cluster', cluster)}>{cluster}</a> : <strong>{cluster}</strong>}
        <small>{headline.text}</small>
      </div>
      <ul class="chips">
        {members
          .toSorted((a, b) => a.member.localeCompare(b.member))
          .map((member) => (
            <MemberChip key={member.member} cluster={cluster} {...member} />
          ))}
      </ul>
      {isCounted && (
        <small>
          {moved.members} of {countText(moved.of, 'member')} {done}
        </small>
      )}
      {!['soaking', 'waiting-soak', 'waiting-finalize'].includes(headline.state) &&
        reason !== null && <small class="reason">{reason}</small>}
    </li>
  );
}

function MemberChip({
  cluster,
  member,
  host,
  headline,
}: FleetClusterView['members'][number] & { readonly cluster: string }) {
  if (headline === null) return <li title={`on ${host}`}>{member}</li>;
  const { state, tone, text } = headline;
  const hasPage = !['pending', 'skipped'].includes(state);
  return (
    <li class={`tone-${tone}`} title={`${text}, on ${host}`}>
      <Shape tone={tone} />
      {hasPage ? <a href={linkTo('replica', `${cluster}/${member}`)}>{member}</a> : member}
      <span class="hidden">: {text}</span>
    </li>
  );
}

/** What the policy allows, and how much of it is used. */
function limitsOf({ policy: { concurrency, failureBudget }, counts }: FleetStatus) {
  const { clusters, perMachine, soaking } = concurrency;
  return {
    'Failure budget': `${counts.failed} failed, ${failureBudget} allowed`,
    'At once': `${countText(clusters, 'cluster')}, ${perMachine} per machine`,
    'Soak limit': soaking === null ? null : `${counts.soaking} of ${soaking} used`,
  };
}
