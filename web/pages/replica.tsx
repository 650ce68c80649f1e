/** The migration of a replica: its steps, its performance, its proof, and what may be done. */
import { alarmsIn } from '../../core/migration/host-alarms.ts';
import { instanceAt, instanceText } from '../../core/text/instance-text.ts';
import { writerPauses } from '../../core/view/replica-steps.ts';
import { Actions } from '../actions/actions.tsx';
import { runContext } from '../actions/run-context.ts';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Findings } from '../parts/findings.tsx';
import { Gates } from '../parts/gates.tsx';
import { Goal, Uri } from '../parts/goal.tsx';
import { Panel } from '../parts/panel.tsx';
import { RunHead } from '../parts/run-head.tsx';
import { Timeline } from '../parts/timeline.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { withShortDigests } from '../wording.ts';
import { ReplicaCharts } from './replica-charts.tsx';
import { Journal, Proofs } from './replica-files.tsx';

type Migration = Schemas['Migration'];
type MigrationStatus = Schemas['MigrationStatus'];

export function Replica({
  cluster,
  member,
}: {
  readonly cluster: string;
  readonly member: string;
}) {
  const name = `${cluster}/${member}`;
  const place = `${encodeURIComponent(cluster)}/${encodeURIComponent(member)}`;
  const live = useLive<Migration>(`/v1/migrations/${place}/events`, 'this migration');
  const { state, refusal } = live;
  const { status = null, migrationId: id } = state ?? {};
  const source = status === null ? 'The source' : instanceText(status.input.source);
  return (
    <>
      <RunHead of="replica" name={name} id={id} report={state} refusal={refusal}>
        <Actions
          {...runContext({ kind: 'replica', name, id }, live)}
          proof={status?.view?.proof ?? null}
          loses={`${source} will no longer be usable.`}
        />
      </RunHead>
      {state !== null && status !== null && <Status migration={state} status={status} />}
    </>
  );
}

function Status({
  migration,
  status,
}: {
  readonly migration: Migration;
  readonly status: MigrationStatus;
}) {
  const { replica, attempt, summary } = migration;
  const { view, findings, input, results } = status;
  const proof = view?.proof?.digest;
  const pauses = writerPauses(results).map(({ ms, at }) => `${ms.toFixed(1)} ms at the ${at}`);
  return (
    <>
      <ReplicaWaiting migration={migration} />
      <Gates {...summary} />
      {alarmsIn(findings).map(({ measured, remedy }) => (
        <p class="callout tone-failed" role="alert" key={measured}>
          The storage host reports: {measured} ({remedy})
        </p>
      ))}
      {attempt?.lastFailure != null && (
        <p class="callout tone-failed">
          Attempt {attempt.number} of {attempt.step}. The last one failed: {attempt.lastFailure}
        </p>
      )}
      <div class="columns">
        <div>
          {findings.some(({ ok }) => !ok) && (
            <Panel title="It cannot start">
              <Findings findings={findings} />
            </Panel>
          )}
          {summary.steps.length > 0 && (
            <Panel title="Steps">
              <Timeline summary={summary} />
            </Panel>
          )}
          <ReplicaCharts migration={migration} />
        </div>
        <div>
          <Panel title="Migration">
            <Goal
              summary={summary}
              more={{
                Mode: summary.mode,
                Machine: input.host,
                'In use': view && <InUse log={view.primary.log} input={input} />,
                'Writes paused': pauses.join(', ') || null,
                Proof: proof && <code title={proof}>{withShortDigests(proof)}</code>,
                Reason: status.reason,
              }}
            />
          </Panel>
          <Proofs replica={replica} step={view?.step ?? 0} />
        </div>
        <Journal replica={replica} step={view?.step ?? 0} />
      </div>
    </>
  );
}

function InUse({ log, input }: { readonly log: string; readonly input: MigrationStatus['input'] }) {
  const { source, target } = input;
  if (source.log !== target.log && log === source.log) return <>the source</>;
  if (source.log !== target.log && log === target.log) return <>the target</>;
  return <Uri text={instanceAt(log, [source, target])} />;
}

function ReplicaWaiting({ migration }: { readonly migration: Migration }) {
  const { summary, status, replica } = migration;
  const { waiting } = summary;
  const { cluster } = replica;
  // Before there is a proof, the rollout checks whether the group can lose this member. A rollout
  // that is interrupted takes no approval, and the remedy says how to resume it.
  const isAsking = waiting?.kind === 'rollout' && waiting.code !== 'run.interrupted';
  if (!isAsking || status?.view?.proof == null) {
    return <Waiting waiting={waiting} />;
  }
  // The rollout approves the cutovers of all members: nobody may approve one of them.
  return (
    <Waiting waiting={waiting}>
      approve it for all members, on the page of{' '}
      <a href={linkTo('cluster', cluster)}>cluster {cluster}</a>, or see there why it waits
    </Waiting>
  );
}
