/** The migration of a replica: its steps, its speed, its proof, and what may be done. */
import { instanceAt, instanceText } from '../../core/text/instance-text.ts';
import { Actions } from '../actions/actions.tsx';
import type { Schemas } from '../api.ts';
import { useLive } from '../live.ts';
import { Aim } from '../parts/aim.tsx';
import { Facts } from '../parts/facts.tsx';
import { NotYet } from '../parts/not-yet.tsx';
import { PhaseLine } from '../parts/phase-line.tsx';
import { Progress } from '../parts/progress.tsx';
import { RunHead, Silent } from '../parts/run-head.tsx';
import { Waiting } from '../parts/waiting.tsx';
import { linkTo } from '../route.ts';
import { Journal, Proofs } from './replica-files.tsx';
import { ReplicaLatency } from './replica-latency.tsx';
import { ReplicaSpeed } from './replica-speed.tsx';

type Migration = Schemas['Migration'];
type MigrationStatus = Schemas['MigrationStatus'];

export function Replica({
  cluster,
  member,
}: {
  readonly cluster: string;
  readonly member: string;
}) {
  const place = `${encodeURIComponent(cluster)}/${encodeURIComponent(member)}`;
  const { state, refusal } = useLive<Migration>(`/v1/migrations/${place}/events`);
  if (state === null) return <NotYet name={`Replica ${cluster}/${member}`} refusal={refusal} />;
  const { status, summary, migrationId } = state;
  const coordinator = status?.coordinator?.split('/')[1];
  const part = coordinator === undefined ? null : ({ kind: 'cluster', name: coordinator } as const);
  return (
    <>
      <RunHead name={`Replica ${cluster}/${member}`} part={part} summary={summary} report={state} />
      {status === null ? (
        <Silent summary={summary} />
      ) : (
        <Status migration={state} status={status} />
      )}
      <p class="soft">Migration {migrationId}</p>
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
  const { replica, run, progress, attempt, summary } = migration;
  const { view, findings, input } = status;
  const isRunning = run === 'running';
  const refused = findings.filter(({ ok }) => !ok);
  return (
    <>
      <ReplicaWaiting migration={migration} />
      {isRunning && (
        <Actions
          subject={{ kind: 'replica', name: `${replica.cluster}/${replica.member}` }}
          allowed={summary.actions}
          proof={view?.proof ?? null}
          loses={`${instanceText(input.source)} will no longer be usable.`}
        />
      )}
      {refused.length > 0 && <Findings findings={refused} />}
      <h2>Steps</h2>
      <Progress progress={summary.progress} />
      <ReplicaSpeed progress={progress} />
      {attempt?.lastFailure != null && (
        <p class="refused">
          {attempt.step}, attempt {attempt.number}, last failure: {attempt.lastFailure}
        </p>
      )}
      <PhaseLine steps={summary.steps} />
      <h2>Storage</h2>
      <Aim summary={summary} />
      <Facts
        facts={{
          'In use':
            view === null ? null : (
              <code>{instanceAt(view.primary.log, [input.source, input.target])}</code>
            ),
          Machine: input.host,
          Proof: view?.proof == null ? null : <code>{view.proof.digest}</code>,
        }}
      />
      {summary.mode === 'live' && isRunning && (
        <ReplicaLatency replica={replica} results={status.results} />
      )}
      <Proofs replica={replica} step={view?.step ?? 0} />
      <Journal replica={replica} step={view?.step ?? 0} />
    </>
  );
}

function ReplicaWaiting({ migration }: { readonly migration: Migration }) {
  const { summary, status, replica } = migration;
  const { waiting } = summary;
  const { cluster } = replica;
  // Before there is a proof, the rollout checks whether the group can lose this member.
  if (waiting?.kind !== 'rollout' || status?.view?.proof == null) {
    return <Waiting waiting={waiting} />;
  }
  // The rollout approves the cutovers of all members: nobody may approve one of them.
  return (
    <Waiting waiting={waiting}>
      approve it for all members, on the page of{' '}
      <a href={linkTo('cluster', cluster)}>cluster {cluster}</a>
    </Waiting>
  );
}

function Findings({ findings }: { readonly findings: MigrationStatus['findings'] }) {
  return (
    <section>
      <h2>It cannot start</h2>
      <ul>
        {findings.map(({ check, measured, limit, remedy }) => (
          <li key={check}>
            <strong>{check}</strong>: {measured} (needs {limit})
            <p class="soft">What to do: {remedy}</p>
          </li>
        ))}
      </ul>
    </section>
  );
}
